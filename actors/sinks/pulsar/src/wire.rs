//! One TCP connection to one broker. It never reconnects.
//!
//! A command has fields for every command type and is large, so values that contain one are boxed.

use std::{sync::Arc, time::Duration};

use futures_util::{
    SinkExt, StreamExt,
    future::{BoxFuture, FutureExt},
};
use kit::sink::SinkError;
use pulsar::message::{
    Message,
    proto::{
        BaseCommand, ServerError, base_command::Type, command_lookup_topic_response::LookupType,
    },
};
use rustls::ClientConfig;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::codec::Framed;

use super::{
    access::{Access, Shown},
    address::Address,
    channel::{Channel, dial},
    commands::{self, alone, answers},
    frame::Bounded,
};

/// Maximum number of lookup redirects.
const HOPS: usize = 8;
/// Idle time after which the broker is pinged.
const SILENCE: Duration = Duration::from_secs(30);
/// Timeout for a response. A broker may stay alive and still never respond.
const ANSWER: Duration = Duration::from_secs(30);
/// Maximum characters of a broker's message in an error.
const SHOWN: usize = 300;

/// A framed connection that handles keepalives and re-authentication.
pub(super) struct Wire<'a> {
    framed: Framed<Box<dyn Channel>, Bounded>,
    /// The broker's URL, for error messages.
    place: String,
    access: &'a Access,
    tls: Option<Arc<ClientConfig>>,
    requests: u64,
    /// The time of the last received frame, and whether a ping has been sent since.
    last_received: Instant,
    asked: bool,
    /// The reply that the broker is waiting for. A caller may be cancelled while sending it; the next call resumes it.
    owed: Owed<'a>,
}

/// Work to finish before reading more.
enum Owed<'a> {
    Nothing,
    /// Send the credentials again once they are available.
    Credentials(BoxFuture<'a, Result<Shown, SinkError>>),
    /// Flush buffered frames.
    Flush,
}

/// The result of a topic lookup.
struct Served {
    url: String,
    through_proxy: bool,
    authoritative: bool,
    found: bool,
}

impl<'a> Wire<'a> {
    /// Connects to the broker that currently serves a topic.
    pub(super) async fn to_broker_of(
        topic: &str,
        url: &str,
        access: &'a Access,
    ) -> Result<Self, SinkError> {
        let is_secure = Address::parse(url)?.is_secure;
        let tls = if is_secure { Some(access.tls().await?) } else { None };
        let mut wire = Self::open(url, access, tls.clone(), None).await?;
        let mut authoritative = false;
        for _ in 0..HOPS {
            let served = wire.lookup(topic, authoritative).await?;
            authoritative = served.authoritative;
            if served.found && served.through_proxy {
                return Self::open(url, access, tls, Some(&served.url)).await;
            }
            if served.url != wire.place {
                wire = Self::open(&served.url, access, tls.clone(), None).await?;
            }
            if served.found {
                return Ok(wire);
            }
        }
        Err(wire.failed("its brokers redirect in a loop", "check the brokers' logs"))
    }

    async fn open(
        url: &str,
        access: &'a Access,
        tls: Option<Arc<ClientConfig>>,
        through: Option<&str>,
    ) -> Result<Self, SinkError> {
        let channel = dial(&Address::parse(url)?, tls.as_ref()).await;
        let channel = channel.map_err(|problem| SinkError::Unavailable {
            place: url.to_owned(),
            problem,
            remedy: "check that the broker is running and reachable; retrying automatically",
        })?;
        let framed = Framed::new(channel, Bounded::default());
        let (place, last_received, owed) = (url.to_owned(), Instant::now(), Owed::Nothing);
        let mut wire = Self { framed, place, access, tls, requests: 0, last_received, asked: false, owed };
        wire.greet(through).await?;
        Ok(wire)
    }

    async fn greet(&mut self, through: Option<&str>) -> Result<(), SinkError> {
        // A proxy expects the address without the scheme.
        let through = through.map(Address::parse).transpose()?;
        let through = through.map(|Address { host, port, .. }| format!("{host}:{port}"));
        let shown = self.access.shown().await?;
        self.send(alone(commands::connect(&shown, through))).await?;
        let answer = timeout(ANSWER, self.next()).await;
        let answer = answer.unwrap_or_else(|_| Err(self.unanswered()))?;
        match (&answer.command.connected, &answer.command.error) {
            (Some(connected), _) => {
                self.framed.codec_mut().expect(connected.max_message_size);
                Ok(())
            }
            (None, Some(error)) => {
                if error.error == ServerError::AuthenticationError as i32 {
                    self.access.refused();
                }
                Err(self.refused(error.error, &error.message))
            }
            (None, None) => Err(self.failed("it returned an unexpected response", "is this a broker?")),
        }
    }

    async fn lookup(&mut self, topic: &str, authoritative: bool) -> Result<Served, SinkError> {
        let answer = self.ask(|id| commands::lookup(topic, authoritative, id)).await?;
        let Some(answer) = answer.command.lookup_topic_response else {
            return Err(self.failed("it returned an unexpected response", "is this a broker?"));
        };
        let found = match answer.response.and_then(|kind| LookupType::try_from(kind).ok()) {
            Some(LookupType::Connect) => true,
            Some(LookupType::Redirect) => false,
            _ => {
                let error = answer.error.unwrap_or_default();
                return Err(self.refused(error, &answer.message.unwrap_or_default()));
            }
        };
        let is_named = |url: &String| !url.is_empty();
        let plain = answer.broker_service_url.filter(is_named);
        let url = match (&self.tls, answer.broker_service_url_tls.filter(is_named)) {
            (Some(_), Some(secure)) => secure,
            (Some(_), None) if plain.is_some() => {
                let problem = "the lookup returned a broker that has no TLS listener";
                return Err(self.failed(problem, "give every broker a TLS listener"));
            }
            _ => plain.unwrap_or_else(|| self.place.clone()),
        };
        let through_proxy = answer.proxy_through_service_url.unwrap_or(false);
        let authoritative = answer.authoritative.unwrap_or(false);
        Ok(Served { url, through_proxy, authoritative, found })
    }

    /// Returns a unique subscription name.
    pub(super) fn subscription(&self) -> String {
        format!("{}bellwether-{:016x}", self.access.subscribes_as(), rand::random::<u64>())
    }

    /// Sends a request and waits for its response; a timeout ends the connection. Other messages that arrive meanwhile
    /// are dropped.
    pub(super) fn ask(
        &mut self,
        question: impl FnOnce(u64) -> BaseCommand,
    ) -> BoxFuture<'_, Result<Box<Message>, SinkError>> {
        self.requests += 1;
        let (id, question) = (self.requests, Box::new(alone(question(self.requests))));
        async move {
            let answer = timeout(ANSWER, self.answer(id, question)).await;
            answer.unwrap_or_else(|_| Err(self.unanswered()))
        }
        .boxed()
    }

    async fn answer(&mut self, id: u64, question: Box<Message>) -> Result<Box<Message>, SinkError> {
        self.send(*question).await?;
        loop {
            let answer = self.next().await?;
            if answers(&answer.command) != Some(id) {
                continue;
            }
            return match &answer.command.error {
                Some(error) => Err(self.refused(error.error, &error.message)),
                None => Ok(answer),
            };
        }
    }

    /// Returns the next message that is not connection management. Cancel-safe.
    pub(super) fn next(&mut self) -> BoxFuture<'_, Result<Box<Message>, SinkError>> {
        async move {
            loop {
                self.pay().await?;
                let message = Box::new(self.heard().await?);
                match Type::try_from(message.command.r#type) {
                    Ok(Type::Ping) => {
                        self.feed(alone(commands::pong()))?;
                        self.owed = Owed::Flush;
                    }
                    Ok(Type::AuthChallenge) => {
                        // By the broker's clock, the credentials have expired.
                        self.access.refused();
                        self.owed = Owed::Credentials(self.access.shown().boxed());
                    }
                    Ok(Type::CloseProducer | Type::CloseConsumer) => {
                        return Err(self.broken("the broker no longer serves the topic"));
                    }
                    Ok(Type::Pong | Type::ActiveConsumerChange | Type::ReachedEndOfTopic) => {}
                    _ => return Ok(message),
                }
            }
        }
        .boxed()
    }

    /// Sends the pending reply, if any. Cancel-safe.
    async fn pay(&mut self) -> Result<(), SinkError> {
        if let Owed::Credentials(shown) = &mut self.owed {
            let shown = shown.await?;
            self.feed(alone(commands::auth_response(&shown)))?;
            self.owed = Owed::Flush;
        }
        if matches!(self.owed, Owed::Flush) {
            self.flush().await?;
            self.owed = Owed::Nothing;
        }
        Ok(())
    }

    /// Receives the next frame, pinging the broker when the connection is idle.
    async fn heard(&mut self) -> Result<Message, SinkError> {
        loop {
            let patience = if self.asked { 2 * SILENCE } else { SILENCE };
            let Ok(next) = timeout_at(self.last_received + patience, self.framed.next()).await else {
                if self.asked {
                    return Err(self.broken("the broker stopped responding"));
                }
                self.asked = true;
                self.feed(alone(commands::ping()))?;
                self.owed = Owed::Flush;
                self.pay().await?;
                continue;
            };
            (self.last_received, self.asked) = (Instant::now(), false);
            return match next {
                Some(Ok(message)) => Ok(message),
                Some(Err(error)) => Err(self.broken(&error.to_string())),
                None => Err(self.broken("the broker closed the connection")),
            };
        }
    }

    pub(super) fn send(&mut self, message: Message) -> BoxFuture<'_, Result<(), SinkError>> {
        async move {
            self.feed(message)?;
            self.flush().await
        }
        .boxed()
    }

    /// Buffers a message for sending.
    pub(super) fn feed(&mut self, message: Message) -> Result<(), SinkError> {
        let fed = self.framed.start_send_unpin(message);
        fed.map_err(|error| self.broken(&error.to_string()))
    }

    /// Sends the buffered messages.
    pub(super) async fn flush(&mut self) -> Result<(), SinkError> {
        let flushed = self.framed.flush().await;
        flushed.map_err(|error| self.broken(&error.to_string()))
    }

    fn unanswered(&self) -> SinkError {
        self.broken(&format!("the broker did not respond within {} s", ANSWER.as_secs()))
    }

    /// Builds the error for a connection that has ended.
    pub(super) fn broken(&self, problem: &str) -> SinkError {
        self.failed(problem, "check the broker; retrying automatically")
    }

    pub(super) fn failed(&self, problem: &str, remedy: &'static str) -> SinkError {
        SinkError::Unavailable { place: self.place.clone(), problem: problem.to_owned(), remedy }
    }

    pub(super) fn refused(&self, error: i32, text: &str) -> SinkError {
        let error = ServerError::try_from(error).unwrap_or_default();
        let remedy = match error {
            ServerError::AuthenticationError => {
                "give the sink a valid token or certificate"
            }
            ServerError::AuthorizationError => {
                "let the sink's role produce to the topic and consume from it"
            }
            ServerError::ProducerBlockedQuotaExceededError
            | ServerError::ProducerBlockedQuotaExceededException => {
                "consume the topic's backlog, or raise its quota"
            }
            ServerError::IncompatibleSchema if text.contains("auto updating is disabled") => {
                "allow it: pulsar-admin namespaces set-is-allow-auto-update-schema --enable TENANT/NAMESPACE"
            }
            ServerError::IncompatibleSchema => {
                "give the sink a topic of its own, or delete the topic's schema"
            }
            ServerError::TopicTerminatedError => "give the sink another topic",
            _ => "check the broker; retrying automatically",
        };
        self.failed(&format!("{error:?}: {}", short(text)), remedy)
    }
}

/// Returns the first line of a broker's message, without the stack trace.
pub(super) fn short(text: &str) -> String {
    text.lines().next().unwrap_or_default().chars().take(SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{DuplexStream, duplex},
        time::sleep,
    };

    use super::*;
    use crate::{PulsarAuth, PulsarTls};

    /// Builds a connection without the `CONNECT` handshake.
    fn wire(access: &Access, near: DuplexStream) -> Wire<'_> {
        let channel: Box<dyn Channel> = Box::new(near);
        let (place, last_received, owed) = ("pulsar://b.example".to_owned(), Instant::now(), Owed::Nothing);
        let framed = Framed::new(channel, Bounded::default());
        Wire { framed, place, access, tls: None, requests: 0, last_received, asked: false, owed }
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_that_is_there_and_does_not_answer_is_given_up() {
        let (near, far) = duplex(64 << 10);
        let pinging = tokio::spawn(async move {
            let mut framed = Framed::new(far, Bounded::default());
            while framed.start_send_unpin(alone(commands::ping())).is_ok()
                && framed.flush().await.is_ok()
            {
                sleep(SILENCE / 3).await;
            }
        });
        let access = Access::new(PulsarTls::default(), PulsarAuth::None);
        let mut wire = wire(&access, near);
        let answer = timeout(3 * ANSWER, wire.ask(|id| commands::lookup("t", false, id))).await;
        let refused = answer.expect("the request times out").unwrap_err().to_string();
        assert!(refused.contains("b.example") && refused.contains("30 s"), "{refused}");
        pinging.abort();
    }

    #[test]
    fn of_what_a_broker_says_the_first_line_is_shown() {
        let text = format!("{}\n\tat org.apache", "x".repeat(1_000));
        assert_eq!(short(&text), "x".repeat(SHOWN));
    }
}
