//! Extends maintenance windows to the other views of their machines, which may be in any shard (SEMANTICS 18).
//!
//! Apply never reads another shard, so a node derives the views from its replicas and proposes them to their shards.
//!
//! Invariant: a view is withdrawn only by a node that has caught up with all groups since it first missed that view.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, join_all, try_join};
use model::{
    ResourceId, ShardId,
    machine::{MACHINE_RULES, Machines},
};
use tokio::{task::yield_now, time::timeout};
use tracing::debug;

use super::Shards;
use crate::{
    base::error::ProposeError,
    command::{Command, Rejection, ViewChange},
    groups::maintenance::MaintenanceOutcome,
    state::{MetaMaintenance, State},
};

/// An id has at most 200 bytes, so a command stays below half the size of an entry.
const MAX_IDS_PER_COMMAND: usize = 1_000;
/// Limits the time for which an unavailable group delays the other shards' changes.
const STEP_TIMEOUT: Duration = Duration::from_secs(2);

type Outcome = Result<Result<MaintenanceOutcome, Rejection>, ProposeError>;

/// The views that one version of a window covers.
struct Derived {
    version: u64,
    by_shard: BTreeMap<ShardId, BTreeSet<ResourceId>>,
}

/// The state that [`Shards::follow_window_views`] keeps between its calls.
#[derive(Default)]
pub struct ViewTracker {
    /// The machines from which `windows` were derived.
    machines: Arc<Machines>,
    windows: BTreeMap<String, Derived>,
    /// The views that were no longer covered before this node last caught up, by window.
    leaving: BTreeMap<String, BTreeSet<ResourceId>>,
}

impl ViewTracker {
    /// Returns the changes that a shard needs now, and adds the views whose withdrawal must wait to `unconfirmed`.
    fn changes(
        &self,
        shard: ShardId,
        state: &State,
        unconfirmed: &mut BTreeMap<String, BTreeSet<ResourceId>>,
    ) -> Vec<ViewChange> {
        let none = BTreeSet::new();
        let mut changes = Vec::new();
        for (name, Derived { version, by_shard }) in &self.windows {
            let Some(held) = state.maintenance.get(name).filter(|it| it.version == *version) else {
                continue;
            };
            let wanted = by_shard.get(&shard).unwrap_or(&none);
            let missing = wanted.difference(&held.views);
            let added: Vec<ResourceId> =
                missing.filter(|id| state.resources.contains_key(*id)).cloned().collect();
            let leaving = self.leaving.get(name).unwrap_or(&none);
            let (removed, waiting): (Vec<ResourceId>, Vec<ResourceId>) =
                held.views.difference(wanted).cloned().partition(|id| leaving.contains(id));
            if !waiting.is_empty() {
                unconfirmed.entry(name.clone()).or_default().extend(waiting);
            }
            changes.extend(in_parts(name, *version, &added, &removed));
        }
        changes
    }
}

fn in_parts(
    name: &str,
    version: u64,
    added: &[ResourceId],
    removed: &[ResourceId],
) -> Vec<ViewChange> {
    let change = |added: &[ResourceId], removed: &[ResourceId]| ViewChange {
        name: name.to_owned(),
        version,
        added: added.to_vec(),
        removed: removed.to_vec(),
    };
    let additions = added.chunks(MAX_IDS_PER_COMMAND).map(|ids| change(ids, &[]));
    let removals = removed.chunks(MAX_IDS_PER_COMMAND).map(|ids| change(&[], ids));
    additions.chain(removals).collect()
}

impl Derived {
    fn additions(&self, name: &str, shard: ShardId) -> Vec<ViewChange> {
        let ids: Vec<ResourceId> =
            self.by_shard.get(&shard).into_iter().flatten().cloned().collect();
        in_parts(name, self.version, &ids, &[])
    }
}

impl Shards {
    /// Proposes the changes of the covered views to the shards that this node leads. Call it periodically. It contacts
    /// no other node while nothing changes.
    pub fn follow_window_views<'a>(&'a self, tracker: &'a mut ViewTracker) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let led = self.shards_with_own_leader();
            let windows = if led.is_empty() { Vec::new() } else { self.windows_with_machines() };
            if windows.is_empty() {
                *tracker = ViewTracker::default();
                return;
            }
            self.derive_all(tracker, windows).await;

            let mut unconfirmed = BTreeMap::new();
            let mut proposals = Vec::new();
            for shard in led {
                let state = self.groups().group(shard).replica.state.read();
                let changes = tracker.changes(shard, &state, &mut unconfirmed);
                proposals.push(timeout(STEP_TIMEOUT, self.propose_views(shard, changes)));
            }
            join_all(proposals).await;

            tracker.leaving.clear();
            if !unconfirmed.is_empty() {
                let barriers = try_join(self.caught_up(), self.meta_barrier());
                if matches!(timeout(STEP_TIMEOUT, barriers).await, Ok(Ok(_))) {
                    tracker.leaving = unconfirmed;
                }
            }
        })
    }

    fn shards_with_own_leader(&self) -> Vec<ShardId> {
        let mut led = Vec::new();
        for shard in self.shard_ids() {
            let role = *self.role(shard).borrow();
            led.extend(role.is_leader().then_some(shard));
        }
        led
    }

    /// Returns the name and version of each current or future window that covers machines.
    fn windows_with_machines(&self) -> Vec<(String, u64)> {
        let now = self.now();
        let state = self.groups().meta().replica.state.read();
        let mut found = Vec::new();
        for (name, held) in &state.meta_maintenance {
            if covers_machines(&state, held) && !held.is_over(now) {
                found.push((name.clone(), held.version));
            }
        }
        found
    }

    /// Derives the views of these windows, unless neither a window nor the machines have changed.
    async fn derive_all(&self, tracker: &mut ViewTracker, windows: Vec<(String, u64)>) {
        let machines = self.machines();
        let mut known = std::mem::take(&mut tracker.windows);
        if !Arc::ptr_eq(&machines, &tracker.machines) {
            known.clear();
            tracker.machines = machines;
        }
        for (name, version) in windows {
            if let Some(derived) = known.remove(&name).filter(|it| it.version == version) {
                tracker.windows.insert(name, derived);
            } else if let Some(held) = self.window_with_machines(&name) {
                let derived = self.derive(&held, &tracker.machines);
                tracker.windows.insert(name, derived);
                yield_now().await;
            }
        }
    }

    fn window_with_machines(&self, name: &str) -> Option<MetaMaintenance> {
        let state = self.groups().meta().replica.state.read();
        state.meta_maintenance.get(name).filter(|held| covers_machines(&state, held)).cloned()
    }

    fn derive(&self, held: &MetaMaintenance, machines: &Machines) -> Derived {
        let views = held.window.iter().flat_map(|it| it.other_views(&held.within, machines));
        let mut by_shard = BTreeMap::<ShardId, BTreeSet<ResourceId>>::new();
        for id in views {
            by_shard.entry(self.shard_of(&id)).or_default().insert(id);
        }
        Derived { version: held.version, by_shard }
    }

    /// Returns false if the shard was unavailable. It is no failure if it has older nodes, or another version of the
    /// window: its leader proposes the views later.
    async fn propose_views(&self, shard: ShardId, changes: Vec<ViewChange>) -> bool {
        let group = self.groups().group(shard);
        if group.require_rules(MACHINE_RULES).is_err() {
            return true;
        }
        let proposals: Vec<_> = changes
            .into_iter()
            .map(|change| group.propose_or_forward(Command::CoverViews(Box::new(change)).into()))
            .collect();
        let error = join_all(proposals).await.into_iter().find_map(Result::err);
        if let Some(error) = &error {
            debug!(%shard, %error, "cannot update the views that a window covers; retrying");
        }
        error.is_none()
    }

    /// Awaits the write of a window and then adds its views, so that they too are covered when the caller goes on.
    pub(super) async fn with_views(&self, name: &str, write: BoxFuture<'_, Outcome>) -> Outcome {
        let mut outcome = match write.await? {
            Ok(outcome) => outcome,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let Some(held) = self.window_with_machines(name) else { return Ok(Ok(outcome)) };
        let derived = self.derive(&held, &self.machines());
        let mut shards: Vec<ShardId> = derived.by_shard.keys().copied().collect();
        shards.retain(|shard| !outcome.missing.contains(shard));
        let mut proposals = Vec::new();
        for shard in &shards {
            proposals.push(self.propose_views(*shard, derived.additions(name, *shard)));
        }
        let results = join_all(proposals).await;
        let failed = shards.into_iter().zip(results).filter(|(_, is_done)| !is_done);
        outcome.missing.extend(failed.map(|(shard, _)| shard));
        outcome.missing.sort();
        Ok(Ok(outcome))
    }

    /// Returns the commands that add a window's views to the local copy of a shard, which has only just adopted it.
    pub(super) fn view_commands(&self, shard: ShardId, name: &str, version: u64) -> Vec<Command> {
        let Some(held) = self.window_with_machines(name).filter(|it| it.version == version) else {
            return Vec::new();
        };
        let changes = self.derive(&held, &self.machines()).additions(name, shard);
        changes.into_iter().map(|change| Command::CoverViews(Box::new(change))).collect()
    }
}

/// A shard can have the newer rules before `meta`, whose upgrade limits the existing windows to their own resources.
fn covers_machines(meta: &State, held: &MetaMaintenance) -> bool {
    meta.head.rules_version >= MACHINE_RULES
        && held.window.as_ref().is_some_and(|window| window.covers_machines())
}

#[cfg(test)]
mod tests {
    use model::{maintenance::ShardMaintenance, selector::Selector};

    use super::*;

    const SHARD: ShardId = ShardId(0);

    fn ids(texts: &[&str]) -> BTreeSet<ResourceId> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    /// Returns a shard in which version 3 of the window `w` covers these views.
    fn shard_with(views: &[&str]) -> State {
        let held =
            ShardMaintenance { version: 3, window: None, within: Selector::ALL, views: ids(views) };
        State { maintenance: [("w".to_owned(), held)].into(), ..State::default() }
    }

    fn tracker_with(version: u64, views: &[&str]) -> ViewTracker {
        let derived = Derived { version, by_shard: [(SHARD, ids(views))].into() };
        ViewTracker { windows: [("w".to_owned(), derived)].into(), ..ViewTracker::default() }
    }

    #[test]
    fn semantics_18_a_view_is_withdrawn_only_after_the_node_has_caught_up() {
        let state = shard_with(&["agent:a", "agent:b"]);
        let mut tracker = tracker_with(3, &["agent:a"]);
        let mut unconfirmed = BTreeMap::new();
        assert!(tracker.changes(SHARD, &state, &mut unconfirmed).is_empty());
        assert_eq!(unconfirmed["w"], ids(&["agent:b"]));

        tracker.leaving = unconfirmed;
        let changes = tracker.changes(SHARD, &state, &mut BTreeMap::new());
        let removed = vec!["agent:b".parse().unwrap()];
        let expected = ViewChange { name: "w".to_owned(), version: 3, added: Vec::new(), removed };
        assert_eq!(changes, [expected]);
    }

    #[test]
    fn nothing_is_proposed_for_the_same_views_a_removed_resource_or_another_version() {
        let state = shard_with(&["agent:a"]);
        for tracker in [
            tracker_with(3, &["agent:a"]),
            tracker_with(3, &["agent:a", "agent:removed"]),
            tracker_with(4, &[]),
        ] {
            let mut unconfirmed = BTreeMap::new();
            assert!(tracker.changes(SHARD, &state, &mut unconfirmed).is_empty());
            assert!(unconfirmed.is_empty());
        }
    }
}
