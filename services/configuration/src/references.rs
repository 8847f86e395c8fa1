//! Finds the references that lead nowhere. Each kind declares its own in [`crate::kind`].
//!
//! Only references to resources, agents and the secrets of checks can break. The decoders reject a configuration that
//! names a missing receiver, schedule, time interval, profile or log store, or a missing secret in an object.
//!
//! Invariant: no result names anything outside the reader's scope.

mod deletion;
mod ineffective;
mod reference;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api_types::config::BrokenReference;
use model::{Owner, Resource, ResourceId, ResourceSpec, pause};
use raft::Shards;
use series::Scope;

use crate::{
    Active, Configuration, Error,
    kind::{self, ReferenceKey, Target},
};
use reference::{Holder, Reference, newly_broken};

const OF_WINDOW: ReferenceKey = ReferenceKey::optional("resource_ids", Target::Resource);
const OF_OBJECTIVE: ReferenceKey = ReferenceKey::needed("selector", Target::Resource);
const OF_CHECK: ReferenceKey = ReferenceKey::optional("check", Target::Secret);

impl Configuration {
    /// Returns the references that lead nowhere after a change, and did not before (new ones included), as `reader` may
    /// see them. `saved` are the added and changed resources. The change must not be committed yet. Blocks.
    pub(crate) fn broken_references(
        &self,
        (before, after): (&Active, &Active),
        saved: &[&ResourceSpec],
        removed: &[ResourceId],
        reader: &Scope,
    ) -> Vec<BrokenReference> {
        let shards = self.shards();
        let removed = with_discovered(shards, removed);
        let saved: BTreeMap<&ResourceId, &ResourceSpec> =
            saved.iter().map(|spec| (&spec.id, *spec)).collect();
        let existed = |id: &ResourceId, scope: &Scope| is_in(shards, id, scope);
        let will_exist = |id: &ResourceId, scope: &Scope| match saved.get(id) {
            Some(spec) => scope.selector().contains(spec),
            None => !removed.contains(id) && existed(id, scope),
        };
        let is_untouched =
            |row: &Arc<Resource>| !removed.contains(row.id()) && !saved.contains_key(row.id());

        let previous: Vec<_> = saved.keys().filter_map(|id| shards.local_resource(id)).collect();
        let dependents = removed.iter().flat_map(|id| shards.local_dependents(id));
        let dependents: BTreeMap<_, _> = dependents
            .filter(|row| is_declared(row) && is_untouched(row))
            .map(|row| (row.id().clone(), row))
            .collect();
        let of_dependents =
            || dependents.values().flat_map(|row| Reference::of_resource(&row.spec));

        let mut old = Reference::of_objects(before);
        old.extend(previous.iter().flat_map(|row| Reference::of_resource(&row.spec)));
        old.extend(of_dependents());
        let mut new = Reference::of_objects(after);
        let machines = shards.machines();
        new.retain(|reference| !reference.finds_machine(&machines, &will_exist));
        new.extend(saved.values().flat_map(|spec| Reference::of_resource(spec)));
        new.extend(of_dependents());

        let lost_secrets: BTreeSet<&String> =
            before.secrets.keys().filter(|name| !after.secrets.contains_key(*name)).collect();
        let needs_all = !lost_secrets.is_empty()
            || !removed.is_empty() && !after.settings.alerts.objectives.is_empty();
        let untouched: Vec<_> =
            if needs_all { resources(shards).filter(is_untouched).collect() } else { Vec::new() };
        if !removed.is_empty() {
            let remaining = untouched.iter().map(|row| &*row.spec).chain(saved.values().copied());
            new.extend(self.of_emptied_objectives(after, &removed, &remaining.collect::<Vec<_>>()));
            new.extend(self.of_windows(&removed));
        }

        let mut broken = newly_broken((&old, &existed), (&new, &will_exist), reader);
        if !lost_secrets.is_empty() {
            let used = untouched.iter().flat_map(|row| self.secrets_of(row));
            let lost = used.filter(|reference| lost_secrets.contains(&reference.target));
            broken.extend(lost.map(|reference| reference.lost(reader)));
        }
        broken.into_iter().take(reference::MAX_REPORTED).collect()
    }

    /// Like `broken_references`, for a change to resources alone.
    ///
    /// # Errors
    /// The node is stopping.
    pub async fn references_broken_by(
        &self,
        saved: Vec<ResourceSpec>,
        removed: Vec<ResourceId>,
        reader: Scope,
    ) -> Result<Vec<BrokenReference>, Error> {
        self.blocking(move |this| {
            let active = this.current();
            let saved: Vec<&ResourceSpec> = saved.iter().collect();
            this.broken_references((&active, &active), &saved, &removed, &reader)
        })
        .await
    }

    /// Returns the references of a declared resource that lead nowhere now.
    #[must_use]
    pub fn broken_references_of(&self, row: &Resource, reader: &Scope) -> Vec<BrokenReference> {
        if !is_declared(row) {
            return Vec::new();
        }
        let exists = |id: &ResourceId, scope: &Scope| is_in(self.shards(), id, scope);
        let all = Reference::of_resource(&row.spec).into_iter();
        all.filter(|one| one.is_broken(&exists)).map(|one| one.missing(&exists, reader)).collect()
    }

    /// Returns a reference from each objective that loses its last resource to one of those that it loses.
    fn of_emptied_objectives(
        &self,
        after: &Active,
        removed: &BTreeSet<ResourceId>,
        remaining: &[&ResourceSpec],
    ) -> Vec<Reference<'static>> {
        let rows: Vec<_> =
            removed.iter().filter_map(|id| self.shards().local_resource(id)).collect();
        let mut found = Vec::new();
        for objective in &after.settings.alerts.objectives {
            let Some(row) = rows.iter().find(|row| objective.covers(row)) else { continue };
            if !remaining
                .iter()
                .any(|spec| objective.selects(spec.resource_type, spec.all_labels()))
            {
                found.push(Reference {
                    kind: kind::OBJECTIVES.noun,
                    name: objective.name.clone(),
                    holder: Holder::Object(objective.scope.clone()),
                    key: OF_OBJECTIVE,
                    target: row.id().to_string(),
                });
            }
        }
        found
    }

    /// Returns the references of the API's current and future maintenance windows to these resources. A pause ends
    /// with its resource.
    fn of_windows(&self, ids: &BTreeSet<ResourceId>) -> Vec<Reference<'static>> {
        let now = self.shards().now();
        let mut found = Vec::new();
        for view in self.shards().local_maintenance() {
            let name = &view.window.name;
            let is_declared = self.shards().is_declared_window(name);
            if view.window.ends_at <= now || pause::is_pause(name) || is_declared {
                continue;
            }
            found.extend(view.window.resource_ids.intersection(ids).map(|id| Reference {
                kind: kind::MAINTENANCE.noun,
                name: view.window.name.clone(),
                holder: Holder::Object(Scope::new(&view.within)),
                key: OF_WINDOW,
                target: id.to_string(),
            }));
        }
        found
    }

    fn secrets_of<'a>(&self, row: &'a Resource) -> Vec<Reference<'a>> {
        // An agent has its own secrets.
        if !is_declared(row) || row.spec.probe_agent.is_some() {
            return Vec::new();
        }
        let used = self.0.build.kinds.secrets_used(&row.spec.check).into_iter();
        used.map(|(name, _)| Reference::in_resource(&row.spec, OF_CHECK, name)).collect()
    }
}

pub(crate) fn resources(shards: &Shards) -> impl Iterator<Item = Arc<Resource>> {
    shards.shard_ids().flat_map(move |shard| shards.resources(shard))
}

fn is_in(shards: &Shards, id: &ResourceId, scope: &Scope) -> bool {
    shards.local_resource(id).is_some_and(|row| scope.selector().contains(&row.spec))
}

/// The references of a discovered resource are its source's business, and no user can correct them.
fn is_declared(row: &Resource) -> bool {
    !matches!(row.identity.owner, Owner::Source(_))
}

/// Adds the resources that go with the sources among these.
fn with_discovered(shards: &Shards, ids: &[ResourceId]) -> BTreeSet<ResourceId> {
    let mut all: BTreeSet<ResourceId> = ids.iter().cloned().collect();
    for id in ids {
        all.extend(shards.shard_ids().flat_map(|shard| shards.local_ids_of_source(shard, id)));
    }
    all
}
