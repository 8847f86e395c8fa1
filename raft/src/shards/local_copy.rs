//! The copy of all shards on which a node decides health while it cannot commit.
//!
//! Invariant: only unconfirmed alerts read it.

use std::{sync::Arc, time::Duration};

use model::{Resource, ResourceId, ShardId, WallTime, observation::SourceObservation};
use parking_lot::{MappedMutexGuard, MutexGuard};
use tokio::time::Instant;

use super::Shards;
use crate::{
    apply::ShardCopy,
    command::{Command, ReportBody},
    groups::maintenance::adoption,
    state::ParentTracker,
    store::keys::Keys,
};

/// A job's report can fail before the node has noticed that it cannot commit.
const MIN_LIFETIME: Duration = Duration::from_secs(15);

pub(super) struct LocalCopy {
    shards: Vec<ShardCopy>,
    parents: ParentTracker,
    reported_at: Option<Instant>,
}

impl LocalCopy {
    fn shard(&mut self, shard: ShardId) -> &mut ShardCopy {
        &mut self.shards[shard.0 as usize]
    }
}

impl Shards {
    /// Creates the local copy, or brings it up to date with the replicas and the time. A parent that `is_up` elsewhere
    /// suppresses nothing.
    pub fn update_local_copy(&self, is_up: &dyn Fn(&ResourceId) -> bool) {
        let (groups, wall) = (self.groups(), self.now());
        let copy = &mut *self.local_copy();
        for shard in self.shard_ids() {
            let missing = groups.missing_windows(shard);
            let state = copy.shard(shard);
            state.follow(&groups.group(shard).replica.state.read(), wall);
            state.apply(wall, Command::Tick);
            for (name, window) in missing {
                let views = self.view_commands(shard, &name, window.version);
                state.apply(wall, adoption(name, window));
                views.into_iter().for_each(|command| state.apply(wall, command));
            }
        }
        for shard in self.shard_ids() {
            self.follow_copied_parents(copy, shard, is_up, wall);
        }
    }

    fn follow_copied_parents(
        &self,
        copy: &mut LocalCopy,
        shard: ShardId,
        is_up: &dyn Fn(&ResourceId) -> bool,
        wall: WallTime,
    ) {
        let (parents, down) = copy.shard(shard).parents();
        let lookup = |id: &ResourceId| {
            copy.shards[self.shard_of(id).0 as usize].resource(id).filter(|_| !is_up(id))
        };
        let changes = copy.parents.changes(parents, down, &lookup);
        copy.shard(shard).apply(wall, Command::Parents(changes));
    }

    /// Discards the local copy, unless it has just received a report.
    pub fn discard_local_copy(&self) {
        let is_old = |at: Instant| at.elapsed() >= MIN_LIFETIME;
        self.copy.lock().take_if(|copy| copy.reported_at.is_none_or(is_old));
    }

    /// Returns true while this node has a local copy.
    #[must_use]
    pub fn has_local_copy(&self) -> bool {
        self.copy.lock().is_some()
    }

    /// Applies a job's report that could not be committed to the local copy, which it creates if necessary.
    pub fn apply_locally(&self, shard: ShardId, command: Command) {
        let mut copy = self.local_copy();
        copy.reported_at = Some(Instant::now());
        copy.shard(shard).apply(self.now(), command);
    }

    /// Records the result of a check in the local copy, if there is one.
    pub fn observe_locally(&self, checked: &Resource, body: &ReportBody) {
        if let Some(copy) = &mut *self.copy.lock() {
            copy.shard(self.shard_of(checked.id())).observe(self.now(), checked, body);
        }
    }

    /// Records a source's observation in the local copy, if there is one.
    pub fn see_locally(&self, id: &ResourceId, seen: SourceObservation) {
        if let Some(copy) = &mut *self.copy.lock() {
            copy.shard(self.shard_of(id)).see(self.now(), id, seen);
        }
    }

    /// Returns a resource from the local copy, or without one from the replica.
    #[must_use]
    pub fn copied_resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        match &mut *self.copy.lock() {
            Some(copy) => copy.shard(self.shard_of(id)).resource(id),
            None => self.local_resource(id),
        }
    }

    /// Returns a shard's resources that are not HEALTHY in the local copy, or without one in the replica.
    #[must_use]
    pub fn copied_unhealthy(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        match &mut *self.copy.lock() {
            Some(copy) => copy.shard(shard).unhealthy(),
            None => self.local_unhealthy(shard),
        }
    }

    fn local_copy(&self) -> MappedMutexGuard<'_, LocalCopy> {
        let copy_of = |shard| {
            let replica = self.groups().group(shard).replica.state.read();
            ShardCopy::of(&replica, Keys::new(Self::group_number(shard)))
        };
        MutexGuard::map(self.copy.lock(), |copy| {
            copy.get_or_insert_with(|| LocalCopy {
                shards: self.shard_ids().map(copy_of).collect(),
                parents: ParentTracker::default(),
                reported_at: None,
            })
        })
    }
}
