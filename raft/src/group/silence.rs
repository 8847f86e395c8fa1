//! A leader whose own disk hangs says nothing any more, so that the others elect one whose disk does not.
//!
//! It could go on by their disks, but what it has to make durable itself stands still: its votes, and
//! the events that it has to store. Where the others are no majority it goes on, because a lead that
//! nobody can take over is better than none.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use openraft::{Instant as _, type_config::async_runtime::watch::WatchReceiver};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::machine::Raft;

/// Long enough that others elect: a shorter one would have everything here end and begin for nothing.
const SHORTEST: Duration = Duration::from_secs(1);

/// Since when this node is silent as the leader of a group, if it is, and how long a majority has been so.
/// Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Silence {
    since: Arc<Mutex<Option<Instant>>>,
    /// For how many milliseconds no majority has answered this leader.
    unheard: Arc<AtomicU32>,
}

impl Silence {
    pub(crate) fn holds(&self) -> bool {
        self.since.lock().is_some()
    }

    /// For how many milliseconds no majority has answered, as of the last beat. Its followers are told: what they
    /// have of a leader that is cut off may be as old.
    pub(crate) fn unheard(&self) -> u32 {
        self.unheard.load(Relaxed)
    }

    /// Looks when a majority has answered last; to be asked with each beat.
    pub(crate) fn listen(&self, raft: &Raft) {
        let acked = raft.data_metrics().borrow_watched().last_quorum_acked.map(|at| at.elapsed());
        // Whoever votes alone needs no answer, and is given none.
        let silence = acked.filter(|_| raft.voter_ids().count() > 1).unwrap_or_default();
        self.unheard.store(u32::try_from(silence.as_millis()).unwrap_or(u32::MAX), Relaxed);
    }

    /// Decides anew; to be asked with each beat. It lasts until the disk answers.
    pub(crate) fn judge(&self, disk_hangs: bool, raft: &Raft, lease: Duration) {
        let mut since = self.since.lock();
        let begun = since.is_some_and(|at| at.elapsed() < SHORTEST);
        let lasts = begun || disk_hangs && (since.is_some() || others_can_lead(raft, lease));
        *since = if lasts { since.or_else(|| Some(Instant::now())) } else { None };
    }
}

/// Whether a majority without this node has answered lately, of both sets of voters where they change.
fn others_can_lead(raft: &Raft, lease: Duration) -> bool {
    let metrics = raft.metrics().borrow_watched().clone();
    let answers = |node: &u64| {
        let heard = metrics.heartbeat.as_ref().and_then(|all| all.get(node).copied().flatten());
        *node != metrics.id && heard.is_some_and(|at| at.elapsed() < lease)
    };
    let suffice = |voters: &BTreeSet<u64>| {
        2 * voters.iter().filter(|node| answers(node)).count() > voters.len()
    };
    metrics.membership_config.membership().get_joint_config().iter().all(suffice)
}
