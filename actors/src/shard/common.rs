//! State that the node supervisor passes to every shard supervisor.

use raft::Shards;

use crate::{
    metrics::Metrics, pool::Pool, probe::BuildProbe, publisher::Sinks, report::Collector,
    scheduler::StartPacer,
};

/// Shared by all shards of a node.
#[derive(Clone)]
pub(crate) struct Common {
    pub(crate) shards: Shards,
    pub(crate) build_probe: BuildProbe,
    pub(crate) pool: Pool,
    pub(crate) pace: StartPacer,
    pub(crate) collector: Collector,
    pub(crate) sinks: Sinks,
    pub(crate) metrics: Metrics,
}
