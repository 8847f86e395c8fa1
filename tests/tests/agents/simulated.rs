//! An agent that a test controls message by message, and helpers for the resources of agents.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use bellwether_tests::{Client, Node, agent, eventually};
use kit::ProbeResult;
use link::{
    Proxy, Receiver, Sender, Token,
    protocol::{
        Assignment, Changes, FromAgent, FromNode, Hello, Request, Response, Secret, Status, VERSION,
    },
};
use model::{Metrics, Outcome};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{task::JoinHandle, time::timeout};

pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(150);

/// Declares a resource that is checked twice a second.
pub(crate) async fn declare(client: &Client, id: &str, mut declaration: Value) -> Result<()> {
    let name = id.split_once(':').context("no name")?.1;
    for (key, value) in [("type", "SERVICE"), ("name", name), ("interval", "500ms")] {
        declaration[key] = json!(value);
    }
    let key = rand::random::<u64>().to_string();
    client.put_until_acknowledged(id, &declaration, &key, WAIT_TIMEOUT).await.map(drop)
}

/// Replaces the check of an agent with a quicker one.
pub(crate) async fn watch_closely(client: &Client, agent: &str) -> Result<()> {
    let declaration = json!({"check": {"agent": {}}, "failures": 1, "stale_after": "1h"});
    declare(client, &format!("agent:{agent}"), declaration).await
}

/// Waits until a resource has a status and contains a text, and returns it.
pub(crate) async fn shows(client: &Client, id: &str, status: &str, text: &str) -> Result<Value> {
    eventually(&format!("{id} is {status} with {text:?}"), WAIT_TIMEOUT, async || {
        let found = client.resource(id).await?;
        ensure!(found["health_status"] == status && found.to_string().contains(text), "{found}");
        Ok(found)
    })
    .await
}

/// The identity of a simulated agent.
#[derive(Clone)]
pub(crate) struct Identity {
    token: Token,
    pub(crate) hello: Hello,
}

impl Identity {
    pub(crate) fn new(node: &Node, name: &str) -> Result<Self> {
        Self::with_token(&agent::token(node, &[])?, name)
    }

    pub(crate) fn with_token(token: &str, name: &str) -> Result<Self> {
        let token: Token = token.parse()?;
        let hello = Hello {
            protocol: VERSION,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            name: name.to_owned(),
            secret: Secret::generate(),
            token: Some(token.secret.clone()),
            instance: 1,
            can_scrape: false,
            can_assess: false,
            rules: 0,
        };
        Ok(Self { token, hello })
    }

    /// Returns the identity as another process has it.
    pub(crate) fn with_instance(&self, instance: u64) -> Self {
        let hello = Hello { instance, ..self.hello.clone() };
        Self { hello, token: self.token.clone() }
    }

    /// Connects, and fails with the node's reason if it rejects the agent.
    pub(crate) async fn try_connect(&self, node: &Node) -> Result<Connection> {
        let server = link::parse_server(&agent::url(node)).map_err(anyhow::Error::msg)?;
        let client = client::Client::unrestricted()?;
        let (mut sender, mut receiver) =
            link::connect(&client, &server, &Proxy::Direct, self.token.pin).await?;
        sender.send(&FromAgent::Hello(self.hello.clone())).await?;
        match timeout(WAIT_TIMEOUT, receiver.receive()).await?? {
            FromNode::Welcome { .. } => Ok(Connection { sender, receiver }),
            other => bail!("{other:?}"),
        }
    }

    pub(crate) async fn connect(&self, node: &Node) -> Result<Connection> {
        eventually("the agent is accepted", WAIT_TIMEOUT, || self.try_connect(node)).await
    }

    /// Waits until a node rejects the agent with this text.
    pub(crate) async fn is_rejected(&self, node: &Node, text: &str) -> Result<()> {
        eventually(&format!("the agent is rejected with {text:?}"), WAIT_TIMEOUT, async || {
            let error = self.try_connect(node).await.err().context("it was accepted")?;
            ensure!(error.to_string().contains(text), "{error}");
            Ok(())
        })
        .await
    }
}

pub(crate) struct Connection {
    pub(crate) sender: Sender<FromAgent>,
    pub(crate) receiver: Receiver<FromNode>,
}

/// The state of a simulated agent that responds to requests.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) assignments: Vec<Assignment>,
    /// The response to each watch.
    pub(crate) changes: Option<Changes>,
    pub(crate) watches: usize,
    /// The number of stored resources that it has received.
    pub(crate) inherited: usize,
}

/// An agent that passes each check with the description of its resource as the message. It disconnects when dropped.
pub(crate) struct Responder {
    pub(crate) state: Arc<Mutex<State>>,
    task: JoinHandle<Result<String>>,
}

impl Connection {
    pub(crate) fn respond(mut self) -> Responder {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let task = tokio::spawn(async move {
            loop {
                match self.receiver.receive().await? {
                    FromNode::Assign(assignments) => shared.lock().assignments = assignments,
                    FromNode::Request(number, request) => {
                        let response = response_to(request, &mut shared.lock());
                        self.sender.send(&FromAgent::Response(number, response)).await?;
                    }
                    FromNode::Rejected { reason, .. } => return Ok(reason),
                    FromNode::AssignScrapes(_) => anyhow::bail!("version 0.3.0 cannot decode this"),
                    FromNode::Welcome { .. } | FromNode::Ack(_) => {}
                }
            }
        });
        Responder { state, task }
    }
}

fn response_to(request: Request, state: &mut State) -> Response {
    match request {
        Request::Ping => Response::Status(Status::default()),
        Request::Details(_) => Response::Details(None),
        Request::Scrape(..) | Request::Assessments { .. } | Request::RunExtra(..) => {
            panic!("version 0.3.0 cannot decode this")
        }
        Request::Action(..) => Response::Error("no actions".to_owned()),
        Request::Inherit(_, rows) => {
            state.inherited += rows.len();
            Response::Done
        }
        Request::Watch { .. } => {
            state.watches += 1;
            state.changes.clone().map_or(Response::Error("no list".to_owned()), Response::Changes)
        }
        Request::Run(id, _) => {
            let outcome = match state.assignments.iter().find(|one| one.spec.id == id) {
                Some(one) => {
                    Outcome::Passed { message: one.spec.description.clone().unwrap_or_default() }
                }
                None => Outcome::critical("the request overtook the assignment"),
            };
            Response::Result(ProbeResult::Concluded { outcome, metrics: Metrics::default() })
        }
    }
}

impl Responder {
    /// Waits until the node ends the connection, and returns its reason.
    pub(crate) async fn ended(&mut self) -> Result<String> {
        timeout(WAIT_TIMEOUT, &mut self.task).await??
    }

    /// Waits until the agent is, or is no longer, assigned a resource.
    pub(crate) async fn has(&self, id: &str, is_expected: bool) -> Result<()> {
        eventually(&format!("the assignment of {id} is {is_expected}"), WAIT_TIMEOUT, async || {
            let has = self.state.lock().assignments.iter().any(|one| one.spec.id.as_str() == id);
            (has == is_expected).then_some(()).ok_or("it is not")
        })
        .await
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        self.task.abort();
    }
}
