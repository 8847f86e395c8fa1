//! Named calls between nodes. A subsystem registers a handler on every node, and calls it on another by its name.
//!
//! Invariant: requests and responses are opaque bytes here, so that a new call needs no change in this crate.

pub mod legacy;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use model::{NodeId, legacy_text::peer_calls};
use parking_lot::RwLock;
use tokio::time::Instant;
use tracing::debug;

use super::{
    ClusterManager,
    node_rpc::{NodeRequest, NodeResponse},
};
use crate::{
    command::{NodeDescription, NodeStanding},
    group::peer::{MAX_CALL_TIMEOUT, PeerError, decode},
};

/// The reason why a call to another node has no response. The text is only for display.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerCallError {
    /// No handler has received the request, so a retry is safe, also on another node.
    #[error("{0}")]
    NotSent(String),
    /// The request may have been executed: the response was lost or late, or the handler failed.
    #[error("{0}")]
    Unknown(String),
    /// The node does not have the call or cannot decode the request, and has executed nothing. It runs an older version,
    /// or has not registered the call yet.
    #[error("{0}")]
    Unsupported(String),
}

/// The reason why this node has no response to a call.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServeError {
    #[error("this node is starting")]
    Starting,
    #[error("{0}")]
    Unsupported(String),
    #[error("{0}")]
    Failed(String),
}

/// Takes the request body and a deadline, and returns the response body.
pub(crate) type Handler =
    Arc<dyn Fn(Vec<u8>, Instant) -> BoxFuture<'static, Result<Vec<u8>, ServeError>> + Send + Sync>;

/// The handlers of this node, by the name of their call.
#[derive(Default)]
pub(crate) struct Handlers(RwLock<BTreeMap<&'static str, Handler>>);

impl Handlers {
    pub(crate) fn register(&self, name: &'static str, handler: Handler) {
        let previous = self.0.write().insert(name, handler);
        assert!(previous.is_none(), "the call `{name}` is registered twice");
    }

    /// Runs the handler of a call. A caller without `reads_outcomes` gets every failure as an error.
    pub(super) async fn serve(
        &self,
        name: &str,
        body: Vec<u8>,
        millis: u64,
        reads_outcomes: bool,
    ) -> Result<NodeResponse, String> {
        let deadline = Instant::now() + Duration::from_millis(millis).min(MAX_CALL_TIMEOUT);
        let outcome = match self.find(name) {
            Ok(handler) => handler(body, deadline).await,
            Err(error) => Err(error),
        };
        match outcome {
            Ok(body) => Ok(NodeResponse::Called(body)),
            Err(ServeError::Starting) if reads_outcomes => Ok(NodeResponse::Starting),
            Err(ServeError::Unsupported(reason)) if reads_outcomes => {
                debug!(reason, "a call from another node is not supported");
                Ok(NodeResponse::Unsupported)
            }
            Err(error) => Err(error.to_string()),
        }
    }

    fn find(&self, name: &str) -> Result<Handler, ServeError> {
        let handlers = self.0.read();
        match handlers.get(name) {
            Some(handler) => Ok(Arc::clone(handler)),
            None if handlers.is_empty() => Err(ServeError::Starting),
            None => Err(ServeError::Unsupported(unknown_call(name))),
        }
    }
}

fn unknown_call(name: &str) -> String {
    format!(
        "this node has no handler for the call `{name:.64}`; upgrade it if it runs an older version"
    )
}

fn request(name: &str, body: Vec<u8>, time_limit: Duration) -> NodeRequest {
    let millis = u64::try_from(time_limit.as_millis()).unwrap_or(u64::MAX);
    if legacy::NAMES.contains(&name) {
        debug_assert_eq!(legacy::infer_name(&body), name, "version 0.2.0 would misread this body");
        NodeRequest::LegacyCall { body, millis, name: name.to_owned(), reads_outcomes: true }
    } else {
        NodeRequest::Call { name: name.to_owned(), body, millis, reads_outcomes: true }
    }
}

/// Returns the response body of the call `name`, or classifies its failure.
fn outcome(
    node: NodeId,
    name: &str,
    response: Result<Vec<u8>, PeerError>,
    name_of: impl Fn(NodeId) -> String,
) -> Result<Vec<u8>, PeerCallError> {
    let response = match response {
        Ok(bytes) => decode(&bytes).map_err(|error| PeerCallError::Unknown(error.to_string()))?,
        Err(PeerError::Rejected { detail, .. }) if peer_calls::is_starting(&detail) => {
            NodeResponse::Starting
        }
        Err(PeerError::Rejected { detail, .. }) if peer_calls::is_unsupported(&detail) => {
            NodeResponse::Unsupported
        }
        Err(error @ PeerError::Unreachable { .. }) => {
            return Err(PeerCallError::NotSent(error.describe(name_of)));
        }
        Err(
            error @ (PeerError::TimedOut { .. }
            | PeerError::Lost { .. }
            | PeerError::Rejected { .. }),
        ) => return Err(PeerCallError::Unknown(error.describe(name_of))),
    };
    match response {
        NodeResponse::Called(body) => Ok(body),
        NodeResponse::Starting => {
            Err(PeerCallError::NotSent(format!("node {} is starting", name_of(node))))
        }
        NodeResponse::Unsupported => Err(PeerCallError::Unsupported(format!(
            "node {} does not support the call `{name}`; upgrade it if it runs an older version",
            name_of(node)
        ))),
        NodeResponse::Report(_) | NodeResponse::Done | NodeResponse::Sinks(_) => {
            Err(PeerCallError::Unknown("the node sent an unexpected response".to_owned()))
        }
    }
}

impl ClusterManager {
    /// Returns the members and their self-reported information.
    fn members(&self) -> impl Iterator<Item = (NodeId, NodeDescription)> {
        let nodes = self.nodes().into_iter();
        let here = nodes.filter(|(_, node)| node.standing != NodeStanding::Removed);
        here.map(|(id, node)| (id, node.facts))
    }

    /// Returns the other members. Each other region comes before any region, including this node's, comes again.
    pub(crate) fn peers(&self) -> Vec<(NodeId, NodeDescription)> {
        let here = self.groups.node_id();
        let mut members: Vec<_> = self.members().collect();
        members.sort_by_key(|(node, _)| *node != here);
        let mut regions = BTreeSet::new();
        let (first, further): (Vec<_>, Vec<_>) =
            members.into_iter().partition(|(_, facts)| regions.insert(facts.region.clone()));
        first.into_iter().chain(further).filter(|(node, _)| *node != here).collect()
    }

    /// Returns the nodes of a region.
    ///
    /// # Errors
    /// The region has no nodes. The message lists the regions that have.
    pub(crate) fn region(&self, region: &str) -> Result<Vec<NodeId>, String> {
        let members: Vec<_> = self.members().collect();
        let there = members.iter().filter(|(_, facts)| facts.region == region);
        let there: Vec<NodeId> = there.map(|(id, _)| *id).collect();
        if !there.is_empty() {
            return Ok(there);
        }
        let regions = members.iter().map(|(_, facts)| facts.region.as_str());
        let regions: BTreeSet<&str> = regions.filter(|region| !region.is_empty()).collect();
        let regions: Vec<&str> = regions.into_iter().collect();
        Err(match regions[..] {
            [] => format!("no node is in region {region}, nor in any other: set node.region"),
            _ => {
                format!("no node is in region {region}; regions with nodes: {}", regions.join(", "))
            }
        })
    }

    /// The member with this name.
    pub(crate) fn node_named(&self, name: &str) -> Option<NodeId> {
        self.members().find(|(_, facts)| facts.name == name).map(|(node, _)| node)
    }

    /// Calls a handler on another node, which has `time_limit`, and waits `transit` longer for its response.
    pub(crate) async fn call_node(
        &self,
        node: NodeId,
        name: &str,
        body: Vec<u8>,
        time_limit: Duration,
        transit: Duration,
    ) -> Result<Vec<u8>, PeerCallError> {
        let call = request(name, body, time_limit).to_call(time_limit + transit);
        let response = self.transport.call(node, call).await;
        outcome(node, name, response, |node| self.node_name(node))
    }
}
