//! The staleness of a replica, and detection of groups that make no progress.

use std::time::Duration;

use model::WallTime;

use super::{Group, Role};

/// Time without a quorum after which a group counts as stalled. Long enough for an election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// A shard that cannot commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stall {
    /// The time of its last applied entry.
    pub(crate) since: WallTime,
}

impl Group {
    /// Returns true if this node has a replica of the group.
    pub(crate) fn has_replica(&self) -> bool {
        let id = *self.raft.node_id();
        self.raft.voter_ids().chain(self.raft.learner_ids()).any(|member| member == id)
    }

    pub(crate) fn holds_resources(&self) -> bool {
        !self.replica.state.read().resources.is_empty()
    }

    /// Returns the time since this replica, or the leader that it follows, last heard from a quorum.
    pub(crate) fn since_quorum(&self) -> Option<Duration> {
        if self.role_now().is_leader() {
            let acked = self.renewals.quorum_age(&self.raft);
            // A sole voter needs no responses and gets none.
            let alone = self.raft.voter_ids().count() < 2;
            let silence = acked.filter(|_| !alone).unwrap_or_default();
            // Recorded for the time after this node loses leadership.
            self.contact.lock().on_quorum_response(silence);
            return Some(silence);
        }
        self.contact.lock().since_contact()
    }

    /// Returns the time since this replica was last known to be caught up.
    pub(crate) fn age(&self) -> Option<Duration> {
        if self.role_now().is_leader() { self.since_quorum() } else { self.contact.lock().age() }
    }

    /// Returns true if there was recent contact with a quorum.
    pub(crate) fn has_quorum(&self) -> bool {
        match self.role_now() {
            Role::Leader(_) => true,
            Role::Follower { leader } => {
                leader.is_some()
                    && self
                        .since_quorum()
                        .is_some_and(|silence| silence < self.scale(QUORUM_TIMEOUT))
            }
        }
    }

    /// Returns the group's stall, or `None` if it is making progress.
    pub(crate) fn stall(&self) -> Option<Stall> {
        let leads = matches!(self.role_now(), Role::Leader(_));
        let full = leads && self.disk_space.as_ref().is_some_and(|space| space.is_full());
        // Tolerate a missing leader for the duration of an election.
        let alone = !leads
            && self.since_quorum().is_none_or(|silence| silence >= self.scale(QUORUM_TIMEOUT));
        (full || alone).then(|| Stall { since: self.replica.state.read().head.wall })
    }
}
