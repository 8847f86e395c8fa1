//! Who a group's replicas are, and which of them leads.
//!
//! Invariant: a change goes through a learner that has caught up, so that no voter counts
//! towards a quorum before it has what the others acknowledged.

use std::{collections::BTreeSet, time::Duration};

use model::NodeId;
use openraft::{
    ChangeMembers, Instant as _, impls::BasicNode, type_config::async_runtime::watch::WatchReceiver,
};
use tokio::time::{Instant, sleep, timeout};

use super::Group;
use crate::{base::name::GroupName, bug};

/// How long a new replica may take to catch up, and a change of voters to be committed.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a transfer may take; by then the old leader or another was elected.
const TRANSFER: Duration = Duration::from_secs(5);
const LOOK: Duration = Duration::from_millis(10);
/// Between two rounds of asking others to take a lead: writes go on meanwhile.
const BETWEEN: Duration = Duration::from_millis(100);
/// One that lacks more entries than this while writes go on is not level a moment later.
const CLOSE: u64 = 64;
/// A node that answered no heartbeat for so long may be gone.
const HEARD_OF: Duration = Duration::from_millis(400);

/// Why replicas stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembersError {
    /// Ask the leader.
    #[error("{} is not led by this node", GroupName::from(.0))]
    NotLeader(u64),
    /// Consensus has refused.
    #[error("{}: {detail}", GroupName::from(.group))]
    Refused {
        /// Which group.
        group: u64,
        /// What it said.
        detail: String,
    },
    /// It may still come about.
    #[error("{}: {what} is not done within {deadline:?}", GroupName::from(.group))]
    TimedOut {
        /// Which group.
        group: u64,
        /// What was wanted.
        what: &'static str,
        /// How long was waited.
        deadline: Duration,
    },
    /// Its lead goes to another before it leaves.
    #[error(
        "node {node} leads {}: transfer the leadership before it stops being a voter",
        GroupName::from(.group)
    )]
    Leads {
        /// Which group.
        group: u64,
        /// Which node.
        node: NodeId,
    },
    /// Only a live voter that has everything can take over.
    #[error("node {node} cannot lead {} now: {detail}", GroupName::from(.group))]
    NotLevel {
        /// Which group.
        group: u64,
        /// Which node.
        node: NodeId,
        /// What it lacks.
        detail: String,
    },
}

impl Group {
    /// The group's number among all: see [`GroupName`].
    pub(crate) fn number(&self) -> u64 {
        self.replica.keys.group()
    }

    /// Hands the lead, if this node has it, to another voter that is level. Tries for as long as there is one.
    pub(crate) async fn yield_lead(&self) {
        // Without a majority there is nobody to hand it to.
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

    /// Gives a node a replica without a vote.
    pub(crate) async fn add_learner(&self, node: NodeId) -> Result<(), MembersError> {
        self.leads()?;
        let learner = self.raft.add_learner(node.0, BasicNode::default(), false);
        within(self.number(), "a new learner", learner).await
    }

    /// Ends a change of voters whose second step was lost with the leader that had begun it:
    /// openraft (0.10.0-alpha.37) leaves that to whoever asked for it.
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
        within(self.number(), "the end of a change of voters", changed).await
    }

    /// Takes a replica without a vote away.
    pub(crate) async fn drop_learner(&self, node: NodeId) -> Result<(), MembersError> {
        self.leads()?;
        let gone = ChangeMembers::RemoveNodes(BTreeSet::from([node.0]));
        let changed = self.raft.change_membership(gone, false);
        within(self.number(), "the end of a learner", changed).await
    }

    /// Who may take this lead, the first of them another for each group, so that no node gets all;
    /// none where nobody can.
    fn heirs(&self) -> Option<Vec<u64>> {
        let (node, _) = self.leads().ok()?;
        let mut heirs: Vec<u64> = self.raft.voter_ids().filter(|voter| *voter != node.0).collect();
        let first = usize::try_from(self.number()).ok()?.checked_rem(heirs.len())?;
        heirs.rotate_left(first);
        Some(heirs)
    }

    /// Makes these nodes the voters, others that have caught up first. Nodes that were voters and are not named leave
    /// the group.
    pub(crate) async fn set_voters(&self, voters: &BTreeSet<NodeId>) -> Result<(), MembersError> {
        let group = self.number();
        let (node, last) = self.leads()?;
        if !voters.contains(&node) {
            // openraft (0.10.0-alpha.37) would go on to name this node the leader for a while,
            // and debug builds panic at the next change that it is asked for.
            return Err(MembersError::Leads { group, node });
        }
        let present: BTreeSet<u64> = self.raft.voter_ids().chain(self.raft.learner_ids()).collect();
        for node in voters.iter().filter(|node| !present.contains(&node.0)) {
            let learner = self.raft.add_learner(node.0, BasicNode::default(), false);
            within(group, "a new learner", learner).await?;
        }
        let former: BTreeSet<u64> = self.raft.voter_ids().collect();
        for node in voters.iter().filter(|node| !former.contains(&node.0)) {
            self.caught_up(*node, last).await?;
        }
        let wanted: BTreeSet<u64> = voters.iter().map(|node| node.0).collect();
        let changed = self.raft.change_membership(wanted, false);
        within(group, "the change of voters", changed).await
    }

    /// Waits until a replica has all entries up to one. openraft takes a learner for level that
    /// lacks thousands: as a voter, and away, it would stop the group.
    async fn caught_up(&self, node: NodeId, upto: u64) -> Result<(), MembersError> {
        let until = Instant::now() + PATIENCE;
        loop {
            let has = self.matched(node)?;
            if has >= upto {
                return Ok(());
            }
            if Instant::now() >= until {
                let detail = format!("it has entries up to {has} of {upto}");
                return Err(MembersError::NotLevel { group: self.number(), node, detail });
            }
            sleep(self.scale(LOOK)).await;
        }
    }

    /// The voters of one or, while they change, two configurations.
    fn joint(&self) -> Vec<BTreeSet<u64>> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.membership_config.membership().get_joint_config().clone()
    }

    /// This node and its last entry, where it leads.
    fn leads(&self) -> Result<(NodeId, u64), MembersError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        if metrics.replication.is_none() {
            return Err(MembersError::NotLeader(self.number()));
        }
        Ok((NodeId(metrics.id), metrics.last_log_index.unwrap_or(0)))
    }

    /// How far another replica's log is known to be this one's.
    fn matched(&self, node: NodeId) -> Result<u64, MembersError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let replication = metrics.replication.ok_or(MembersError::NotLeader(self.number()))?;
        Ok(replication.get(&node.0).copied().flatten().map_or(0, |id| id.index))
    }

    /// Whether a node that leads may hand the lead to this one, which may be a moment behind.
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
        // openraft (0.10.0-alpha.37) never takes a failed transfer back: to a node that is gone
        // or behind the group would stand still until another election.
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
        let late = MembersError::TimedOut { group, what: "the transfer", deadline };
        timeout(deadline, gone).await.map_err(|_| late)
    }

    /// Why a node cannot take over now.
    fn unfit(
        &self,
        to: NodeId,
        (leader, last): (NodeId, u64),
    ) -> Result<Option<String>, MembersError> {
        if to == leader {
            return Ok(Some("it leads already".to_owned()));
        }
        if !self.raft.voter_ids().any(|voter| voter == to.0) {
            return Ok(Some("it is no voter".to_owned()));
        }
        let has = self.matched(to)?;
        if has < last {
            return Ok(Some(format!("it has entries up to {has} of {last}")));
        }
        let metrics = self.raft.metrics().borrow_watched().clone();
        let heard = metrics.heartbeat.and_then(|all| all.get(&to.0).copied().flatten());
        let limit = self.scale(HEARD_OF);
        let lives = heard.is_some_and(|at| at.elapsed() < limit);
        Ok((!lives).then(|| format!("it was not heard of for {limit:?}")))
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
