//! Plans the placement of replicas and leaders.
//!
//! The difference between the desired and the actual state is a printable plan. The leader of `meta` executes it and
//! then plans again. There is no clock, no randomness and no hash order, so the same view gives the same plan.
//!
//! Invariants:
//! - a plan has at most one step per group;
//! - no step destroys a live quorum: voters change only if a majority of the old set is alive, a majority of the new
//!   set is alive and caught up, and the leader stays;
//! - a node that is down for less than [`Policy::replace_after`] loses no replica;
//! - the number of voters is even only after a removal, or while a sole voter hands over.

mod cluster;
mod leaders;
mod print;
mod schedule;
mod size;
mod spread;
mod step;
mod swaps;
mod target;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::fitness::Fitness;
use cluster::Cluster;

/// The group that every node holds a replica of.
const META: u64 = 0;

/// The observed state of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The nodes that have joined.
    pub nodes: BTreeMap<NodeId, Node>,
    /// The groups by number; 0 is `meta`.
    pub groups: BTreeMap<u64, Group>,
}

/// A node that has joined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// Its name; may be empty.
    pub name: String,
    /// Its region; may be empty.
    pub region: String,
    /// Its failure domain within the region; may be empty.
    pub zone: String,
    /// Its membership state.
    pub standing: Standing,
    /// How long it has been unreachable, or `None` if it is alive.
    pub down_for: Option<Duration>,
}

/// A node's membership state, as set by the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// The node holds replicas and leads groups.
    Active,
    /// The node must not lead, and gives up each vote once another node can take it.
    Draining,
    /// The node must not vote, even if no other node can take its place.
    Removed,
}

/// The replicas of a group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Group {
    /// The voters. During a membership change, the new set.
    pub voters: BTreeSet<NodeId>,
    /// The learners, each with true if it is caught up.
    pub learners: BTreeMap<NodeId, bool>,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// True during a membership change.
    pub changing: bool,
    /// The voters that are not caught up.
    pub lagging: BTreeSet<NodeId>,
}

/// How replicas are placed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    /// The number of voters per shard. An even number is rounded down to an odd one.
    pub replicas: usize,
    /// The number of voters of `meta`, if there are enough nodes.
    pub meta_replicas: usize,
    /// Downtime after which a node's replicas move to other nodes.
    pub replace_after: Duration,
    /// The region for leaders, if a group has voters there.
    pub preferred_region: Option<String>,
    /// True if every node holds a replica (voter or learner) of every group, not only of `meta`.
    pub everywhere: bool,
    /// Maximum number of groups that move concurrently, and of leadership transfers per plan. With 0 nothing moves.
    pub max_concurrent_moves: usize,
    /// True if the cluster is short of CPU. Leaders are then not rebalanced while a node is briefly down.
    pub overloaded: bool,
    /// The fitness of the nodes to lead. A node that is not listed is fit.
    pub fitness: BTreeMap<NodeId, Fitness>,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            replicas: 3,
            meta_replicas: 5,
            replace_after: Duration::from_secs(600),
            preferred_region: None,
            everywhere: false,
            max_concurrent_moves: 2,
            overloaded: false,
            fitness: BTreeMap::new(),
        }
    }
}

/// The next steps, ordered by group. Displayed as one line per group, or "nothing to move".
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// At most one step per group.
    pub steps: Vec<Step>,
    /// Desired changes that are not possible now, for groups without a step.
    pub blocked: Vec<Blocked>,
    /// The number of groups whose step is deferred by the concurrency limit.
    pub waiting: usize,
}

impl Plan {
    /// Returns true if the actual state matches the desired state.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.blocked.is_empty() && self.waiting == 0
    }
}

/// One action for a group, executed by its leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The group.
    pub group: u64,
    /// The action.
    pub action: Action,
    /// The explanation for operators.
    pub reason: String,
}

/// A change of a group's replicas or leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Adds a learner.
    AddLearner {
        /// The node.
        node: NodeId,
    },
    /// Sets the voters. New voters must be caught-up learners.
    SetVoters {
        /// The complete new set.
        voters: BTreeSet<NodeId>,
    },
    /// Transfers leadership.
    Transfer {
        /// A live, caught-up voter.
        to: NodeId,
    },
    /// Removes a learner.
    DropLearner {
        /// The node.
        node: NodeId,
    },
}

/// A desired change that is not possible now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocked {
    /// The group.
    pub group: u64,
    /// The explanation for operators.
    pub reason: String,
    /// True if it only waits for a new replica to catch up.
    pub is_catching_up: bool,
}

/// Computes the next steps from the actual towards the desired state.
#[must_use]
pub fn plan(view: &View, policy: &Policy) -> Plan {
    schedule::plan(&Cluster::new(view, policy))
}
