//! Collects the sink status from all nodes. Each node reports only on the shards that it publishes.

use std::collections::BTreeMap;

use model::{NodeId, ShardId};
use serde::{Deserialize, Serialize};

use crate::cluster::{
    ClusterManager,
    node_rpc::{NodeRequest, NodeResponse},
};

/// A sink's state, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SinkState {
    /// The sink accepts events.
    Ok,
    /// Delivery is failing and being retried. No events are lost.
    Retrying,
    /// The sink has missed events: retention deleted them, or the shard lost them.
    Broken,
}

/// A sink's health on one node: the worst state among the shards that the node leads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkHealth {
    /// The sink's name.
    pub name: String,
    /// Its type, such as `file` or `pulsar`.
    pub kind: String,
    /// Its destination: a topic, or a path on the node.
    pub place: String,
    /// True if an operator may reset its position.
    pub can_be_reset: bool,
    /// Its state.
    pub state: SinkState,
    /// The last error, even if the sink has since recovered.
    pub last_error: Option<String>,
    /// The number of events that it acknowledged to this node within the last minute.
    pub last_minute: u64,
}

/// One sink's progress in one shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SinkStatus {
    /// The sink's name.
    pub sink: String,
    /// The shard.
    pub shard: ShardId,
    /// Everything up to this offset is acknowledged.
    pub cursor: u64,
    /// The last offset that was written.
    pub head: u64,
}

/// The sink status of all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SinkSurvey {
    /// The sinks that each node runs.
    pub nodes: BTreeMap<NodeId, Vec<SinkHealth>>,
    /// The error of each node that did not respond.
    pub unreachable: BTreeMap<NodeId, String>,
}

/// A callback that returns the health of this node's sinks.
pub type SinkHealthFn = Box<dyn Fn() -> Vec<SinkHealth> + Send + Sync>;

impl ClusterManager {
    /// Registers the callback for the health of this node's sinks.
    pub(crate) fn register_sink_health(&self, source: SinkHealthFn) {
        // It is registered once per process.
        let _ = self.sinks.set(source);
    }

    /// The sinks that this node runs.
    pub(crate) fn node_sinks(&self) -> Vec<SinkHealth> {
        self.sinks.get().map(|source| source()).unwrap_or_default()
    }

    /// Returns each sink's progress in each shard, from the local replicas.
    pub(crate) fn sinks(&self) -> Vec<SinkStatus> {
        let mut found = Vec::new();
        for group in self.groups.shard_groups() {
            let state = group.replica.state.read();
            let head = state.head.outbox_head.0;
            found.extend(state.sinks.iter().map(|(sink, cursor)| SinkStatus {
                sink: sink.clone(),
                shard: group.shard,
                cursor: cursor.offset.0,
                head,
            }));
        }
        found
    }

    /// Polls all nodes for their sinks, with the same timeout as the status survey.
    pub(crate) async fn survey_sinks(&self) -> SinkSurvey {
        let (responses, unreachable) = self.request_all(&NodeRequest::Sinks).await;
        let responses = responses.into_iter().filter_map(|(node, response)| match response {
            NodeResponse::Sinks(sinks) => Some((node, sinks)),
            _ => None,
        });
        let nodes = responses.chain([(self.groups.node_id(), self.node_sinks())]).collect();
        SinkSurvey { nodes, unreachable }
    }
}
