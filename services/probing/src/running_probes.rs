//! The probes that hold data in memory for queries, and the route to the node that has them: the leader of the
//! resource's shard.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use kit::Probe;
use model::{NodeId, ResourceId};
use pager::NodeProblem;
use parking_lot::Mutex;
use raft::Shards;

use crate::{
    confirm::ConfirmedProbe, moving_source::MovingSource, pinned::PinnedProbe, region::RegionProbe,
};

/// The probes of this node's actors that can be queried.
#[derive(Clone, Default)]
pub(crate) struct RunningProbes {
    /// The probes that run on this node.
    pub(crate) local: Registry<dyn Probe>,
    /// The probes that delegate to a node of another region.
    pub(crate) delegated: Registry<RegionProbe>,
    /// The probes that delegate to the node that their check names.
    pub(crate) pinned: Registry<PinnedProbe>,
    /// The checks that other nodes take over if this one cannot reach their targets.
    pub(crate) confirmed: Registry<ConfirmedProbe>,
    /// Likewise, the sources.
    pub(crate) sources: Registry<MovingSource>,
}

impl RunningProbes {
    /// Returns the node that has taken over a check or a source of this leader.
    pub(crate) fn moved_to(&self, id: &ResourceId) -> Option<NodeId> {
        match self.confirmed.get(id) {
            Some(check) => check.moved_to(),
            None => self.sources.get(id)?.moved_to(),
        }
    }

    /// Returns a warning for each target that only other nodes reach.
    pub(crate) fn unreachable_targets(&self) -> Vec<NodeProblem> {
        let checks = self.confirmed.0.lock();
        let of_checks = checks.iter().filter_map(|(id, check)| check.upgrade()?.problem(id));
        let sources = self.sources.0.lock();
        let of_sources =
            sources.iter().filter_map(|(id, source)| Some(source.upgrade()?.problems(id)));
        of_checks.chain(of_sources.flatten()).collect()
    }
}

/// Probes by resource. An entry lasts as long as its actor holds the probe. Cloning is cheap.
pub(crate) struct Registry<P: ?Sized>(Arc<Mutex<HashMap<ResourceId, Weak<P>>>>);

impl<P: ?Sized> Clone for Registry<P> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<P: ?Sized> Default for Registry<P> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<P: ?Sized> Registry<P> {
    pub(crate) fn insert(&self, id: &ResourceId, probe: &Arc<P>) {
        let mut all = self.0.lock();
        // Sweeping only a full map, and leaving it half empty, keeps the amortised cost of an insert constant.
        if all.len() == all.capacity() {
            all.retain(|_, probe| probe.strong_count() > 0);
            let live = all.len();
            all.reserve(live);
        }
        all.insert(id.clone(), Arc::downgrade(probe));
    }

    pub(crate) fn get(&self, id: &ResourceId) -> Option<Arc<P>> {
        self.0.lock().get(id).and_then(Weak::upgrade)
    }
}

/// Returns the leader of a resource's shard.
pub(crate) fn leader_of(shards: &Shards, id: &ResourceId) -> Result<NodeId, &'static str> {
    let shard = shards.shard_of(id);
    let status = shards.status().into_iter().find(|status| status.shard == shard);
    status.and_then(|status| status.leader).ok_or("its shard has no leader")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_dropped_probes_are_reclaimed() {
        let (registry, held) = (Registry::default(), Arc::new(7));
        let id = |n: u32| ResourceId::from_natural(&format!("db{n}"));
        registry.insert(&id(0), &held);
        for n in 1..10_000 {
            registry.insert(&id(n), &Arc::new(n));
        }
        assert_eq!((registry.get(&id(0)), registry.get(&id(9_999))), (Some(held), None));
        assert!(registry.0.lock().len() < 100);
    }
}
