//! Queries about the nodes in a view.

use std::{collections::BTreeSet, time::Duration};

use model::NodeId;

use super::{Group, META, Node, Policy, Standing, View};
use crate::cluster::fitness::{Fitness, Handicap};

/// A node's fitness to lead one group. The lowest rank is the fittest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank<'a> {
    /// The worst first, so that it decides the order.
    pub(super) handicaps: &'a [Handicap],
    has_trouble: bool,
    /// True if the group is `meta`, and must not move to the node yet.
    pub(super) declines: bool,
}

/// A view combined with a policy.
pub(super) struct Cluster<'a> {
    pub(super) view: &'a View,
    pub(super) policy: &'a Policy,
    /// The nodes that can take new replicas.
    pub(super) candidates: Vec<NodeId>,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(view: &'a View, policy: &'a Policy) -> Self {
        let mut cluster = Self { view, policy, candidates: Vec::new() };
        cluster.candidates =
            view.nodes.keys().copied().filter(|id| cluster.can_take(*id)).collect();
        cluster
    }

    pub(super) fn node(&self, id: NodeId) -> Option<&'a Node> {
        self.view.nodes.get(&id)
    }

    /// Returns true if the node is currently reachable.
    pub(super) fn is_alive(&self, id: NodeId) -> bool {
        self.node(id).is_some_and(|node| node.down_for.is_none())
    }

    pub(super) fn removed(&self, id: NodeId) -> bool {
        self.node(id).is_some_and(|node| node.standing == Standing::Removed)
    }

    /// Returns true if the node may retain its replicas.
    pub(super) fn may_hold(&self, id: NodeId) -> bool {
        self.node(id).is_some_and(|node| {
            let lost = node.down_for.is_some_and(|away| away >= self.policy.replace_after);
            node.standing == Standing::Active && !lost
        })
    }

    /// Returns true if the node can accept a new replica or leadership now.
    pub(super) fn can_take(&self, id: NodeId) -> bool {
        self.may_hold(id) && self.is_alive(id)
    }

    pub(super) fn alive_count(&self, set: &BTreeSet<NodeId>) -> usize {
        set.iter().filter(|id| self.is_alive(**id)).count()
    }

    pub(super) fn has_quorum(&self, group: &Group) -> bool {
        2 * self.alive_count(&group.voters) > group.voters.len()
    }

    /// Returns the leader, if it is a live voter and the group has a quorum.
    pub(super) fn leader(&self, group: &Group) -> Option<NodeId> {
        let acts = |id: &NodeId| group.voters.contains(id) && self.is_alive(*id);
        group.leader.filter(acts).filter(|_| self.has_quorum(group))
    }

    /// Returns the voters that can take over and retain leadership.
    pub(super) fn successors(&self, group: &Group) -> impl Iterator<Item = NodeId> {
        let voters = group.voters.iter().copied();
        voters.filter(|id| self.can_take(*id) && !group.lagging.contains(id))
    }

    /// Returns a node's fitness to lead a group.
    pub(super) fn rank(&self, id: NodeId, group: u64) -> Rank<'a> {
        let rank = |fitness: &'a Fitness| Rank {
            handicaps: &fitness.handicaps,
            has_trouble: fitness.trouble.is_some(),
            declines: group == META && fitness.declines_meta,
        };
        self.policy.fitness.get(&id).map(rank).unwrap_or_default()
    }

    /// Returns the node's short name, for lists.
    pub(super) fn name(&self, id: NodeId) -> String {
        match self.node(id) {
            Some(node) if !node.name.is_empty() => node.name.clone(),
            _ => format!("node {id}"),
        }
    }

    /// Returns the node's id and name, for sentences.
    pub(super) fn label(&self, id: NodeId) -> String {
        match self.node(id) {
            Some(node) if !node.name.is_empty() => format!("node {id} ({})", node.name),
            _ => format!("node {id}"),
        }
    }

    /// Returns the reason why a node must give up its votes, if any.
    pub(super) fn leaving(&self, id: NodeId) -> Option<String> {
        let label = self.label(id);
        match self.node(id) {
            None => Some(format!("{label} is not known")),
            Some(_) if self.may_hold(id) => None,
            Some(Node { standing: Standing::Removed, .. }) => Some(format!("{label} was removed")),
            Some(Node { standing: Standing::Draining, .. }) => Some(format!("{label} is draining")),
            Some(Node { down_for, .. }) => Some(format!(
                "{label} has been down for {}",
                format_rounded(down_for.unwrap_or_default())
            )),
        }
    }
}

/// Formats a duration roughly: minutes from 1 min, hours from 2 h, days from 2 days.
fn format_rounded(time: Duration) -> String {
    const MINUTE: u64 = 60;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;
    match time.as_secs() {
        secs if secs < MINUTE => format!("{secs} s"),
        secs if secs < 2 * HOUR => format!("{} min", secs / MINUTE),
        secs if secs < 2 * DAY => format!("{} h", secs / HOUR),
        secs => format!("{} days", secs / DAY),
    }
}
