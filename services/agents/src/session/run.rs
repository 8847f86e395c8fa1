//! Runs a session: reading, writing, keepalives, assignments and uploads.
//!
//! Invariant: the reader waits only for the agent and its rate limit, so a slow upload never delays a response.

use std::{sync::Arc, time::Duration};

use link::protocol::{FromAgent, FromNode, IDLE_TIMEOUT, KEEPALIVE, Record, Request, Response};
use model::{Backoff, agent::agent_id, outcome::sanitize};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, sleep_until, timeout},
};
use tracing::{debug, info};

use super::{
    End, Session,
    rate_limit::{self, RateLimit},
};
use crate::{
    Hub, Ingest, assignments, findings,
    handshake::{Receiver, Sender, reject, welcome},
    scrapes,
};

/// The bounds of the time between two requests for an agent's status.
const STATUS_INTERVAL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));
/// The interval at which an agent gets the cluster's time again.
const CLOCK_INTERVAL: Duration = Duration::from_secs(3_600);
const STORE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(10));
/// The time that a message in transit gets to leave after the session has ended.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

struct Upload {
    number: u64,
    records: Vec<Record>,
    bytes: usize,
}

/// Serves a registered session until it ends.
pub(crate) async fn run(
    hub: &Hub,
    session: &Arc<Session>,
    (sender, mut receiver): (Sender, Receiver),
    outgoing: mpsc::Receiver<FromNode>,
) {
    let serve = async {
        session.ended.run_until_cancelled(Box::pin(serve(hub, session, &mut receiver))).await;
        hub.publish(session);
        let reason = session.end.get().map(|end| end.reason.as_str());
        info!(agent = session.hello.name, reason, "an agent has disconnected");
    };
    let write = async {
        tokio::select! {
            () = write(session, sender, outgoing) => {}
            () = async { session.ended.cancelled().await; sleep(CLOSE_TIMEOUT).await } => {}
        }
    };
    tokio::join!(serve, write);
}

async fn serve(hub: &Hub, session: &Arc<Session>, receiver: &mut Receiver) {
    let ingest = hub.ingester.connect(&session.hello.name);
    let [(current, current_queue), (backlog, backlog_queue)] = [(); 2].map(|()| mpsc::channel(1));
    let others = async {
        tokio::join!(
            assignments::send(hub, session),
            Box::pin(scrapes::assign(hub, session, &ingest.scrapes)),
            Box::pin(findings::collect(hub, session)),
            keep_alive(hub, session, &ingest),
            Box::pin(send_time(session, || welcome(hub))),
            store(hub, session, &ingest, current_queue, false),
            store(hub, session, &ingest, backlog_queue, true),
        )
    };
    tokio::select! {
        end = read(hub, session, receiver, [&current, &backlog]) => session.end(end),
        _ = others => {}
    }
}

async fn write(session: &Session, mut sender: Sender, mut outgoing: mpsc::Receiver<FromNode>) {
    while let Some(Some(message)) = session.ended.run_until_cancelled(outgoing.recv()).await {
        match timeout(IDLE_TIMEOUT, sender.send(&message)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return session.end(End::temporary(error.to_string())),
            Err(_) => return session.end(End::temporary("the agent does not read its messages")),
        }
    }
    if let Some(end) = session.end.get() {
        reject(sender, end).await;
    }
}

async fn read(
    hub: &Hub,
    session: &Session,
    receiver: &mut Receiver,
    uploads: [&mpsc::Sender<Upload>; 2],
) -> End {
    let mut limit = RateLimit::new(Instant::now());
    loop {
        let (message, bytes) = match timeout(IDLE_TIMEOUT, receiver.receive()).await {
            Ok(Ok(message)) => (message, receiver.last_message_bytes()),
            Ok(Err(error)) => return End::temporary(sanitize(&error.to_string())),
            Err(_) => return End::temporary(format!("no message for {IDLE_TIMEOUT:?}")),
        };
        session.activity.lock().last_heard = hub.shards.now();
        match message {
            FromAgent::Response(number, response) => session.respond(number, response),
            FromAgent::Upload { number, is_backlog, records } => {
                let upload = Upload { number, records, bytes };
                if uploads[usize::from(is_backlog)].try_send(upload).is_err() {
                    return End::temporary(
                        "the agent uploads without waiting for acknowledgements",
                    );
                }
            }
            FromAgent::Hello(_) => return End::temporary("the agent introduced itself twice"),
        }
        let delay = limit.delay(bytes, Instant::now());
        if !delay.is_zero() {
            hub.metrics.throttled.inc();
            sleep(delay).await;
        }
    }
}

/// Stores the uploads of one sort.
async fn store(
    hub: &Hub,
    session: &Session,
    ingest: &Ingest,
    mut uploads: mpsc::Receiver<Upload>,
    is_backlog: bool,
) {
    while let Some(Upload { number, records, bytes }) = uploads.recv().await {
        // Pacing the acknowledgements keeps uploads below the rate limit, which would also delay responses.
        let earliest = Instant::now() + 3 * rate_limit::cost(bytes);
        let mut backoff = STORE_BACKOFF;
        while let Err(error) = ingest.store(&records, is_backlog).await {
            debug!(agent = session.hello.name, %error, "cannot store an upload; retrying");
            sleep(backoff.next_delay()).await;
        }
        hub.metrics.records.inc_by(records.len() as u64);
        drop(records);
        sleep_until(earliest).await;
        session.send(FromNode::Ack(number)).await;
    }
}

/// Pings the agent when the connection is idle or its status is old.
async fn keep_alive(hub: &Hub, session: &Arc<Session>, ingest: &Ingest) {
    loop {
        let response = session.request(Request::Ping, Instant::now() + KEEPALIVE).await;
        if let Ok(Response::Status(mut status)) = response {
            status.spool_error = status.spool_error.as_deref().map(sanitize);
            let rejected = ingest.dropped().map_or(0, |(count, _)| count);
            status.dropped_records = status.dropped_records.saturating_add(rejected);
            session.activity.lock().status = status;
        }
        hub.publish(session);
        let refresh_at = Instant::now() + status_interval(hub, session);
        let due = || refresh_at.min(session.activity.lock().last_request + KEEPALIVE);
        while due() > Instant::now() {
            sleep_until(due()).await;
        }
    }
}

/// Corrects the drift of the agent's clock, which within days would date its records too far ahead to be stored.
async fn send_time(session: &Session, welcome: impl Fn() -> FromNode) {
    loop {
        sleep(CLOCK_INTERVAL).await;
        session.send(welcome()).await;
    }
}

/// Returns three intervals of the agent's own check. A request for each check would double the idle traffic.
fn status_interval(hub: &Hub, session: &Session) -> Duration {
    let (shortest, longest) = STATUS_INTERVAL;
    let row = hub.shards.local_resource(&agent_id(&session.hello.name));
    row.map_or(KEEPALIVE, |row| row.spec.interval.times(3).as_duration().clamp(shortest, longest))
}

#[cfg(test)]
mod tests {
    use link::protocol::{Hello, Secret, VERSION};
    use model::{Millis, WallTime};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_agent_gets_the_current_time_every_hour() {
        let (name, version, secret) = ("web1".to_owned(), String::new(), Secret::generate());
        let hello = Hello {
            protocol: VERSION,
            version,
            name,
            secret,
            token: None,
            instance: 1,
            can_scrape: true,
            can_assess: true,
            rules: model::health::RULES,
        };
        let (session, mut outgoing) = Session::new(hello, "n1".to_owned(), WallTime(0));
        let start = Instant::now();
        let at = |elapsed| FromNode::Welcome {
            now: WallTime(0).plus(Millis::of(elapsed)),
            servers: Vec::new(),
            rules: 0,
        };
        let sending = send_time(&session, || at(start.elapsed()));
        timeout(Duration::from_secs(9_000), sending).await.unwrap_err();
        let sent: Vec<_> = std::iter::from_fn(|| outgoing.try_recv().ok()).collect();
        assert_eq!(sent, [3_600, 7_200].map(Duration::from_secs).map(at));
    }
}
