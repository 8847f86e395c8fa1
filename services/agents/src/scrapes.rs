//! Sends each agent its scrape targets, and single requests for a page.
//!
//! Invariant: an agent scrapes only once all nodes can decode its uploads, and never gets a message that it cannot
//! decode.

use std::time::Duration;

use endpoint::scrape::{Page, PageRequest};
use history::AgentScrapes;
use link::protocol::{FromNode, Request, Response};
use raft::PeerCall;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::{
    Hub,
    probe::explain,
    route::{RequestError, holder},
    session::Session,
};

static CALL: PeerCall<Routed, Result<Response, RequestError>> = PeerCall::json("agent-scrape");
/// First rules version whose nodes can decode an agent's scrapes.
const SCRAPE_RULES: u32 = 8;
/// An upgrade takes minutes.
const UPGRADE_POLL: Duration = Duration::from_secs(5);
/// Lets the targets of one discovery share a message.
const PAUSE: Duration = Duration::from_millis(100);
/// The time for the agent to report its own timeout.
const TRANSIT_ALLOWANCE: Duration = Duration::from_secs(2);

#[derive(Serialize, Deserialize)]
struct Routed {
    agent: String,
    http: Value,
    request: PageRequest,
}

/// Sends an agent its targets now and after each change.
pub(crate) async fn assign(hub: &Hub, session: &Session, scrapes: &AgentScrapes) {
    if !session.hello.can_scrape {
        return;
    }
    while hub.shards.rules_version() < SCRAPE_RULES {
        sleep(UPGRADE_POLL).await;
    }
    loop {
        let jobs = scrapes.next_jobs().await;
        debug!(
            agent = session.hello.name,
            jobs = jobs.len(),
            "sending an agent its scrape targets"
        );
        session.send(FromNode::AssignScrapes(jobs)).await;
        sleep(PAUSE).await;
    }
}

impl Hub {
    /// Returns the reason why no scrapes arrive from an agent, if it is not the fault of their targets.
    #[must_use]
    pub fn why_no_scrapes(&self, agent: &str) -> Option<String> {
        if self.shards.rules_version() < SCRAPE_RULES {
            return Some("agents scrape only once all nodes are upgraded".to_owned());
        }
        match self.directory.lock().connection(agent) {
            None => Some(explain(agent, Err(RequestError::Offline))),
            Some(connection) if connection.can_scrape => None,
            Some(connection) => Some(format!(
                "agent {agent} runs version {:.32}, which cannot scrape; upgrade it",
                connection.version
            )),
        }
    }

    /// Has an agent fetch a page once, with the keys of a job. Returns at most 2 s after the request's timeout.
    ///
    /// # Errors
    ///
    /// The agent or the target has failed.
    pub async fn fetch_page(
        &self,
        agent: &str,
        http: Value,
        request: PageRequest,
    ) -> Result<Page, String> {
        if let Some(reason) = self.why_no_scrapes(agent) {
            return Err(reason);
        }
        match send(self, Routed { agent: agent.to_owned(), http, request }).await {
            Ok(Response::Page(page)) => Ok(page),
            other => Err(explain(agent, other)),
        }
    }
}

/// Has an agent that is connected to this node fetch a page. Returns `None` if the agent is at fault.
pub(crate) async fn fetch_here(
    hub: Hub,
    agent: String,
    http: Value,
    request: PageRequest,
) -> Option<Result<Page, String>> {
    let deadline = Instant::now() + request.timeout.as_duration() + TRANSIT_ALLOWANCE;
    match deliver(hub, Routed { agent, http, request }, deadline).await {
        Ok(Response::Page(page)) => Some(Ok(page)),
        Ok(Response::Error(reason)) => Some(Err(reason)),
        _ => None,
    }
}

async fn send(hub: &Hub, routed: Routed) -> Result<Response, RequestError> {
    let node = holder(hub, &routed.agent).ok_or(RequestError::Offline)?;
    let limit = routed.request.timeout.as_duration() + TRANSIT_ALLOWANCE;
    if node == hub.shards.node_id() {
        return deliver(hub.clone(), routed, Instant::now() + limit).await;
    }
    let _permit = hub.permits.reserve_call(node).ok_or(RequestError::Busy)?;
    CALL.call(&hub.shards, node, &routed, limit).await.unwrap_or(Err(RequestError::Timeout))
}

pub(crate) fn register_call(hub: &Hub) {
    CALL.register(&hub.shards, hub.clone(), |hub, routed, deadline| async move {
        Ok(deliver(hub, routed, deadline).await)
    });
}

async fn deliver(hub: Hub, routed: Routed, deadline: Instant) -> Result<Response, RequestError> {
    let session = hub.session(&routed.agent).filter(|session| session.hello.can_scrape);
    let request = Request::Scrape(routed.http, routed.request);
    session.ok_or(RequestError::Offline)?.request(request, deadline).await
}
