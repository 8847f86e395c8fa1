//! Membership changes and leadership transfers of a group.
//!
//! Invariant: a new voter is first a learner until it has caught up, so it never counts towards a quorum without the
//! acknowledged entries.

use std::{collections::BTreeSet, time::Duration};

use model::NodeId;
use openraft::{ChangeMembers, impls::BasicNode, type_config::async_runtime::watch::WatchReceiver};
use tokio::time::{Instant, sleep, timeout};

use super::Group;
use crate::{base::name::GroupName, bug};

/// Timeout for a new replica to catch up, and for a membership change to commit.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of a leadership transfer. By then an election has produced a leader.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Delay between rounds of transfer attempts. Writes continue meanwhile.
const TRANSFER_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum lag of a transfer target. A voter that is further behind would not catch up in time.
const MAX_TRANSFER_LAG: u64 = 64;
/// A node without a heartbeat response for this long may be down.
const MAX_HEARTBEAT_AGE: Duration = Duration::from_millis(400);

/// Failure of a membership change or leadership transfer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// This node is not the group's leader.
    #[error("{} is not led by this node", GroupName::from(.0))]
    NotLeader(u64),
    /// Consensus rejected the change.
    #[error("{}: {detail}", GroupName::from(.group))]
    Rejected {
        /// The group.
        group: u64,
        /// The error from openraft.
        detail: String,
    },
    /// The operation timed out, and may still complete.
    #[error("{}: {operation} did not complete within {deadline:?}", GroupName::from(.group))]
    TimedOut {
        /// The group.
        group: u64,
        /// The operation.
        operation: &'static str,
        /// The timeout.
        deadline: Duration,
    },
    /// The leader must transfer its leadership before it leaves.
    #[error(
        "node {node} leads {}: transfer the leadership before it stops being a voter",
        GroupName::from(.group)
    )]
    IsLeader {
        /// The group.
        group: u64,
        /// The leader.
        node: NodeId,
    },
    /// The target is not a live, caught-up voter.
    #[error("node {node} cannot lead {} now: {detail}", GroupName::from(.group))]
    NotCaughtUp {
        /// The group.
        group: u64,
        /// The target node.
        node: NodeId,
        /// The reason.
        detail: String,
    },
}

impl Group {
    /// Returns the group's number; see [`GroupName`].
    pub(crate) fn number(&self) -> u64 {
        self.replica.keys.group()
    }

    /// Transfers leadership, if this node has it, to a caught-up voter. Retries as long as there is another voter.
    pub(crate) async fn yield_leadership(&self) {
        // The role ends when the quorum is lost, which also ends this loop.
        while self.role_now().is_leader()
            && let Some(successors) = self.successors()
        {
            for to in successors {
                if self.transfer_gracefully(NodeId(to)).await.is_ok() {
                    return;
                }
            }
            sleep(self.scale(TRANSFER_RETRY_DELAY)).await;
        }
    }

    /// Adds a learner.
    pub(crate) async fn add_learner(&self, node: NodeId) -> Result<(), MembershipError> {
        self.require_leader()?;
        let learner = self.raft.add_learner(node.0, BasicNode::default(), false);
        with_timeout(self.number(), "adding a learner", learner).await
    }

    /// Completes a membership change whose leader failed before the second phase. openraft (0.10.2) leaves
    /// that to the application.
    pub(crate) async fn finish_change(&self) -> Result<(), MembershipError> {
        let (node, _) = self.require_leader()?;
        let joint = self.joint();
        let (Some(last), true) = (joint.last(), joint.len() > 1) else { return Ok(()) };
        if !last.contains(&node.0) {
            for to in last {
                if self.transfer_gracefully(NodeId(*to)).await.is_ok() {
                    return Ok(());
                }
            }
            return Err(MembershipError::IsLeader { group: self.number(), node });
        }
        let no_change = ChangeMembers::AddVoterIds(BTreeSet::new());
        let changed = self.raft.change_membership(no_change, false);
        with_timeout(self.number(), "finishing the membership change", changed).await
    }

    /// Removes a learner.
    pub(crate) async fn drop_learner(&self, node: NodeId) -> Result<(), MembershipError> {
        self.require_leader()?;
        let gone = ChangeMembers::RemoveNodes(BTreeSet::from([node.0]));
        let changed = self.raft.change_membership(gone, false);
        with_timeout(self.number(), "removing a learner", changed).await
    }

    /// Returns the other voters, rotated per group so that no node gets all leaderships. `None` if there are none.
    fn successors(&self) -> Option<Vec<u64>> {
        let (node, _) = self.require_leader().ok()?;
        let mut successors: Vec<u64> =
            self.raft.voter_ids().filter(|voter| *voter != node.0).collect();
        let first = usize::try_from(self.number()).ok()?.checked_rem(successors.len())?;
        successors.rotate_left(first);
        Some(successors)
    }

    /// Sets the voters, after waiting for new ones to catch up. Previous voters that are not listed leave the group.
    pub(crate) async fn set_voters(
        &self,
        voters: &BTreeSet<NodeId>,
    ) -> Result<(), MembershipError> {
        let group = self.number();
        let (node, last) = self.require_leader()?;
        if !voters.contains(&node) {
            // openraft (0.10.2) would report this node as the leader for a while, and debug builds panic on
            // the next change.
            return Err(MembershipError::IsLeader { group, node });
        }
        let present: BTreeSet<u64> = self.raft.voter_ids().chain(self.raft.learner_ids()).collect();
        for node in voters.iter().filter(|node| !present.contains(&node.0)) {
            let learner = self.raft.add_learner(node.0, BasicNode::default(), false);
            with_timeout(group, "adding a learner", learner).await?;
        }
        let previous: BTreeSet<u64> = self.raft.voter_ids().collect();
        for node in voters.iter().filter(|node| !previous.contains(&node.0)) {
            self.wait_caught_up(*node, last).await?;
        }
        let wanted: BTreeSet<u64> = voters.iter().map(|node| node.0).collect();
        let changed = self.raft.change_membership(wanted, false);
        with_timeout(group, "the membership change", changed).await
    }

    /// Waits until a replica has all entries up to `upto`. openraft considers a learner caught up that is thousands of
    /// entries behind; as a voter it could then block the group.
    async fn wait_caught_up(&self, node: NodeId, upto: u64) -> Result<(), MembershipError> {
        let until = Instant::now() + MEMBERSHIP_TIMEOUT;
        loop {
            let has = self.matched(node)?;
            if has >= upto {
                return Ok(());
            }
            if Instant::now() >= until {
                let detail = format!("it has replicated {has} of {upto} entries");
                return Err(MembershipError::NotCaughtUp { group: self.number(), node, detail });
            }
            sleep(self.scale(POLL_INTERVAL)).await;
        }
    }

    /// Returns the voter sets: one, or two during joint consensus.
    fn joint(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.membership_config.membership().get_joint_config().clone()
    }

    /// Returns this node's id and last log index, if it is the leader.
    fn require_leader(&self) -> Result<(NodeId, u64), MembershipError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        if metrics.replication.is_none() {
            return Err(MembershipError::NotLeader(self.number()));
        }
        Ok((NodeId(metrics.id), metrics.last_log_index.unwrap_or(0)))
    }

    /// Returns another replica's match index.
    fn matched(&self, node: NodeId) -> Result<u64, MembershipError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let replication = metrics.replication.ok_or(MembershipError::NotLeader(self.number()))?;
        Ok(replication.get(&node.0).copied().flatten().map_or(0, |id| id.index))
    }

    /// Checks that leadership can be transferred to a node, allowing for a small lag.
    pub(crate) fn check_transfer_target(&self, to: NodeId) -> Result<(), MembershipError> {
        let (node, last) = self.require_leader()?;
        match self.transfer_obstacle(to, (node, last.saturating_sub(MAX_TRANSFER_LAG)))? {
            Some(detail) if !bug!("bug-transfer-behind") => {
                Err(MembershipError::NotCaughtUp { group: self.number(), node: to, detail })
            }
            _ => Ok(()),
        }
    }

    pub(crate) async fn transfer(&self, to: NodeId) -> Result<(), MembershipError> {
        let group = self.number();
        let (node, last) = self.require_leader()?;
        // openraft (0.10.2) ends a failed transfer only after its own, long election timeout. With a dead or lagging
        // target, the group would be unavailable until the next election.
        if let Some(detail) = self.transfer_obstacle(to, (node, last))?
            && !bug!("bug-transfer-behind")
        {
            return Err(MembershipError::NotCaughtUp { group, node: to, detail });
        }
        let rejected = |e: openraft::errors::Fatal<_>| MembershipError::Rejected {
            group,
            detail: e.to_string(),
        };
        self.renewals.on_transfer(&self.raft);
        self.raft.trigger().transfer_leader(to.0).await.map_err(rejected)?;
        let gone = async {
            while self.raft.metrics().borrow_watched().current_leader == Some(node.0) {
                sleep(self.scale(POLL_INTERVAL)).await;
            }
        };
        let deadline = self.scale(TRANSFER_TIMEOUT);
        let late =
            MembershipError::TimedOut { group, operation: "the leadership transfer", deadline };
        timeout(deadline, gone).await.map_err(|_| late)
    }

    /// Returns the reason why a node cannot take over now.
    fn transfer_obstacle(
        &self,
        to: NodeId,
        (leader, last): (NodeId, u64),
    ) -> Result<Option<String>, MembershipError> {
        if to == leader {
            return Ok(Some("it is already the leader".to_owned()));
        }
        if !self.raft.voter_ids().any(|voter| voter == to.0) {
            return Ok(Some("it is not a voter".to_owned()));
        }
        let has = self.matched(to)?;
        if has < last {
            return Ok(Some(format!("it has replicated {has} of {last} entries")));
        }
        let limit = self.scale(MAX_HEARTBEAT_AGE);
        let lives = self.renewals.has_response(&self.raft, to.0, limit);
        Ok((!lives).then(|| format!("it has not responded to a heartbeat for {limit:?}")))
    }
}

async fn with_timeout<T, E: std::fmt::Display>(
    group: u64,
    what: &'static str,
    work: impl Future<Output = Result<T, E>>,
) -> Result<(), MembershipError> {
    match timeout(MEMBERSHIP_TIMEOUT, work).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(MembershipError::Rejected { group, detail: error.to_string() }),
        Err(_) => {
            Err(MembershipError::TimedOut { group, operation: what, deadline: MEMBERSHIP_TIMEOUT })
        }
    }
}
