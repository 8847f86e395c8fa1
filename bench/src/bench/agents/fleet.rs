//! Simulated agents: tasks that use the real protocol, TLS and compression, but replay a recorded host.
//!
//! Invariant: as with a real agent, at most one upload of current samples and one of the backlog are in flight.

use std::{
    collections::VecDeque,
    convert::Infallible,
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, SystemTime},
};

use anyhow::{Error, Result, bail};
use client::Client;
use kit::ProbeResult;
use link::{
    Proxy, Sender, Token,
    protocol::{
        FromAgent, FromNode, Hello, IDLE_TIMEOUT, Record, Request, Response, Secret, Status,
        VERSION,
    },
};
use model::{Backoff, Outcome, ResourceId, WallTime, agent::LateResult};
use reqwest::Url;
use tokio::{
    sync::{Semaphore, watch},
    task::JoinSet,
    time::{sleep, timeout},
};

use super::host::Host;
use crate::bench::ours::cluster::Cluster;

/// The real agent's delay between attempts to connect.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));
/// The number of recent results that a real agent uploads after it has lost its connection.
const RESULTS_IN_DOUBT: usize = 5;
/// Hosts are installed in batches. Reconnections are not limited.
const MAX_ENROLLING: usize = 64;
/// Maximum number of reports that wait for an upload. The oldest are dropped.
const MAX_QUEUED_REPORTS: usize = 4;
/// The numbers of the two sorts of upload.
const CURRENT: u64 = 0;
const BACKLOG: u64 = 1;

/// A step of an agent's recovery.
#[derive(Debug, Clone, Copy)]
pub(super) enum Stage {
    Connected,
    /// Its backlog is acknowledged.
    CaughtUp,
    /// It has responded to a check.
    Checked,
}

/// The number of agents that have reached each [`Stage`] since the last [`Fleet::disconnect`].
type Progress = Arc<[AtomicUsize; 3]>;

struct Shared {
    client: Client,
    servers: Vec<Url>,
    token: Token,
    host: Host,
    enrolling: Semaphore,
    has_series: AtomicBool,
    reports: AtomicUsize,
    acknowledged: AtomicUsize,
    lost_connections: AtomicUsize,
    last_error: Mutex<String>,
}

/// Running agents. Dropping it stops them.
pub(super) struct Fleet {
    shared: Arc<Shared>,
    progress: watch::Sender<Progress>,
    tasks: JoinSet<()>,
}

impl Fleet {
    pub(super) fn start(cluster: &Cluster, token: Token, host: &Host, size: usize) -> Result<Self> {
        let servers = cluster.nodes.iter().map(|node| link::parse_server(&node.address()));
        let shared = Arc::new(Shared {
            client: Client::unrestricted()?,
            servers: servers.collect::<Result<_, _>>().map_err(Error::msg)?,
            token,
            host: host.clone(),
            enrolling: Semaphore::new(MAX_ENROLLING),
            has_series: AtomicBool::new(false),
            reports: AtomicUsize::new(0),
            acknowledged: AtomicUsize::new(0),
            lost_connections: AtomicUsize::new(0),
            last_error: Mutex::new("none".to_owned()),
        });
        let progress = watch::Sender::default();
        let tasks = (0..size).map(|n| Agent::new(&shared, n).run(progress.subscribe())).collect();
        Ok(Self { shared, progress, tasks })
    }

    /// Makes all agents close their connections and reconnect.
    pub(super) fn disconnect(&self) {
        self.progress.send_replace(Progress::default());
    }

    /// Makes each later check also produce a report of series.
    pub(super) fn upload_series(&self) {
        self.shared.has_series.store(true, Relaxed);
    }

    /// Returns the number of agents that have not reached a stage.
    pub(super) fn short_of(&self, stage: Stage) -> usize {
        self.tasks.len() - self.progress.borrow()[stage as usize].load(Relaxed)
    }

    pub(super) fn acknowledged_percent(&self) -> f64 {
        let Shared { acknowledged, reports, .. } = &*self.shared;
        100.0 * acknowledged.load(Relaxed) as f64 / reports.load(Relaxed).max(1) as f64
    }

    /// Returns the number of connections that ended without [`Self::disconnect`].
    pub(super) fn lost_connections(&self) -> usize {
        self.shared.lost_connections.load(Relaxed)
    }

    pub(super) fn last_error(&self) -> String {
        self.shared.last_error.lock().map(|error| error.clone()).unwrap_or_default()
    }
}

struct Agent {
    shared: Arc<Shared>,
    hello: Hello,
    /// Rotates the servers.
    turn: usize,
    progress: Progress,
    reached: [bool; 3],
    rounds: u32,
    in_doubt: VecDeque<Record>,
    reports: VecDeque<Record>,
    /// The number of reports in the upload that is in flight.
    in_flight: usize,
}

impl Agent {
    fn new(shared: &Arc<Shared>, number: usize) -> Self {
        let hello = Hello {
            protocol: VERSION,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            name: format!("a{number:05}"),
            secret: Secret::generate(),
            token: Some(shared.token.secret.clone()),
            instance: rand::random(),
            can_scrape: false,
            can_assess: false,
            rules: 0,
        };
        let (progress, reached, rounds, in_doubt, reports, in_flight) = Default::default();
        let (shared, turn) = (Arc::clone(shared), number);
        Self { shared, hello, turn, progress, reached, rounds, in_doubt, reports, in_flight }
    }

    async fn run(mut self, mut progress: watch::Receiver<Progress>) {
        loop {
            (self.progress, self.reached) = (progress.borrow_and_update().clone(), [false; 3]);
            tokio::select! {
                () = self.stay_connected() => {}
                changed = progress.changed() => if changed.is_err() { return },
            }
        }
    }

    async fn stay_connected(&mut self) {
        for retries in 0.. {
            let delay = BACKOFF.delay(retries).mul_f64(rand::random_range(0.2..1.0));
            sleep(delay).await;
            self.turn += 1;
            let Err(error) = Box::pin(self.session()).await;
            if let Ok(mut last) = self.shared.last_error.lock() {
                *last = format!("{error:#}");
            }
        }
    }

    async fn session(&mut self) -> Result<Infallible> {
        let shared = Arc::clone(&self.shared);
        let permit = match self.hello.token {
            Some(_) => Some(shared.enrolling.acquire().await?),
            None => None,
        };
        let server = &shared.servers[self.turn % shared.servers.len()];
        let (mut sender, mut receiver) =
            link::connect(&shared.client, server, &Proxy::Direct, shared.token.pin).await?;
        sender.send(&FromAgent::Hello(self.hello.clone())).await?;
        let welcome = timeout(IDLE_TIMEOUT, receiver.receive()).await??;
        let FromNode::Welcome { .. } = welcome else { bail!("{welcome:?}") };
        drop(permit);
        (self.hello.token, self.in_flight) = (None, 0);
        self.reach(Stage::Connected);
        let served: Result<Infallible> = async {
            if !self.in_doubt.is_empty() {
                sender.send(&upload(BACKLOG, self.in_doubt.iter().cloned().collect())).await?;
            }
            loop {
                let message = timeout(IDLE_TIMEOUT, receiver.receive()).await??;
                self.handle(message, &mut sender).await?;
            }
        }
        .await;
        shared.lost_connections.fetch_add(1, Relaxed);
        served
    }

    async fn handle(&mut self, message: FromNode, sender: &mut Sender<FromAgent>) -> Result<()> {
        match message {
            FromNode::Request(number, request) => {
                let response = match request {
                    Request::Ping => Response::Status(Status::default()),
                    Request::Run(id, _) => Response::Result(self.check(id)),
                    _ => Response::Error("a simulated agent runs only its host check".to_owned()),
                };
                sender.send(&FromAgent::Response(number, response)).await?;
            }
            FromNode::Ack(BACKLOG) => self.reach(Stage::CaughtUp),
            FromNode::Ack(_) => {
                self.shared.acknowledged.fetch_add(mem::take(&mut self.in_flight), Relaxed);
            }
            FromNode::Rejected { reason, .. } => bail!(reason),
            FromNode::Welcome { .. } | FromNode::Assign(_) | FromNode::AssignScrapes(_) => {}
        }
        if self.in_flight == 0 && !self.reports.is_empty() {
            self.in_flight = self.reports.len();
            sender.send(&upload(CURRENT, self.reports.drain(..).collect())).await?;
        }
        Ok(())
    }

    fn check(&mut self, resource: ResourceId) -> ProbeResult {
        let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let (at, host) = (WallTime(since_epoch.as_millis() as i64), &self.shared.host);
        let (outcome, metrics) = (Outcome::Passed { message: String::new() }, host.metrics.clone());
        if self.shared.has_series.load(Relaxed) {
            self.rounds += 1;
            self.shared.reports.fetch_add(1, Relaxed);
            let report = host.report(&self.hello.name, at, self.rounds);
            push_bounded(&mut self.reports, report, MAX_QUEUED_REPORTS);
        }
        let result =
            LateResult { resource, at, outcome: outcome.clone(), metrics: metrics.clone() };
        push_bounded(&mut self.in_doubt, Record::Result(result), RESULTS_IN_DOUBT);
        self.reach(Stage::Checked);
        ProbeResult::Concluded { outcome, metrics }
    }

    fn reach(&mut self, stage: Stage) {
        if !mem::replace(&mut self.reached[stage as usize], true) {
            self.progress[stage as usize].fetch_add(1, Relaxed);
        }
    }
}

fn upload(number: u64, records: Vec<Record>) -> FromAgent {
    FromAgent::Upload { number, is_backlog: number == BACKLOG, records }
}

fn push_bounded(queue: &mut VecDeque<Record>, record: Record, limit: usize) {
    if queue.len() == limit {
        queue.pop_front();
    }
    queue.push_back(record);
}
