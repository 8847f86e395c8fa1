//! Computes the difference between two sets of configured resources.

use std::{collections::BTreeMap, sync::Arc};

use api_types::config::{ConfigChanges, ResourceIds};
use model::{Resource, ResourceId, ResourceSpec};
use raft::Shards;

use crate::Error;

/// Removing this many resources needs no confirmation, unless none would remain. In a small configuration, even one
/// exceeds 10%.
const ALWAYS_ALLOWED_REMOVALS: usize = 5;
/// The maximum number of ids logged for each kind of change.
const MAX_LOGGED_IDS: usize = 20;

/// The resources that the configuration owns in this node's replicas.
pub(crate) struct Snapshot(BTreeMap<ResourceId, Arc<ResourceSpec>>);

/// The changes that a new configuration would make.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) added: ResourceIds,
    pub(crate) changed: ResourceIds,
    pub(crate) removed: ResourceIds,
    pub(crate) unchanged: usize,
}

impl Snapshot {
    pub(crate) fn of(shards: &Shards) -> Self {
        let all = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        let own = all.filter(|resource| resource.identity.owner.is_configuration());
        let spec = |own: Arc<Resource>| (own.id().clone(), Arc::clone(&own.spec));
        Self(own.map(spec).collect())
    }

    pub(crate) fn specs(&self) -> impl Iterator<Item = &ResourceSpec> {
        self.0.values().map(|spec| &**spec)
    }

    pub(crate) fn difference<'a>(
        &self,
        resources: impl IntoIterator<Item = &'a ResourceSpec>,
    ) -> Difference {
        let mut remaining = self.0.clone();
        let (mut added, mut changed, mut unchanged) = (Vec::new(), Vec::new(), 0);
        for spec in resources {
            match remaining.remove(&spec.id) {
                None => added.push(spec.id.clone()),
                Some(before) if *before != *spec => changed.push(spec.id.clone()),
                Some(_) => unchanged += 1,
            }
        }
        Difference {
            added: added.into_iter().collect(),
            changed: changed.into_iter().collect(),
            removed: remaining.into_keys().collect(),
            unchanged,
        }
    }
}

impl Difference {
    /// Rejects mass removals, so that a truncated or wrong file cannot stop all monitoring. `remedy` says how to allow
    /// them.
    pub(crate) fn check_removals(&self, remedy: &str) -> Result<(), Error> {
        let removed = self.removed.count();
        let existing = removed + self.changed.count() + self.unchanged;
        if removed == 0
            || removed < existing && removed <= ALWAYS_ALLOWED_REMOVALS.max(existing / 10)
        {
            return Ok(());
        }
        Err(Error::Conflict(format!(
            "this would remove {removed} of {existing} resources of the configuration, so nothing was changed; if it is \
             intended, {remedy}"
        )))
    }

    pub(crate) fn into_changes(self, version: u64, shards: &Shards) -> ConfigChanges {
        let Self { added, changed, removed, .. } = self;
        ConfigChanges { version, at: shards.now(), added, changed, removed }
    }
}

/// Formats the changes, such as `2 added (host:a, host:b), none changed, 1 removed (host:c)`.
pub(crate) fn summarize(changes: &ConfigChanges) -> String {
    let part = |ids: &ResourceIds, what: &str| match ids.count() {
        0 => format!("none {what}"),
        count => {
            let displayed = ids.first().iter().take(MAX_LOGGED_IDS).map(ToString::to_string);
            let displayed = displayed.collect::<Vec<_>>().join(", ");
            let more = if count > MAX_LOGGED_IDS { ", …" } else { "" };
            format!("{count} {what} ({displayed}{more})")
        }
    };
    let ConfigChanges { added, changed, removed, .. } = changes;
    [part(added, "added"), part(changed, "changed"), part(removed, "removed")].join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mass_removal_is_rejected() {
        for (existing, removed, is_mass_removal) in [
            (0, 0, false),
            (1, 1, true),
            (3, 2, false),
            (20, 6, true),
            (100, 10, false),
            (100, 11, true),
        ] {
            let difference = Difference {
                removed: (0..removed).map(|n| format!("r{n}").parse().unwrap()).collect(),
                unchanged: existing - removed,
                ..Difference::default()
            };
            assert_eq!(
                difference.check_removals("").is_err(),
                is_mass_removal,
                "{removed} of {existing}"
            );
        }
    }
}
