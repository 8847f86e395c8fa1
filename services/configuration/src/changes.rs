//! Computes the difference between two sets of configured resources.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api_types::config::{ConfigChanges, ResourceIds};
use config::canonical::digest;
use model::{Resource, ResourceId, ResourceSpec, WallTime};
use raft::Shards;

use crate::{
    Active, Error,
    kind::{self, Kind},
};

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

    /// Adds the changes of the other objects.
    pub(crate) fn into_changes(
        self,
        before: &Active,
        after: &Active,
        at: WallTime,
    ) -> ConfigChanges {
        let Self { added, changed, removed, .. } = self;
        let objects = after.changed_objects(before);
        ConfigChanges { version: after.number, at, added, changed, removed, objects }
    }
}

impl Active {
    /// Describes each object that was added, changed or removed since `before`.
    pub(crate) fn changed_objects(&self, before: &Self) -> Vec<String> {
        let digests = |active: &Self| {
            // Groups in different rule files may have the same name.
            let mut all = BTreeMap::<String, BTreeSet<String>>::new();
            for object in &active.composed.objects {
                let name = format!("{} {}", object.kind.noun, object.name);
                all.entry(name).or_default().insert(digest(object.document.clone()));
            }
            all
        };
        let (mut removed, mut lines) = (digests(before), Vec::new());
        for (name, digest) in digests(self) {
            match removed.remove(&name) {
                None => lines.push(format!("added {name}")),
                Some(previous) if previous != digest => lines.push(format!("changed {name}")),
                Some(_) => {}
            }
        }
        lines.extend(removed.into_keys().map(|name| format!("removed {name}")));
        lines
    }

    /// True if `before` has an object that this version does not have.
    pub(crate) fn removes_objects(&self, before: &Self) -> bool {
        let objects = self.composed.objects.iter();
        let current: BTreeSet<_> = objects.map(|one| (one.kind.noun, &one.name)).collect();
        before.composed.objects.iter().any(|one| !current.contains(&(one.kind.noun, &one.name)))
    }

    /// Rejects the loss of all rule groups or all receivers, which a truncated file would cause.
    pub(crate) fn check_removals(&self, before: &Self, remedy: &str) -> Result<(), Error> {
        let is_lost = |kind: &&'static Kind| {
            let is_declared =
                |active: &Self| active.objects(kind).any(|one| !one.is_from_api(kind));
            is_declared(before) && !is_declared(self)
        };
        match [kind::RULE_GROUPS, kind::RECEIVERS].into_iter().find(is_lost) {
            None => Ok(()),
            Some(kind) => Err(Error::Conflict(format!(
                "this would remove every {} of the configuration, so nothing was changed; if it is intended, {remedy}",
                kind.noun
            ))),
        }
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
    let ConfigChanges { added, changed, removed, objects, .. } = changes;
    let resources =
        [part(added, "added"), part(changed, "changed"), part(removed, "removed")].join(", ");
    let mut parts = vec![resources];
    parts.extend(objects.iter().take(MAX_LOGGED_IDS).cloned());
    parts.extend((objects.len() > MAX_LOGGED_IDS).then(|| "…".to_owned()));
    parts.join("; ")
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
