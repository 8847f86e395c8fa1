//! The jobs behind push checks: their pings, and the state from which a leader detects missed runs.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{
    Resource, ResourceId, ShardId, ShardTime, fault::FAULT_RULES, heartbeat::HEARTBEAT_RULES,
};

use super::Shards;
use crate::{
    base::error::ProposeError,
    command::{Envelope, JobEvent},
    group::batcher::Committed,
};

impl Shards {
    /// Records an event of a job, at most once for each `request` id.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn record_job_event(
        &self,
        id: ResourceId,
        event: JobEvent,
        request: Option<String>,
    ) -> BoxFuture<'_, Result<Committed, ProposeError>> {
        Box::pin(async move {
            let (groups, shard) = (self.groups(), self.groups().shard_of(&id));
            let is_late = matches!(event, JobEvent::Late { .. });
            groups.group(shard).require_rules(if is_late {
                FAULT_RULES
            } else {
                HEARTBEAT_RULES
            })?;
            groups.propose(shard, Envelope { request, command: event.into_command(id) }).await
        })
    }

    /// Returns a shard's resources that have a heartbeat, and the time until which jobs may retry the reports that
    /// failed while the shard had no leader. Reads the local replica.
    #[must_use]
    pub fn local_heartbeats(&self, shard: ShardId) -> (Vec<Arc<Resource>>, ShardTime) {
        let state = self.groups().group(shard).replica.state.read();
        let rows = state.index.heartbeats().filter_map(|id| state.resources.get(id).cloned());
        (rows.collect(), state.head.push_grace_until)
    }

    /// Returns the time since which a shard has accepted reports without interruption. Reads the local replica.
    #[must_use]
    pub fn writable_since(&self, shard: ShardId) -> ShardTime {
        self.groups().group(shard).replica.state.read().head.writable_since()
    }
}
