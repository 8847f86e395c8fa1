//! The outbox, sink cursors and sink health.

use futures_util::future::BoxFuture;
use model::{Offset, ShardId};

use super::Shards;
use crate::{
    base::error::ReadError,
    cluster::survey::{SinkHealth, SinkHealthFn, SinkStatus, SinkSurvey},
    groups::query::OutboxPage,
    state::SinkCursor,
};

impl Shards {
    /// A shard's committed events after an offset.
    ///
    /// # Errors
    /// A record is damaged.
    pub fn outbox(
        &self,
        shard: ShardId,
        after: Offset,
        limit: usize,
    ) -> BoxFuture<'_, Result<OutboxPage, ReadError>> {
        Box::pin(self.groups().outbox(shard, after, limit))
    }

    /// Returns the offset of the last rollout or failover in a shard's outbox, or 0.
    #[must_use]
    pub fn last_detected_change(&self, shard: ShardId) -> Offset {
        self.groups().group(shard).replica.state.read().head.last_detected_change
    }

    /// Returns a sink's acknowledged position in a shard.
    #[must_use]
    pub fn sink_cursor(&self, shard: ShardId, sink: &str) -> Option<SinkCursor> {
        self.groups().group(shard).replica.state.read().sinks.get(sink).cloned()
    }

    /// Returns each sink's progress in each shard, from the local replicas.
    #[must_use]
    pub fn sinks(&self) -> Vec<SinkStatus> {
        self.manager.sinks()
    }

    /// Registers the callback for the health of this node's sinks. Later registrations are ignored.
    pub fn register_sink_health(&self, source: SinkHealthFn) {
        self.manager.register_sink_health(source);
    }

    /// The sinks that this node runs.
    #[must_use]
    pub fn node_sinks(&self) -> Vec<SinkHealth> {
        self.manager.node_sinks()
    }

    /// Polls all nodes for their sinks, with a timeout of one second times the slowdown factor.
    pub fn survey_sinks(&self) -> BoxFuture<'_, SinkSurvey> {
        Box::pin(self.manager.survey_sinks())
    }
}
