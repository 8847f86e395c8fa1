//! A replica's status report.

use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};

use super::{Group, Role};

/// A replica's view of its group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupReport {
    /// Its current term.
    pub term: u64,
    /// True if it is the leader and has opened its term.
    pub leads: bool,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// The voters.
    pub voters: BTreeSet<NodeId>,
    /// The old voters, which also vote until a membership change completes.
    pub former: BTreeSet<NodeId>,
    /// The learners.
    pub learners: BTreeSet<NodeId>,
    /// True during a membership change.
    pub changing: bool,
    /// Its last log index.
    pub last: u64,
    /// The last log index that it has applied.
    pub applied: u64,
    /// The match index of each replica, if this one is the leader.
    pub matched: BTreeMap<NodeId, u64>,
}

impl Group {
    pub(crate) fn report(&self) -> GroupReport {
        self.since_quorum();
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        // During joint consensus, `voters` is the new set.
        let (voters, previous) = match &membership.get_joint_config()[..] {
            [] => Default::default(),
            [voters] => (voters.clone(), BTreeSet::new()),
            [previous, .., voters] => (voters.clone(), previous.clone()),
        };
        let [voters, previous] =
            [voters, previous].map(|set| set.into_iter().map(NodeId).collect());
        let matched = metrics.replication.iter().flatten();
        let role = self.role_now();
        GroupReport {
            term: metrics.current_term,
            leads: role.is_leader(),
            leader: match role {
                Role::Leader(_) => Some(NodeId(metrics.id)),
                Role::Follower { leader } => leader,
            },
            learners: membership.non_write_voter_ids().map(NodeId).collect(),
            changing: membership.get_joint_config().len() > 1,
            voters,
            former: previous,
            last: metrics.last_log_index.unwrap_or(0),
            applied: metrics.last_applied.map_or(0, |id| id.index),
            matched: matched
                .map(|(node, id)| (NodeId(*node), id.as_ref().map_or(0, |id| id.index)))
                .collect(),
        }
    }
}
