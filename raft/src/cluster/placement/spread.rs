//! Ranks nodes for holding a replica: spread over regions first, then zones, then nodes.

use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;

use super::{Group, META, cluster::Cluster};

/// Counts the other members of a set that share a node's region, and those that also share its zone.
///
/// If no single swap lowers this, the set has the fewest possible pairs per region, and then per zone: the sum of the
/// pairs is M-convex, so a local optimum is a global one (Murota, Discrete Convex Analysis, 2003, chapter 6).
pub(super) fn crowding<'a>(
    cluster: &Cluster<'_>,
    id: NodeId,
    set: impl IntoIterator<Item = &'a NodeId>,
) -> (usize, usize) {
    let Some(node) = cluster.node(id) else { return (0, 0) };
    let others = set.into_iter().filter(|other| **other != id);
    let near = others.filter_map(|other| cluster.node(*other));
    near.filter(|other| other.region == node.region).fold((0, 0), |(region, zone), other| {
        (region + 1, zone + usize::from(other.zone == node.zone))
    })
}

/// Returns the best node to add to a set. Ties in spread prefer a caught-up replica (if all nodes replicate
/// everything), then an existing learner, then the node with the fewest replicas.
pub(super) fn best(
    cluster: &Cluster<'_>,
    group: &Group,
    load: &Load,
    set: &BTreeSet<NodeId>,
) -> Option<NodeId> {
    let candidates = cluster.candidates.iter().copied().filter(|id| !set.contains(id));
    let late = |id: &NodeId| cluster.policy.everywhere && group.learners.get(id) != Some(&true);
    candidates.min_by_key(|id| {
        let begun = group.learners.contains_key(id);
        (crowding(cluster, *id, set), late(id), !begun, load.of(*id), *id)
    })
}

/// Returns the best node to remove from a set. Ties spare the leader.
pub(super) fn worst(
    cluster: &Cluster<'_>,
    group: &Group,
    load: &Load,
    set: &BTreeSet<NodeId>,
) -> Option<NodeId> {
    let leads = |id| group.leader == Some(id);
    set.iter()
        .copied()
        .max_by_key(|id| (crowding(cluster, *id, set), !leads(*id), load.of(*id), *id))
}

/// Returns the replicas of a group that count towards the load.
pub(super) fn counted<'a>(
    cluster: &Cluster<'_>,
    voters: &'a BTreeSet<NodeId>,
    learners: impl Iterator<Item = &'a NodeId>,
) -> impl Iterator<Item = &'a NodeId> {
    let few = !cluster.policy.everywhere;
    voters.iter().chain(learners.filter(move |_| few))
}

/// The number of replicas per node. Replicas that every node has are not counted: those of `meta`, and learners if all
/// nodes serve all shards.
pub(super) struct Load(BTreeMap<NodeId, usize>);

impl Load {
    /// Computes the current load.
    pub(super) fn now(cluster: &Cluster<'_>) -> Self {
        let mut load = Self(BTreeMap::new());
        for (number, group) in &cluster.view.groups {
            load.add(*number, counted(cluster, &group.voters, group.learners.keys()));
        }
        load
    }

    pub(super) fn of(&self, id: NodeId) -> usize {
        self.0.get(&id).copied().unwrap_or(0)
    }

    pub(super) fn add<'a>(&mut self, group: u64, nodes: impl IntoIterator<Item = &'a NodeId>) {
        for id in nodes.into_iter().filter(|_| group != META) {
            *self.0.entry(*id).or_default() += 1;
        }
    }

    pub(super) fn take<'a>(&mut self, group: u64, nodes: impl IntoIterator<Item = &'a NodeId>) {
        for id in nodes.into_iter().filter(|_| group != META) {
            let held = self.0.entry(*id).or_default();
            *held = held.saturating_sub(1);
        }
    }
}
