//! Enrols the agent and keeps it connected to some node of its cluster.
//!
//! Invariant: only a rejected enrolment ends the agent. A problem is logged when it begins, not on each retry.

use std::{collections::BTreeMap, time::Duration};

use client::Client;
use link::{
    Proxy, Receiver, Sender,
    protocol::{FromAgent, FromNode},
};
use model::{Backoff, outcome::sanitize};
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};
use url::Url;

use crate::{
    Error,
    data_dir::DataDir,
    identity::{self, Identity},
    servers::{candidates, first_to_connect},
    session::{Agent, Failure, Session},
};

/// The delay between rounds of attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));
/// The delay after a rejection that lasts until a person acts.
const REJECTED_BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(120));
/// A connection that lasts this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(5);

type Halves = (Sender<FromAgent>, Receiver<FromNode>);

/// The state of the attempts to connect.
pub(crate) struct Connector<'a> {
    agent: &'a Agent,
    directory: &'a DataDir,
    /// A client without an address policy.
    client: Client,
    identity: Identity,
    instance: u64,
    /// True after the enrolled credentials were rejected permanently.
    is_rejected: bool,
    /// The number of consecutive rounds without a stable connection.
    retries: u32,
    /// Rotates the servers. It starts at random, which spreads agents over the nodes.
    turn: usize,
    /// The server whose connection has just timed out. Waiting for it again would delay failover until the agent
    /// counts as silent.
    silent: Option<Url>,
    /// The last logged problem of each server.
    problems: BTreeMap<Url, String>,
}

impl<'a> Connector<'a> {
    pub(crate) fn new(
        agent: &'a Agent,
        directory: &'a DataDir,
        identity: Identity,
    ) -> Result<Self, Error> {
        let client = Client::unrestricted().map_err(|error| Error::System(error.to_string()))?;
        Ok(Self {
            agent,
            directory,
            client,
            identity,
            instance: rand::random(),
            is_rejected: false,
            retries: 0,
            turn: rand::random::<u16>().into(),
            silent: None,
            problems: BTreeMap::new(),
        })
    }

    /// Returns only if the enrolment is rejected.
    pub(crate) async fn run(mut self) -> Error {
        loop {
            if let Err(reason) = self.round().await {
                self.identity.abandon_enrolment();
                self.store_identity().await;
                return Error::Rejected(reason);
            }
            let needs_new_token = self.is_rejected && !self.has_token();
            let backoff = if needs_new_token { REJECTED_BACKOFF } else { BACKOFF };
            sleep(backoff.delay(self.retries).mul_f64(rand::random_range(0.2..1.0))).await;
            (self.retries, self.turn) = (self.retries.saturating_add(1), self.turn + 1);
        }
    }

    /// Tries servers until one accepts or rejects the agent, and serves that connection until it ends.
    async fn round(&mut self) -> Result<(), String> {
        let learned = self.agent.cache.get().servers.clone();
        let servers =
            candidates(&self.identity.servers, &learned, self.turn, self.silent.take().as_ref());
        let mut of_other_clusters = 0;
        for group in &servers {
            let (server, dialed) = first_to_connect(group, |server| self.dial(server)).await;
            let opened = match dialed {
                Ok(halves) => self.open(server, halves).await,
                Err(error) => Err(error.into()),
            };
            let (failure, was_connected) = match opened {
                Ok(session) => (self.serve(session).await, true),
                Err(failure) => (failure, false),
            };
            of_other_clusters +=
                usize::from(matches!(failure, Failure::Link(link::Error::WrongCluster)));
            let is_permanent = matches!(failure, Failure::Rejected { is_permanent: true, .. });
            if (is_permanent || of_other_clusters == servers.len()) && self.has_token() {
                return Err(failure.to_string());
            }
            self.log(server, &failure, was_connected);
            if matches!(failure, Failure::Silent) {
                self.silent = Some(server.clone());
            }
            if is_permanent {
                self.is_rejected = true;
                self.agent.assign(Vec::new());
                self.agent.assign_scrapes(Vec::new());
            }
            if is_permanent || was_connected {
                break;
            }
        }
        Ok(())
    }

    async fn dial(&self, server: &Url) -> Result<Halves, link::Error> {
        let (credentials, _) =
            self.identity.credentials(self.is_rejected).expect("they were required at the start");
        link::connect(&self.client, server, &self.proxy(), credentials.pin).await
    }

    async fn open(&mut self, server: &Url, halves: Halves) -> Result<Session, Failure> {
        let (credentials, token) =
            self.identity.credentials(self.is_rejected).expect("they were required at the start");
        let (hello, had_token) = (credentials.hello(token, self.instance), token.is_some());
        let name = hello.name.clone();
        let session = Session::open(self.agent, halves, hello).await?;
        self.is_rejected = false;
        if self.identity.accept(had_token) {
            self.store_identity().await;
        }
        if had_token {
            info!("enrolled as {name}");
        }
        info!("connected to {server} as {name}");
        Ok(session)
    }

    async fn serve(&mut self, session: Session) -> Failure {
        let since = Instant::now();
        self.problems.clear();
        let failure = session.serve(self.agent).await;
        if since.elapsed() >= STABLE_AFTER {
            self.retries = 0;
        }
        failure
    }

    fn has_token(&self) -> bool {
        self.identity.credentials(self.is_rejected).is_some_and(|(_, token)| token.is_some())
    }

    fn proxy(&self) -> Proxy {
        let url = self.identity.proxy.as_deref().and_then(|proxy| link::parse_proxy(proxy).ok());
        url.map_or(Proxy::Environment, |url| Proxy::Url { url, no_proxy: String::new() })
    }

    /// A failure is harmless: the file already has the secret, and the next start repeats the enrolment.
    async fn store_identity(&self) {
        if let Err(reason) = self.directory.write(identity::FILE, &self.identity).await {
            warn!("{reason}");
        }
    }

    fn log(&mut self, server: &Url, failure: &Failure, was_connected: bool) {
        let reason = sanitize(&failure.to_string());
        if self.problems.insert(server.clone(), reason.clone()).as_ref() == Some(&reason) {
            return;
        }
        match failure {
            Failure::Rejected { is_permanent: true, .. } => {
                error!("{server} rejects this agent, so its checks have stopped: {reason}");
            }
            _ if was_connected => warn!("lost the connection to {server}: {reason}; reconnecting"),
            _ => warn!("cannot connect to {server}: {reason}; retrying"),
        }
    }
}
