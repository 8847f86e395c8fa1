//! How old what a replica has may be, and when its group decides nothing any more.

use std::time::Duration;

use model::WallTime;
use openraft::{Instant as _, type_config::async_runtime::watch::WatchReceiver};

use super::{Group, Role};

/// A leader may be away for as long as it takes to elect another before anybody is told.
const QUORUM_SILENCE: Duration = Duration::from_secs(2);

/// A shard that decides nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stall {
    /// When it decided last.
    pub(crate) since: WallTime,
}

impl Group {
    /// Whether this node holds the group's state.
    pub(crate) fn has_replica(&self) -> bool {
        let id = *self.raft.node_id();
        self.raft.voter_ids().chain(self.raft.learner_ids()).any(|member| member == id)
    }

    pub(crate) fn holds_resources(&self) -> bool {
        !self.replica.state.read().resources.is_empty()
    }

    /// How long ago a majority was heard of, by this replica or by the leader that it follows.
    pub(crate) fn silence(&self) -> Option<Duration> {
        if self.role_now().is_leader() {
            let data = self.raft.data_metrics();
            let acked = data.borrow_watched().last_quorum_acked.map(|at| at.elapsed());
            // Whoever votes alone needs no answer, and is given none.
            let alone = self.raft.voter_ids().count() < 2;
            let silence = acked.filter(|_| !alone).unwrap_or_default();
            // Remembered for when it leads no more.
            self.heard.lock().majority(silence);
            return Some(silence);
        }
        self.heard.lock().silence()
    }

    /// How long ago this replica was last known to have what a majority has.
    pub(crate) fn age(&self) -> Option<Duration> {
        if self.role_now().is_leader() { self.silence() } else { self.heard.lock().age() }
    }

    /// Whether a majority of its voters was heard of lately.
    pub(crate) fn has_quorum(&self) -> bool {
        match self.role_now() {
            Role::Leader(_) => true,
            Role::Follower { leader } => {
                leader.is_some()
                    && self.silence().is_some_and(|silence| silence < self.scale(QUORUM_SILENCE))
            }
        }
    }

    /// Since when it decides nothing; `None` where it does.
    pub(crate) fn stall(&self) -> Option<Stall> {
        let leads = matches!(self.role_now(), Role::Leader(_));
        let full = leads && self.room.as_ref().is_some_and(|room| room.is_full());
        // A leader may be away for as long as it takes to elect another.
        let alone =
            !leads && self.silence().is_none_or(|silence| silence >= self.scale(QUORUM_SILENCE));
        (full || alone).then(|| Stall { since: self.replica.state.read().head.wall })
    }
}
