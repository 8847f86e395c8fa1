//! One connection to a node: responds to its requests and uploads the outbox.
//!
//! Invariant: every request gets one response, and no request waits for another.

use std::{panic::AssertUnwindSafe, sync::Arc};

use endpoint::scrape::AgentJob;
use futures_util::FutureExt;
use kit::action::ActionError;
use link::{
    Receiver, Sender,
    protocol::{Assignment, FromAgent, FromNode, Hello, IDLE_TIMEOUT, Request, Response, Status},
};
use model::{WallTime, outcome::sanitize};
use tokio::{sync::mpsc, task::JoinSet, time::timeout};
use tracing::info;

use crate::{
    assignments::{Assignments, reassigned},
    cache::Cache,
    clock::Clock,
    findings::Assessments,
    outbox::Outbox,
    recorder::Recorder,
    scrape::Scraper,
};

/// Maximum number of requests in progress.
const MAX_REQUESTS: usize = 16_384;
/// Maximum number of responses that wait for the connection. Further ones wait in their tasks.
const MAX_QUEUED_RESPONSES: usize = 64;
/// Maximum number of addresses that the agent learns from the cluster.
const MAX_SERVERS: usize = 64;

/// The state that outlives a connection.
pub(crate) struct Agent {
    pub(crate) clock: Clock,
    pub(crate) cache: Cache,
    pub(crate) outbox: Outbox,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) assignments: Arc<Assignments>,
    pub(crate) assessments: Arc<Assessments>,
    pub(crate) scraper: Arc<Scraper>,
}

/// The reason that a connection failed or ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Link(#[from] link::Error),
    #[error("no message for {IDLE_TIMEOUT:?}")]
    Silent,
    #[error("{reason}")]
    Rejected { reason: String, is_permanent: bool },
}

/// A connection that the node has accepted.
pub(crate) struct Session {
    sender: Sender<FromAgent>,
    receiver: Receiver<FromNode>,
    /// The cluster's rules version at the start.
    rules: u32,
}

impl Agent {
    /// Runs exactly these checks, and stores them for the next start.
    pub(crate) fn assign(&self, assignments: Vec<Assignment>) {
        self.assignments.replace(&assignments, true);
        if self.cache.get().assignments.len() != assignments.len() {
            info!("checks and sources assigned: {}", assignments.len());
        }
        self.cache.update(|cached| cached.assignments = assignments);
    }

    /// Scrapes exactly these targets, and stores them for the next start.
    pub(crate) fn assign_scrapes(&self, jobs: Vec<AgentJob>) {
        self.scraper.replace(&jobs);
        self.cache.update(|cached| cached.scrapes = jobs);
    }

    /// Records the results in doubt, and stores the offset of the system's clock, which may have been corrected.
    pub(crate) fn disconnected(&self) {
        self.recorder.disconnected();
        self.assessments.take(false);
        self.cache.update(|cached| cached.clock = self.clock.reading());
    }

    fn welcomed(&self, now: WallTime, mut servers: Vec<String>) {
        self.clock.set(now);
        servers.truncate(MAX_SERVERS);
        self.cache
            .update(|cached| (cached.servers, cached.clock) = (servers, self.clock.reading()));
    }
}

impl Session {
    /// Introduces the agent, and waits until the node accepts it.
    pub(crate) async fn open(
        agent: &Agent,
        (mut sender, mut receiver): (Sender<FromAgent>, Receiver<FromNode>),
        hello: Hello,
    ) -> Result<Self, Failure> {
        sender.send(&FromAgent::Hello(hello)).await?;
        let FromNode::Welcome { now, servers, rules } = receive(&mut receiver).await? else {
            return Err(link::Error::Malformed("expected a welcome".to_owned()).into());
        };
        agent.welcomed(now, servers);
        Ok(Self { sender, receiver, rules })
    }

    /// Serves the node until the connection ends.
    pub(crate) async fn serve(mut self, agent: &Agent) -> Failure {
        agent.outbox.reconnected();
        agent.recorder.connected();
        let (responses, queue) = mpsc::channel(MAX_QUEUED_RESPONSES);
        let Err(failure) = tokio::select! {
            // The node's last message says more than a failed write.
            biased;
            ended = read(agent, &mut self.receiver, &responses, self.rules) => ended,
            ended = write(&agent.outbox, &mut self.sender, queue) => ended,
        };
        agent.disconnected();
        failure
    }
}

type Ended = Result<std::convert::Infallible, Failure>;

async fn receive(receiver: &mut Receiver<FromNode>) -> Result<FromNode, Failure> {
    match timeout(IDLE_TIMEOUT, receiver.receive()).await.map_err(|_| Failure::Silent)?? {
        FromNode::Rejected { reason, is_permanent } => {
            Err(Failure::Rejected { reason: sanitize(&reason), is_permanent })
        }
        message => Ok(message),
    }
}

async fn read(
    agent: &Agent,
    receiver: &mut Receiver<FromNode>,
    responses: &mpsc::Sender<(u64, Response)>,
    mut rules: u32,
) -> Ended {
    let mut tasks = JoinSet::new();
    loop {
        let message = receive(receiver).await?;
        while tasks.try_join_next().is_some() {}
        match message {
            FromNode::Welcome { now, servers, rules: current } => {
                rules = current;
                agent.welcomed(now, servers);
            }
            FromNode::Assign(assignments) => agent.assign(assignments),
            FromNode::AssignScrapes(jobs) => agent.assign_scrapes(jobs),
            FromNode::Ack(number) => agent.outbox.ack(number),
            FromNode::Request(number, _) if tasks.len() >= MAX_REQUESTS => {
                let busy = format!("the agent has {MAX_REQUESTS} requests in progress");
                let _ = responses.send((number, Response::Error(busy))).await;
            }
            FromNode::Request(number, request) => {
                let (response, responses) = (respond(agent, request), responses.clone());
                tasks.spawn(async move {
                    let panicked =
                        |_| Response::Error("the request crashed the agent's task".into());
                    let response = AssertUnwindSafe(response).catch_unwind().await;
                    let response = response.unwrap_or_else(panicked).for_rules(rules);
                    let _ = responses.send((number, response)).await;
                });
            }
            FromNode::Rejected { .. } => {}
        }
    }
}

fn respond(agent: &Agent, request: Request) -> impl Future<Output = Response> + use<> {
    let (assignments, outbox) = (Arc::clone(&agent.assignments), agent.outbox.clone());
    let clock = agent.clock.clone();
    let assessments = Arc::clone(&agent.assessments);
    let scraper = Arc::clone(&agent.scraper);
    async move {
        let discovery = |source: &model::ResourceId| {
            let found = assignments.get(source).and_then(|check| check.discovery.clone());
            found.ok_or_else(|| format!("the agent does not run the source {source}"))
        };
        match request {
            Request::Ping => {
                Response::Status(Status { clock_offset_ms: clock.offset_ms(), ..outbox.status() })
            }
            Request::Run(id, limit) => Response::Result(match assignments.get(&id) {
                Some(check) => check.request(limit.as_duration()).await,
                None => reassigned(),
            }),
            Request::RunExtra(id, limit) => Response::Result(match assignments.get(&id) {
                Some(check) => check.run_extra(&assignments.context(), limit.as_duration()).await,
                None => reassigned(),
            }),
            Request::Details(id) => {
                Response::Details(assignments.get(&id).and_then(|check| check.probe.details()))
            }
            Request::Watch { source, after, wait } => match discovery(&source) {
                Ok(found) => Response::Changes(found.watch(after, wait.as_duration()).await),
                Err(error) => Response::Error(error),
            },
            Request::Action(_, expires_at) if clock.now().is_some_and(|now| now > expires_at) => {
                let reason = "the request reached the agent after its timeout";
                Response::Action(Err(ActionError::Failed(reason.to_owned())))
            }
            Request::Action(request, _) => {
                Response::Action(assignments.actions().perform(request).await)
            }
            Request::Scrape(http, request) => {
                let page = Box::pin(scraper.fetch_once(&http, &request)).await;
                page.map_or_else(Response::Error, Response::Page)
            }
            Request::Assessments { is_enabled } => {
                Response::Assessments(assessments.take(is_enabled))
            }
            Request::Inherit(source, rows) => {
                let inherited = discovery(&source).map(|found| found.inherit(&rows));
                inherited.map_or_else(Response::Error, |()| Response::Done)
            }
        }
    }
}

async fn write(
    outbox: &Outbox,
    sender: &mut Sender<FromAgent>,
    mut responses: mpsc::Receiver<(u64, Response)>,
) -> Ended {
    loop {
        // Uploads wait for acknowledgements, so they cannot crowd out responses.
        let message = tokio::select! {
            Some((number, response)) = responses.recv() => FromAgent::Response(number, response),
            upload = outbox.next() => upload,
        };
        match (sender.send(&message).await, message) {
            (Err(error @ link::Error::TooLarge(_)), FromAgent::Response(number, _)) => {
                sender
                    .send(&FromAgent::Response(number, Response::Error(error.to_string())))
                    .await?;
            }
            (sent, _) => sent?,
        }
    }
}
