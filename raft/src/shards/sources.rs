//! Sources, and what resources depend on across shards.

use std::{collections::BTreeSet, sync::Arc};

use futures_util::future::BoxFuture;
use model::{Resource, ResourceId, ShardId};

use super::Shards;
use crate::{
    base::error::ProposeError,
    command::{Command, Feeding, ParentSight, Refusal},
};

impl Shards {
    /// Begins a start of a source, and returns its epoch: what former starts still send is refused from its first
    /// batch on.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn start_source(&self, source: ResourceId) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(self.groups().start_source(source))
    }

    /// Has a shard take in what a source has found, and returns the ids that somebody else owns. By then this node
    /// shows it, too.
    ///
    /// # Errors
    /// See [`ProposeError`]; the same batch is safe to send again.
    pub fn feed(
        &self,
        shard: ShardId,
        feeding: Feeding,
    ) -> BoxFuture<'_, Result<Result<Vec<ResourceId>, Refusal>, ProposeError>> {
        Box::pin(self.groups().feed(shard, feeding))
    }

    /// Removes all that a source has found in a shard. It must be declared no more.
    ///
    /// # Errors
    /// See [`ProposeError`]; call again.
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

    /// A resource as this node has it.
    #[must_use]
    pub fn here(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.groups().here(id)
    }

    /// The resources that have a label, as this node has them.
    #[must_use]
    pub fn labelled_here(&self, key: &str, value: &str) -> Vec<Arc<Resource>> {
        self.shard_ids().flat_map(|shard| self.groups().labelled_here(shard, key, value)).collect()
    }

    /// What a source feeds in a shard, as this node has it.
    #[must_use]
    pub fn fed_here(&self, shard: ShardId, source: &ResourceId) -> Vec<ResourceId> {
        self.groups().fed_here(shard, source)
    }

    /// The sources that feed resources of a shard, as this node has it.
    #[must_use]
    pub fn sources_here(&self, shard: ShardId) -> Vec<ResourceId> {
        self.groups().sources_here(shard)
    }

    /// What resources of a shard depend on, and which of that the shard takes to be down.
    #[must_use]
    pub fn parents_here(&self, shard: ShardId) -> (Vec<ResourceId>, BTreeSet<ResourceId>) {
        self.groups().parents_here(shard)
    }

    /// Tells a shard which parents of its resources are down.
    ///
    /// # Errors
    /// See [`ProposeError`]; call again.
    pub fn tell_parents(
        &self,
        shard: ShardId,
        told: Vec<ParentSight>,
    ) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.groups().tell_parents(shard, told))
    }
}
