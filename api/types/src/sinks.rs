//! Event sinks and their subscriptions.

use model::{ShardId, WallTime};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A destination for events.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Sink)]
pub struct SinkView {
    /// Sink name.
    pub name: String,
    /// Sink kind, such as `file` or `pulsar`; null if no responding node runs the sink.
    #[schema(required)]
    pub kind: Option<String>,
    /// Destination: a topic, or the path of a file on each node. Null if the nodes report different ones.
    #[schema(required)]
    pub place: Option<String>,
    /// The worst state on any responding node: `ok`, `retrying` or `broken`. Null if none of them runs the sink.
    #[schema(required)]
    pub state: Option<String>,
    /// Number of unacknowledged events in all shards.
    pub lag_events: u64,
    /// Acknowledged events per second on all nodes, averaged over the last minute.
    pub events_per_second: f64,
    /// The last error on a node with the worst state. It remains after the sink recovers.
    #[schema(required)]
    pub last_error: Option<String>,
    /// State on each node that runs the sink or did not respond, sorted by name.
    pub nodes: Vec<SinkNodeView>,
    /// Progress in each shard.
    pub shards: Vec<SinkShardView>,
}

/// The state of a sink on one node.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = SinkNode)]
pub struct SinkNodeView {
    /// The node's name.
    pub node: String,
    /// State on this node; null if the node did not respond.
    #[schema(required)]
    pub state: Option<String>,
    /// Acknowledged events per second on this node, averaged over the last minute.
    pub events_per_second: f64,
    /// The last error, or the reason why the node did not respond.
    #[schema(required)]
    pub last_error: Option<String>,
}

/// A sink's progress in one shard.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SinkShard)]
pub struct SinkShardView {
    /// Shard number.
    #[schema(value_type = u32)]
    pub shard: ShardId,
    /// Everything up to this offset is acknowledged.
    pub cursor_offset: u64,
    /// The last offset that was written.
    pub head_offset: u64,
}

/// The new position of a sink in one shard.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SinkReset)]
pub struct SinkResetView {
    /// Shard number.
    #[schema(value_type = u32)]
    pub shard: ShardId,
    /// Events up to this offset count as acknowledged. Later ones are sent, or sent again.
    pub cursor_offset: u64,
}

/// A subscription: a group of consumers and its progress.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Subscription)]
pub struct SubscriptionView {
    /// Subscription name.
    pub name: String,
    /// Subscription type as the sink names it, such as `Failover`; null until a consumer has connected.
    #[schema(required)]
    pub kind: Option<String>,
    /// Number of connected consumers.
    pub consumers: u64,
    /// Number of unacknowledged messages.
    pub backlog: u64,
    /// Time of the last acknowledgement.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub last_acknowledged: Option<WallTime>,
}
