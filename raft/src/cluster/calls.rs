//! Named calls between nodes. A subsystem registers a handler on every node, and calls it on another by its name.
//!
//! Invariant: requests and responses are opaque bytes here, so that a new call needs no change in this crate.

pub mod legacy;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::BoxFuture;
use model::NodeId;
use parking_lot::RwLock;
use tokio::time::Instant;

use super::{
    ClusterManager,
    node_rpc::{NodeRequest, NodeResponse},
};
use crate::{
    command::{NodeDescription, NodeStanding},
    group::peer::MAX_CALL_TIMEOUT,
};

/// Takes the request body and a deadline, and returns the response body.
type Handler =
    Box<dyn Fn(Vec<u8>, Instant) -> BoxFuture<'static, Result<Vec<u8>, String>> + Send + Sync>;

/// The handlers of this node, by the name of their call.
#[derive(Default)]
pub(crate) struct Handlers(RwLock<BTreeMap<&'static str, Handler>>);

impl Handlers {
    pub(crate) fn register(&self, name: &'static str, handler: Handler) {
        let previous = self.0.write().insert(name, handler);
        assert!(previous.is_none(), "the call `{name}` is registered twice");
    }

    pub(super) async fn serve(
        &self,
        name: &str,
        body: Vec<u8>,
        millis: u64,
    ) -> Result<Vec<u8>, String> {
        let deadline = Instant::now() + Duration::from_millis(millis).min(MAX_CALL_TIMEOUT);
        let response = {
            let handlers = self.0.read();
            match handlers.get(name) {
                Some(handler) => handler(body, deadline),
                None if handlers.is_empty() => return Err("this node is starting".to_owned()),
                None => return Err(unknown_call(name)),
            }
        };
        response.await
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
        NodeRequest::LegacyCall { body, millis, name: name.to_owned() }
    } else {
        NodeRequest::Call { name: name.to_owned(), body, millis }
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

    /// Calls a handler on another node.
    ///
    /// # Errors
    /// The node is unreachable or too slow, has no such handler, or the handler failed.
    pub(crate) async fn call_node(
        &self,
        node: NodeId,
        name: &str,
        body: Vec<u8>,
        (time_limit, timeout): (Duration, Duration),
    ) -> Result<Vec<u8>, String> {
        let response = self.request_node(node, &request(name, body, time_limit), timeout).await;
        match response.map_err(|error| legacy::explain(error, name))? {
            NodeResponse::Called(body) => Ok(body),
            _ => Err("the node sent an unexpected response".to_owned()),
        }
    }
}
