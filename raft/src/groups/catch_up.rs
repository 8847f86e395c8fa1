//! Readiness after a start: checks that the node has applied everything committed before it started (SEMANTICS 16).
//!
//! Invariant: once a node has caught up, later lag does not make it unready.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use model::WallTime;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Groups;
use crate::{base::name::GroupName, group::Group};

/// Time to wait for a group's leader. After it, the group no longer delays readiness.
const LEADER_WAIT: Duration = Duration::from_secs(5);
/// A new node gets its replicas one at a time. If the next does not arrive within this time, its group has lost its
/// quorum.
const REPLICA_WAIT: Duration = Duration::from_secs(30);
/// A leader that sent a message this recently is alive and will send the missing entries.
const RECENT_CONTACT: Duration = Duration::from_secs(2);

/// The node's catch-up progress since its start.
#[derive(Debug)]
pub(super) struct StartupProgress {
    at: WallTime,
    has_caught_up: AtomicBool,
    /// The number of caught-up groups, and the time at which it last changed.
    progress: Mutex<(usize, Instant)>,
}

impl StartupProgress {
    pub(super) fn new(at: WallTime) -> Self {
        Self {
            at,
            has_caught_up: AtomicBool::new(false),
            progress: Mutex::new((0, Instant::now())),
        }
    }

    /// Returns the time since the number of caught-up groups last changed.
    fn since_progress(&self, caught_up: usize) -> Duration {
        let mut progress = self.progress.lock();
        if progress.0 != caught_up {
            *progress = (caught_up, Instant::now());
        }
        progress.1.elapsed()
    }
}

impl Groups {
    /// Returns the node's start time by its own clock, which identifies this run.
    pub(crate) fn started(&self) -> WallTime {
        self.start.at
    }

    /// Returns the groups that are still catching up since the start. A group without a leader is listed only for a
    /// short time.
    pub(crate) fn behind(&self) -> Vec<GroupName> {
        if self.start.has_caught_up.load(Relaxed) {
            return Vec::new();
        }
        // A replica has an age once it has been caught up at any time since the start.
        let groups = (0..).map(GroupName).zip(&self.all);
        let (caught_up, late): (Vec<_>, Vec<_>) =
            groups.partition(|(_, group)| group.age().is_some());
        let idle = self.start.since_progress(caught_up.len());
        let is_awaited = |group: &Group| {
            let time_limit = if group.has_replica() { LEADER_WAIT } else { REPLICA_WAIT };
            group.election_timer.leader_seen_within(group.scale(RECENT_CONTACT))
                || idle < group.scale(time_limit)
        };
        let late = late.into_iter().filter(|(_, group)| is_awaited(group));
        let behind: Vec<GroupName> = late.map(|(name, _)| name).collect();
        if behind.is_empty() && self.has_any_leader() {
            self.start.has_caught_up.store(true, Relaxed);
        }
        behind
    }

    /// Returns true if this node has caught up and can reach the leader of at least one shard.
    pub(crate) fn is_ready(&self) -> bool {
        self.has_any_leader() && self.behind().is_empty()
    }

    /// Returns true if this node can reach the leader of at least one shard. One lost shard is not fatal.
    pub(crate) fn has_any_leader(&self) -> bool {
        self.shard_groups().iter().any(Group::has_quorum)
    }
}
