//! Writes from discovery sources to the shards, and local reads of the result.

use std::{collections::BTreeSet, sync::Arc};

use model::{HealthStatus, Owner, Resource, ResourceId, ShardId, WallTime};

use super::{Groups, propose::require_audit_rules};
use crate::{
    base::error::ProposeError,
    command::{Command, ParentStatus, Rejection, Reply, SourceBatch},
    group::batcher::Committed,
};

/// Looking up this many parents costs about as much as searching 16 shards for resources that may be down.
const FEW_PARENTS: usize = 32;
/// In a larger outage, each shard looks up its own parents instead of all resources that may be down.
const MAX_POSSIBLY_DOWN: usize = 256;

impl Groups {
    /// Starts a new run of a source and returns its epoch.
    pub(crate) async fn start_source(&self, source: ResourceId) -> Result<u64, ProposeError> {
        let shard = self.shard_of(&source);
        require_audit_rules(self.group(shard))?;
        let committed = self.propose(shard, Command::StartSource(source).into()).await?;
        match committed.reply {
            Reply::Version(epoch) => Ok(epoch),
            _ => Err(ProposeError::Unknown(shard)),
        }
    }

    /// Proposes a source's batch to a shard and waits until the local replica has applied it.
    pub(crate) async fn feed(
        &self,
        shard: ShardId,
        batch: SourceBatch,
    ) -> Result<Result<Vec<ResourceId>, Rejection>, ProposeError> {
        require_audit_rules(self.group(shard))?;
        let Committed { reply, .. } =
            self.propose(shard, Command::Feed(Box::new(batch)).into()).await?;
        match reply {
            Reply::Fed { revision, skipped } => {
                let mut applied = self.group(shard).replica.applied();
                let stopping = |_| ProposeError::Stopping(shard);
                applied.wait_for(|applied| *applied >= revision).await.map_err(stopping)?;
                Ok(Ok(skipped))
            }
            Reply::Rejected(rejection) => Ok(Err(rejection)),
            _ => Err(ProposeError::Unknown(shard)),
        }
    }

    /// Returns a resource from the local replica.
    pub(crate) fn local_resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.group(self.shard_of(id)).replica.state.read().resources.get(id).cloned()
    }

    /// Returns a shard's resources with a label, from the local replica.
    pub(crate) fn local_with_label(
        &self,
        shard: ShardId,
        key: &str,
        value: &str,
    ) -> Vec<Arc<Resource>> {
        let state = self.group(shard).replica.state.read();
        state.index.labelled(key, value).filter_map(|id| state.resources.get(id).cloned()).collect()
    }

    /// Returns the ids of a source's resources in a shard, from the local replica.
    pub(crate) fn local_ids_of_source(
        &self,
        shard: ShardId,
        source: &ResourceId,
    ) -> Vec<ResourceId> {
        self.group(shard).replica.state.read().fed_by(source, None)
    }

    /// See [`crate::Shards::local_feed_reported_at`].
    pub(crate) fn local_feed_reported_at(
        &self,
        shard: ShardId,
        row: &Resource,
    ) -> Option<WallTime> {
        let Owner::Source(source) = &row.identity.owner else { return None };
        let source: ResourceId = source.parse().ok()?;
        let state = self.group(shard).replica.state.read();
        let feed = state.sources.get(&source)?.feeds.get(row.spec.check.feed()?)?;
        let age = state.head.time.since(feed.reported_at);
        (feed.reported_at > state.head.term_began).then(|| state.head.wall.minus(age))
    }

    /// Returns the sources that have written to a shard, from the local replica.
    pub(crate) fn local_sources(&self, shard: ShardId) -> Vec<ResourceId> {
        self.group(shard).replica.state.read().sources.keys().cloned().collect()
    }

    /// See [`crate::Shards::has_local_parents`].
    pub(crate) fn has_local_parents(&self, shard: ShardId) -> bool {
        let state = self.group(shard).replica.state.read();
        state.index.parents().next().is_some() || !state.parents_down.is_empty()
    }

    /// See [`crate::Shards::local_parents`].
    pub(crate) fn local_parents(&self, shard: ShardId) -> (Vec<ResourceId>, BTreeSet<ResourceId>) {
        let state = &self.group(shard).replica.state;
        let has_many = state.read().index.parents().nth(FEW_PARENTS).is_some();
        let possibly_down = if has_many { self.possibly_down() } else { None };
        let state = state.read();
        let is_parent = |id: &ResourceId| !state.index.children_of(id).is_empty();
        let parents = match possibly_down {
            Some(ids) => ids.into_iter().filter(is_parent).collect(),
            None => state.index.parents().cloned().collect(),
        };
        (parents, state.parents_down.keys().cloned().collect())
    }

    /// Returns the resources of all shards that are neither HEALTHY nor WARNING, unless there are too many.
    fn possibly_down(&self) -> Option<Vec<ResourceId>> {
        let mut ids = Vec::new();
        for group in self.shard_groups() {
            let state = group.replica.state.read();
            for status in [HealthStatus::Critical, HealthStatus::Maintenance, HealthStatus::Unknown]
            {
                if ids.len() + state.index.count(status) > MAX_POSSIBLY_DOWN {
                    return None;
                }
                ids.extend(state.index.with_status(status).cloned());
            }
        }
        Some(ids)
    }

    /// Reports to a shard which parents of its resources are down.
    pub(crate) async fn report_parents(
        &self,
        shard: ShardId,
        parents: Vec<ParentStatus>,
    ) -> Result<(), ProposeError> {
        require_audit_rules(self.group(shard))?;
        self.propose(shard, Command::Parents(parents).into()).await.map(drop)
    }
}
