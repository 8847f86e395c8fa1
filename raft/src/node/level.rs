//! Whether a node that was started has what the others had by then (SEMANTICS 16).
//!
//! Invariant: a node that was level once does not turn unready again because it lags.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use model::WallTime;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Groups;
use crate::{base::name::GroupName, group::Group};

/// So long after a node began to hear of its groups it knows who leads, or somebody else has to see to it.
const ACQUAINTED: Duration = Duration::from_secs(5);
/// A new node gets its replicas one after another. If the next does not come within this time, its group has lost its
/// majority.
const GIVEN: Duration = Duration::from_secs(30);
/// A leader that has called so lately is there, and sends what is lacking.
const HEARD: Duration = Duration::from_secs(2);

/// What a node remembers of its start.
#[derive(Debug)]
pub(super) struct Start {
    at: WallTime,
    was_level: AtomicBool,
    /// How many groups were level when that changed last, and when it did.
    news: Mutex<(usize, Instant)>,
}

impl Start {
    pub(super) fn new(at: WallTime) -> Self {
        Self { at, was_level: AtomicBool::new(false), news: Mutex::new((0, Instant::now())) }
    }

    /// How long ago one more group was level.
    fn silence(&self, level: usize) -> Duration {
        let mut news = self.news.lock();
        if news.0 != level {
            *news = (level, Instant::now());
        }
        news.1.elapsed()
    }
}

impl Groups {
    /// When the node was started, by its own clock: what tells one run of it from the next.
    pub(crate) fn started(&self) -> WallTime {
        self.start.at
    }

    /// The groups of which this node lacks something that was committed when it started, and which it can get. One
    /// without a leader is waited for only a little.
    pub(crate) fn behind(&self) -> Vec<GroupName> {
        if self.start.was_level.load(Relaxed) {
            return Vec::new();
        }
        // A replica has an age once it had all that was committed at some moment since the start.
        let groups = (0..).map(GroupName).zip(&self.all);
        let (level, late): (Vec<_>, Vec<_>) = groups.partition(|(_, group)| group.age().is_some());
        let silence = self.start.silence(level.len());
        let is_awaited = |group: &Group| {
            let patience = if group.has_replica() { ACQUAINTED } else { GIVEN };
            group.calls.were_made(group.scale(HEARD)) || silence < group.scale(patience)
        };
        let late = late.into_iter().filter(|(_, group)| is_awaited(group));
        let behind: Vec<GroupName> = late.map(|(name, _)| name).collect();
        if behind.is_empty() && self.is_led() {
            self.start.was_level.store(true, Relaxed);
        }
        behind
    }

    /// Whether this node may be asked: it is level, and at least one shard has a leader that it can reach.
    pub(crate) fn is_ready(&self) -> bool {
        self.is_led() && self.behind().is_empty()
    }

    /// Whether at least one shard has a leader that this node can reach: one lost shard is not fatal.
    pub(crate) fn is_led(&self) -> bool {
        self.shard_groups().iter().any(Group::has_quorum)
    }
}
