//! Discovery sources and cross-shard dependencies.

use std::{collections::BTreeSet, sync::Arc};

use futures_util::future::BoxFuture;
use model::{Resource, ResourceId, ShardId, WallTime};

use super::Shards;
use crate::{
    base::error::ProposeError,
    command::{Command, ParentStatus, Rejection, SourceBatch},
};

impl Shards {
    /// Starts a new run of a source and returns its epoch. After its first batch, a shard rejects batches from older
    /// runs.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn start_source(&self, source: ResourceId) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(self.groups().start_source(source))
    }

    /// Proposes a source's batch to a shard and waits until the local replica has applied it. Returns the ids that have
    /// another owner.
    ///
    /// # Errors
    /// See [`ProposeError`]. Retrying the same batch is safe.
    pub fn feed(
        &self,
        shard: ShardId,
        batch: SourceBatch,
    ) -> BoxFuture<'_, Result<Result<Vec<ResourceId>, Rejection>, ProposeError>> {
        Box::pin(self.groups().feed(shard, batch))
    }

    /// Removes all of a source's resources from a shard. The source must no longer be declared.
    ///
    /// # Errors
    /// See [`ProposeError`]; retry.
    pub fn drop_source(
        &self,
        shard: ShardId,
        source: ResourceId,
    ) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let command = Command::DropSource(source);
            self.groups().propose(shard, command.into()).await.map(drop)
        })
    }

    /// Returns a resource from the local replica.
    #[must_use]
    pub fn local_resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.groups().local_resource(id)
    }

    /// Returns the resources with a label, from the local replicas.
    #[must_use]
    pub fn local_with_label(&self, key: &str, value: &str) -> Vec<Arc<Resource>> {
        self.shard_ids()
            .flat_map(|shard| self.groups().local_with_label(shard, key, value))
            .collect()
    }

    /// Returns the ids of a source's resources in a shard, from the local replica.
    #[must_use]
    pub fn local_ids_of_source(&self, shard: ShardId, source: &ResourceId) -> Vec<ResourceId> {
        self.groups().local_ids_of_source(shard, source)
    }

    /// Returns the time of the last report of a discovered resource's feed, if that was in its shard's current term.
    #[must_use]
    pub fn local_feed_reported_at(&self, row: &Resource) -> Option<WallTime> {
        self.groups().local_feed_reported_at(self.shard_of(row.id()), row)
    }

    /// Returns the sources that have written to a shard, from the local replica.
    #[must_use]
    pub fn local_sources(&self, shard: ShardId) -> Vec<ResourceId> {
        self.groups().local_sources(shard)
    }

    /// Returns true if a resource of the shard has a parent, or the shard still considers one down.
    #[must_use]
    pub fn has_local_parents(&self, shard: ShardId) -> bool {
        self.groups().has_local_parents(shard)
    }

    /// Returns the parents of a shard's resources, and those that the shard considers down. The first list may
    /// omit parents that do not exist, or are HEALTHY or WARNING.
    #[must_use]
    pub fn local_parents(&self, shard: ShardId) -> (Vec<ResourceId>, BTreeSet<ResourceId>) {
        self.groups().local_parents(shard)
    }

    /// Reports to a shard which parents of its resources are down.
    ///
    /// # Errors
    /// See [`ProposeError`]; retry.
    pub fn report_parents(
        &self,
        shard: ShardId,
        parents: Vec<ParentStatus>,
    ) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.groups().report_parents(shard, parents))
    }
}
