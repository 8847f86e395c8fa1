//! Membership changes and leadership transfers of a group.
//!
//! Invariant: a new voter is first a learner until it has caught up, so it never counts towards a quorum without the
//! acknowledged entries.

use std::{collections::BTreeSet, time::Duration};

use model::NodeId;
use openraft::{
    ChangeMembers, Instant as _, impls::BasicNode, type_config::async_runtime::watch::WatchReceiver,
};
use tokio::time::{Instant, sleep, timeout};

use super::Group;
use crate::{base::name::GroupName, bug};

/// Timeout for a new replica to catch up, and for a membership change to commit.
const PATIENCE: Duration = Duration::from_secs(60);
/// Timeout of a leadership transfer. By then an election has produced a leader.
const TRANSFER: Duration = Duration::from_secs(5);
const LOOK: Duration = Duration::from_millis(10);
/// Delay between rounds of transfer attempts. Writes continue meanwhile.
const BETWEEN: Duration = Duration::from_millis(100);
/// Maximum lag of a transfer target. A voter that is further behind would not catch up in time.
const CLOSE: u64 = 64;
/// A node without a heartbeat response for this long may be down.
const HEARD_OF: Duration = Duration::from_millis(400);

/// Failure of a membership change or leadership transfer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembersError {
    /// This node is not the group's leader.
    #[error("{} is not led by this node", GroupName::from(.0))]
    NotLeader(u64),
    /// Consensus rejected the change.
    #[error("{}: {detail}", GroupName::from(.group))]
    Refused {
        /// The group.
        group: u64,
        /// The error from openraft.
        detail: String,
    },
    /// The operation timed out, and may still complete.
    #[error("{}: {what} did not complete within {deadline:?}", GroupName::from(.group))]
    TimedOut {
        /// The group.
        group: u64,
        /// The operation.
        what: &'static str,
        /// The timeout.
        deadline: Duration,
    },
    /// The leader must transfer its leadership before it leaves.
    #[error(
        "node {node} leads {}: transfer the leadership before it stops being a voter",
        GroupName::from(.group)
    )]
    Leads {
        /// The group.
        group: u64,
        /// The leader.
        node: NodeId,
    },
    /// The target is not a live, caught-up voter.
    #[error("node {node} cannot lead {} now: {detail}", GroupName::from(.group))]
    NotLevel {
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
    pub(crate) async fn yield_lead(&self) {
        // The role ends when the quorum is lost, which also ends this loop.
        while self.role_now().is_leader()
            && let Some(heirs) = self.heirs()
        {
            for to in heirs {
                if self.hand_to(NodeId(to)).await.is_ok() {
                    return;
                }
            }
            sleep(self.scale(BETWEEN)).await;
        }
    }

    /// Adds a learner.
    pub(crate) async fn add_learner(&self, node: NodeId) -> Result<(), MembersError> {
        self.leads()?;
        let learner = self.raft.add_learner(node.0, BasicNode::default(), false);
        within(self.number(), "adding a learner", learner).await
    }

    /// Completes a membership change whose leader failed before the second phase. openraft (0.10.0-alpha.37) leaves
    /// that to the application.
    pub(crate) async fn finish_change(&self) -> Result<(), MembersError> {
        let (node, _) = self.leads()?;
        let joint = self.joint();
        let (Some(last), true) = (joint.last(), joint.len() > 1) else { return Ok(()) };
        if !last.contains(&node.0) {
            for to in last {
                if self.hand_to(NodeId(*to)).await.is_ok() {
                    return Ok(());
                }
            }
            return Err(MembersError::Leads { group: self.number(), node });
        }
        let nobody = ChangeMembers::AddVoterIds(BTreeSet::new());
        let changed = self.raft.change_membership(nobody, false);
        within(self.number(), "finishing the membership change", changed).await
    }

    /// Removes a learner.
    pub(crate) async fn drop_learner(&self, node: NodeId) -> Result<(), MembersError> {
        self.leads()?;
        let gone = ChangeMembers::RemoveNodes(BTreeSet::from([node.0]));
        let changed = self.raft.change_membership(gone, false);
        within(self.number(), "removing a learner", changed).await
    }

    /// Returns the other voters, rotated per group so that no node gets all leaderships. `None` if there are none.
    fn heirs(&self) -> Option<Vec<u64>> {
        let (node, _) = self.leads().ok()?;
        let mut heirs: Vec<u64> = self.raft.voter_ids().filter(|voter| *voter != node.0).collect();
        let first = usize::try_from(self.number()).ok()?.checked_rem(heirs.len())?;
        heirs.rotate_left(first);
        Some(heirs)
    }

    /// Sets the voters, after waiting for new ones to catch up. Previous voters that are not listed leave the group.
    pub(crate) async fn set_voters(&self, voters: &BTreeSet<NodeId>) -> Result<(), MembersError> {
        let group = self.number();
        let (node, last) = self.leads()?;
        if !voters.contains(&node) {
            // openraft (0.10.0-alpha.37) would report this node as the leader for a while, and debug builds panic on
            // the next change.
            return Err(MembersError::Leads { group, node });
        }
        let present: BTreeSet<u64> = self.raft.voter_ids().chain(self.raft.learner_ids()).collect();
        for node in voters.iter().filter(|node| !present.contains(&node.0)) {
            let learner = self.raft.add_learner(node.0, BasicNode::default(), false);
            within(group, "adding a learner", learner).await?;
        }
        let former: BTreeSet<u64> = self.raft.voter_ids().collect();
        for node in voters.iter().filter(|node| !former.contains(&node.0)) {
            self.caught_up(*node, last).await?;
        }
        let wanted: BTreeSet<u64> = voters.iter().map(|node| node.0).collect();
        let changed = self.raft.change_membership(wanted, false);
        within(group, "the membership change", changed).await
    }

    /// Waits until a replica has all entries up to `upto`. openraft considers a learner caught up that is thousands of
    /// entries behind; as a voter it could then block the group.
    async fn caught_up(&self, node: NodeId, upto: u64) -> Result<(), MembersError> {
        let until = Instant::now() + PATIENCE;
        loop {
            let has = self.matched(node)?;
            if has >= upto {
                return Ok(());
            }
            if Instant::now() >= until {
                let detail = format!("it has replicated {has} of {upto} entries");
                return Err(MembersError::NotLevel { group: self.number(), node, detail });
            }
            sleep(self.scale(LOOK)).await;
        }
    }

    /// Returns the voter sets: one, or two during joint consensus.
    fn joint(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.membership_config.membership().get_joint_config().clone()
    }

    /// Returns this node's id and last log index, if it is the leader.
    fn leads(&self) -> Result<(NodeId, u64), MembersError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        if metrics.replication.is_none() {
            return Err(MembersError::NotLeader(self.number()));
        }
        Ok((NodeId(metrics.id), metrics.last_log_index.unwrap_or(0)))
    }

    /// Returns another replica's match index.
    fn matched(&self, node: NodeId) -> Result<u64, MembersError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let replication = metrics.replication.ok_or(MembersError::NotLeader(self.number()))?;
        Ok(replication.get(&node.0).copied().flatten().map_or(0, |id| id.index))
    }

    /// Checks that leadership can be transferred to a node, allowing for a small lag.
    pub(crate) fn fit(&self, to: NodeId) -> Result<(), MembersError> {
        let (node, last) = self.leads()?;
        match self.unfit(to, (node, last.saturating_sub(CLOSE)))? {
            Some(detail) if !bug!("bug-transfer-behind") => {
                Err(MembersError::NotLevel { group: self.number(), node: to, detail })
            }
            _ => Ok(()),
        }
    }

    pub(crate) async fn transfer(&self, to: NodeId) -> Result<(), MembersError> {
        let group = self.number();
        let (node, last) = self.leads()?;
        // openraft (0.10.0-alpha.37) never cancels a failed transfer. With a dead or lagging target, the group would be
        // unavailable until the next election.
        if let Some(detail) = self.unfit(to, (node, last))?
            && !bug!("bug-transfer-behind")
        {
            return Err(MembersError::NotLevel { group, node: to, detail });
        }
        let refused =
            |e: openraft::errors::Fatal<_>| MembersError::Refused { group, detail: e.to_string() };
        self.raft.trigger().transfer_leader(to.0).await.map_err(refused)?;
        let gone = async {
            while self.raft.metrics().borrow_watched().current_leader == Some(node.0) {
                sleep(self.scale(LOOK)).await;
            }
        };
        let deadline = self.scale(TRANSFER);
        let late = MembersError::TimedOut { group, what: "the leadership transfer", deadline };
        timeout(deadline, gone).await.map_err(|_| late)
    }

    /// Returns the reason why a node cannot take over now.
    fn unfit(
        &self,
        to: NodeId,
        (leader, last): (NodeId, u64),
    ) -> Result<Option<String>, MembersError> {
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
        let metrics = self.raft.metrics().borrow_watched().clone();
        let heard = metrics.heartbeat.and_then(|all| all.get(&to.0).copied().flatten());
        let limit = self.scale(HEARD_OF);
        let lives = heard.is_some_and(|at| at.elapsed() < limit);
        Ok((!lives).then(|| format!("it has not responded to a heartbeat for {limit:?}")))
    }
}

async fn within<T, E: std::fmt::Display>(
    group: u64,
    what: &'static str,
    work: impl Future<Output = Result<T, E>>,
) -> Result<(), MembersError> {
    match timeout(PATIENCE, work).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(MembersError::Refused { group, detail: error.to_string() }),
        Err(_) => Err(MembersError::TimedOut { group, what, deadline: PATIENCE }),
    }
}
