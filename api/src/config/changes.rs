//! Computes the difference between the current resources and those of a new configuration.

use std::{collections::BTreeMap, sync::Arc};

use api_types::config::{ConfigChanges, ResourceIds};
use model::{Resource, ResourceId, ResourceSpec};
use raft::{ConfigOutcome, Shards};

/// Snapshot of the configured resources, taken before a new configuration is loaded.
pub struct ConfigSnapshot(BTreeMap<ResourceId, Arc<ResourceSpec>>);

/// The changes that a new configuration would make.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) added: ResourceIds,
    pub(crate) changed: ResourceIds,
    pub(crate) removed: ResourceIds,
    pub(crate) unchanged: usize,
}

impl ConfigSnapshot {
    /// Takes the snapshot from this node's replicas.
    #[must_use]
    pub fn of(shards: &Shards) -> Self {
        let all = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        let own = all.filter(|resource| resource.identity.owner.is_configuration());
        let spec = |own: Arc<Resource>| (own.id().clone(), Arc::clone(&own.spec));
        Self(own.map(spec).collect())
    }

    /// Returns the number of resources.
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the changes made by loading `resources`, or `None` if the document was unchanged.
    #[must_use]
    pub fn changes(
        self,
        resources: &[ResourceSpec],
        loaded: &ConfigOutcome,
        shards: &Shards,
    ) -> Option<ConfigChanges> {
        if !loaded.changed {
            return None;
        }
        let (version, at) = (loaded.version, shards.now());
        let Difference { added, changed, removed, .. } =
            self.difference(resources, &loaded.skipped);
        Some(ConfigChanges { version, at, added, changed, removed })
    }

    /// Compares the snapshot with `resources`, ignoring those with another owner.
    pub(crate) fn difference(
        mut self,
        resources: &[ResourceSpec],
        skipped: &[ResourceId],
    ) -> Difference {
        let (mut added, mut changed, mut unchanged) = (Vec::new(), Vec::new(), 0);
        for spec in resources.iter().filter(|spec| !skipped.contains(&spec.id)) {
            match self.0.remove(&spec.id) {
                None => added.push(spec.id.clone()),
                Some(config_snapshot) if *config_snapshot != *spec => changed.push(spec.id.clone()),
                Some(_) => unchanged += 1,
            }
        }
        Difference {
            added: added.into_iter().collect(),
            changed: changed.into_iter().collect(),
            removed: self.0.into_keys().collect(),
            unchanged,
        }
    }
}
