//! Sends a request to an agent, through the node that holds its connection.

use std::time::Duration;

use link::protocol::{EXTRA_CHECK_RULES, Request, Response};
use model::{Generation, NodeId, ResourceId};
use raft::PeerCall;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, timeout_at},
};

use crate::Hub;

static CALL: PeerCall<Routed, Result<Response, RequestError>> = PeerCall::json("agent-request");
/// The time that a request waits for the agent's node to apply and send the current declaration.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_millis(500);

/// The reason that a request has no response. The texts never vary, because each change would notify users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("is not connected")]
    Offline,
    #[error("has not received the current declaration yet")]
    NotAssigned,
    #[error("does not respond in time")]
    Timeout,
    #[error("has too many requests in flight")]
    Busy,
}

#[derive(Serialize, Deserialize)]
struct Routed {
    agent: String,
    /// The declaration that the agent must have first.
    declaration: (ResourceId, Generation),
    request: Request,
}

/// The right to send an agent a request that waits for changes.
pub(crate) struct LongPoll {
    _permit: Option<OwnedSemaphorePermit>,
}

pub(crate) fn holder(hub: &Hub, agent: &str) -> Option<NodeId> {
    hub.directory.lock().holders(agent).last().map(|(node, _)| node)
}

/// Reserves a long poll, unless the agent is offline or the path to its node has no capacity for one.
pub(crate) fn reserve_long_poll(hub: &Hub, agent: &str) -> Option<LongPoll> {
    let permit = match holder(hub, agent)? {
        node if node == hub.shards.node_id() => None,
        node => Some(hub.permits.reserve_long_poll(node)?),
    };
    Some(LongPoll { _permit: permit })
}

/// Sends a request about a resource, once the agent has the declaration that this node has.
pub(crate) async fn request(
    hub: &Hub,
    (agent, id): (&str, &ResourceId),
    request: Request,
    deadline: Instant,
) -> Result<Response, RequestError> {
    let node = holder(hub, agent).ok_or(RequestError::Offline)?;
    let row = hub.shards.local_resource(id).ok_or(RequestError::NotAssigned)?;
    let declaration = (id.clone(), row.identity.generation);
    let routed = Routed { agent: agent.to_owned(), declaration, request };
    if node == hub.shards.node_id() {
        return deliver(hub.clone(), routed, deadline).await;
    }
    let _permit = hub.permits.reserve_call(node).ok_or(RequestError::Busy)?;
    let response = CALL.call(&hub.shards, node, &routed, deadline - Instant::now()).await;
    response.unwrap_or(Err(RequestError::Timeout))
}

pub(crate) fn register_call(hub: &Hub) {
    CALL.register(&hub.shards, hub.clone(), |hub, routed, deadline| async move {
        Ok(deliver(hub, routed, deadline).await)
    });
}

async fn deliver(hub: Hub, routed: Routed, deadline: Instant) -> Result<Response, RequestError> {
    let session = hub.session(&routed.agent).ok_or(RequestError::Offline)?;
    match routed.request {
        // A ping is about the agent itself, whose resource is not assigned to it.
        Request::Ping => return session.request(Request::Ping, deadline).await,
        Request::RunExtra(..) if session.hello.rules < EXTRA_CHECK_RULES => {
            return Ok(Response::Error("its version runs no extra checks".to_owned()));
        }
        _ => {}
    }
    let latest = deadline.min(Instant::now() + ASSIGNMENT_TIMEOUT);
    let assigned = timeout_at(latest, session.wait_for_assignment(&routed.declaration)).await;
    assigned.map_err(|_| RequestError::NotAssigned)?;
    session.request(routed.request, deadline).await
}
