//! Requests between nodes that are not addressed to a single replica.

use std::time::Duration;

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::{
    ClusterManager,
    calls::legacy,
    placement::Action,
    survey::{NodeReport, SinkHealth},
};
use crate::group::{
    heartbeat::poll_once,
    peer::{Call, Priority, decode, encode},
    renewal::{self, RENEWALS},
};

/// The group number that addresses the node itself.
pub(crate) const NODE: u64 = u64::MAX;

/// A request from one node to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NodeRequest {
    /// Requests the node's status report.
    Report,
    /// Completes an interrupted membership change of a group that the node leads.
    Finish { group: u64 },
    /// Changes the replicas of a group that the node leads.
    Change { group: u64, action: Action },
    /// Requests the status of the node's sinks.
    Sinks,
    /// One of the [`legacy`] calls. Version 0.2.0 ignores `name`, and from it `name` is empty.
    LegacyCall { body: Vec<u8>, millis: u64, name: String, reads_outcomes: bool },
    /// Any other call, whose handler has `millis`. Version 0.2.0 cannot decode this variant, so it runs nothing.
    /// `reads_outcomes` is false up to version 0.4.0, which cannot decode `Starting` and `Unsupported`.
    Call { name: String, body: Vec<u8>, millis: u64, reads_outcomes: bool },
}

impl NodeRequest {
    pub(super) fn to_call(&self, deadline: Duration) -> Call {
        Call { group: NODE, body: encode(self, 0), deadline, priority: Priority::Immediate }
    }
}

/// The response to a [`NodeRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NodeResponse {
    Report(NodeReport),
    Done,
    Sinks(Vec<SinkHealth>),
    Called(Vec<u8>),
    /// The node serves no calls yet.
    Starting,
    /// The node does not have the call, or cannot decode its request.
    Unsupported,
}

impl ClusterManager {
    /// Resumes replication immediately to a node that is reachable again.
    pub(crate) fn on_reconnect(&self, node: NodeId) {
        for group in &self.groups.all {
            // If a group's queue is full, its next retry reaches the node anyway.
            let _ = poll_once(group.raft.trigger().reset_backoff([node.0]));
        }
    }

    /// Sends a request to another node.
    ///
    /// # Errors
    /// The node does not respond or rejects the request.
    pub(crate) async fn request_node(
        &self,
        node: NodeId,
        request: &NodeRequest,
        deadline: Duration,
    ) -> Result<NodeResponse, String> {
        let call = request.to_call(deadline);
        let response = self.transport.call(node, call).await;
        let response = response.map_err(|error| error.describe(|node| self.node_name(node)))?;
        decode(&response).map_err(|error| error.to_string())
    }

    /// Handles a request from the node `from` to one of this node's groups or to the node itself.
    pub(crate) async fn handle_request(
        &self,
        from: NodeId,
        group: u64,
        body: &[u8],
    ) -> Result<Vec<u8>, String> {
        if group == RENEWALS {
            return renewal::serve(&self.groups.all, from, body);
        }
        if group == NODE {
            return self.handle_node_request(body).await;
        }
        let found = self.group_of(group).map_err(|_| format!("this node has no group {group}"))?;
        found.handle_request(from, body, self.groups.meta()).await
    }

    async fn handle_node_request(&self, body: &[u8]) -> Result<Vec<u8>, String> {
        let request = decode(body).map_err(|unreadable| unreadable.to_string())?;
        let response = match request {
            NodeRequest::Report if self.is_leaving() => {
                // Respond with an error, or placement would give this node leadership.
                return Err("this node is starting or stopping".to_owned());
            }
            NodeRequest::Report if self.groups.workers.sync.stalled_recently() => {
                return Err(
                    "the disk of this node is stalled, or was within the last 10 s".to_owned()
                );
            }
            NodeRequest::Report => NodeResponse::Report(self.node_report()),
            NodeRequest::Sinks => NodeResponse::Sinks(self.node_sinks()),
            NodeRequest::LegacyCall { body, millis, name, .. } if name.is_empty() => {
                self.handlers.serve(legacy::infer_name(&body), body, millis, false).await?
            }
            NodeRequest::LegacyCall { body, millis, name, reads_outcomes }
            | NodeRequest::Call { name, body, millis, reads_outcomes } => {
                self.handlers.serve(&name, body, millis, reads_outcomes).await?
            }
            NodeRequest::Finish { group } => {
                self.finish_change(group).await.map_err(|error| error.to_string())?;
                NodeResponse::Done
            }
            NodeRequest::Change { group, action } => {
                self.change(group, &action).await.map_err(|error| error.to_string())?;
                NodeResponse::Done
            }
        };
        Ok(encode(&response, 1024))
    }
}
