//! What sources write into the shards, and what this node has of it.

use std::{collections::BTreeSet, sync::Arc};

use model::{Resource, ResourceId, ShardId};

use super::{Groups, propose::knows_all};
use crate::{
    base::error::ProposeError,
    command::{Command, Feeding, ParentSight, Refusal, Reply},
    group::batcher::Answer,
};

impl Groups {
    /// Begins a start of a source, and returns its epoch.
    pub(crate) async fn start_source(&self, source: ResourceId) -> Result<u64, ProposeError> {
        let shard = self.shard_of(&source);
        knows_all(self.group(shard))?;
        let answer = self.propose(shard, Command::StartSource(source).into()).await?;
        match answer.reply {
            Reply::Version(epoch) => Ok(epoch),
            _ => Err(ProposeError::Unknown(shard)),
        }
    }

    /// Has a shard take in what a source has found. It has done so once this node shows it, too.
    pub(crate) async fn feed(
        &self,
        shard: ShardId,
        feeding: Feeding,
    ) -> Result<Result<Vec<ResourceId>, Refusal>, ProposeError> {
        knows_all(self.group(shard))?;
        let Answer { reply, .. } =
            self.propose(shard, Command::Feed(Box::new(feeding)).into()).await?;
        match reply {
            Reply::Fed { revision, skipped } => {
                let mut applied = self.group(shard).replica.applied();
                let stopping = |_| ProposeError::Stopping(shard);
                applied.wait_for(|applied| *applied >= revision).await.map_err(stopping)?;
                Ok(Ok(skipped))
            }
            Reply::Refused(refusal) => Ok(Err(refusal)),
            _ => Err(ProposeError::Unknown(shard)),
        }
    }

    /// A resource as this node has it.
    pub(crate) fn here(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.group(self.shard_of(id)).replica.state.read().resources.get(id).cloned()
    }

    /// The resources of a shard that have a label, as this node has them.
    pub(crate) fn labelled_here(
        &self,
        shard: ShardId,
        key: &str,
        value: &str,
    ) -> Vec<Arc<Resource>> {
        let state = self.group(shard).replica.state.read();
        state.index.labelled(key, value).filter_map(|id| state.resources.get(id).cloned()).collect()
    }

    /// What a source feeds in a shard, as this node has it.
    pub(crate) fn fed_here(&self, shard: ShardId, source: &ResourceId) -> Vec<ResourceId> {
        self.group(shard).replica.state.read().fed_by(source, None)
    }

    /// The sources that feed resources of a shard, as this node has it.
    pub(crate) fn sources_here(&self, shard: ShardId) -> Vec<ResourceId> {
        self.group(shard).replica.state.read().sources.keys().cloned().collect()
    }

    /// What resources of a shard depend on, and which of that the shard takes to be down.
    pub(crate) fn parents_here(&self, shard: ShardId) -> (Vec<ResourceId>, BTreeSet<ResourceId>) {
        let state = self.group(shard).replica.state.read();
        let parents = state.index.parents().cloned().collect();
        (parents, state.parents_down.keys().cloned().collect())
    }

    /// Tells a shard which parents of its resources are down.
    pub(crate) async fn tell_parents(
        &self,
        shard: ShardId,
        told: Vec<ParentSight>,
    ) -> Result<(), ProposeError> {
        knows_all(self.group(shard))?;
        self.propose(shard, Command::Parents(told).into()).await.map(drop)
    }
}
