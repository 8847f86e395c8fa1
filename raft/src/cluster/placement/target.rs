//! Computes each group's target replicas from the nodes' availability.

use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;

use super::{
    Group, META, Standing,
    cluster::Cluster,
    size,
    spread::{Load, best, counted, worst},
};

/// A group's target membership.
pub(super) struct Target {
    pub(super) voters: BTreeSet<NodeId>,
    /// Learners that are not meant to become voters.
    pub(super) learners: BTreeSet<NodeId>,
    /// The reason why the voters must change.
    pub(super) reason: String,
    /// True if a lost or leaving voter must be replaced.
    pub(super) urgent: bool,
    /// True if voters move only to balance replica counts.
    pub(super) is_rebalance: bool,
    /// The reason why a voter that should leave has to stay.
    pub(super) blocked_by: Option<String>,
}

/// Returns the targets of all groups and the resulting load. Groups with a move in progress go first, so that they
/// choose the same nodes again.
pub(super) fn targets(cluster: &Cluster<'_>) -> (BTreeMap<u64, Target>, Load) {
    let mut load = Load::now(cluster);
    let mut order: Vec<_> = cluster.view.groups.iter().collect();
    order.sort_by_key(|(number, group)| (group.learners.is_empty(), **number));
    let mut targets = BTreeMap::new();
    for (number, group) in order {
        load.take(*number, counted(cluster, &group.voters, group.learners.keys()));
        let target = target_of(cluster, *number, group, &load);
        load.add(*number, counted(cluster, &target.voters, target.learners.iter()));
        targets.insert(*number, target);
    }
    (targets, load)
}

fn target_of(cluster: &Cluster<'_>, number: u64, group: &Group, load: &Load) -> Target {
    if group.changing || !cluster.has_quorum(group) {
        return unchanged(group);
    }
    let voters = voters(cluster, number, group, load);
    let learners = copies(cluster, number, group, load, &voters);
    let mut left: Vec<_> = group.voters.difference(&voters).collect();
    left.sort_by_key(|id| (cluster.is_alive(**id), **id));
    let left = left.into_iter().find_map(|id| cluster.leaving(*id));
    let urgent = left.is_some();
    let reason = left.unwrap_or_else(|| resized(group, &voters));
    let blocked_by = stays(cluster, group, &voters);
    Target { voters, learners, reason, urgent, is_rebalance: false, blocked_by }
}

/// Returns the current membership as the target, so that a group that cannot change does not affect the others' plans.
fn unchanged(group: &Group) -> Target {
    let (voters, copies) = (group.voters.clone(), group.learners.keys().copied().collect());
    Target {
        voters,
        learners: copies,
        reason: String::new(),
        urgent: false,
        is_rebalance: false,
        blocked_by: None,
    }
}

fn voters(cluster: &Cluster<'_>, number: u64, group: &Group, load: &Load) -> BTreeSet<NodeId> {
    let size = size::voters(cluster, number, group);
    let mut set: BTreeSet<_> =
        group.voters.iter().copied().filter(|id| cluster.may_hold(*id)).collect();
    while set.len() > size
        && let Some(id) = worst(cluster, group, load, &set)
    {
        set.remove(&id);
    }
    while set.len() < size
        && let Some(id) = best(cluster, group, load, &set)
    {
        set.insert(id);
    }
    fill(cluster, group, size, &mut set);
    set
}

/// Retains leaving voters if there are no replacements. Removed nodes are retained only if no other voter is left.
fn fill(cluster: &Cluster<'_>, group: &Group, size: usize, set: &mut BTreeSet<NodeId>) {
    let mut rest: Vec<_> = group.voters.iter().copied().filter(|id| !set.contains(id)).collect();
    rest.retain(|id| !cluster.removed(*id));
    rest.sort_by_key(|id| (!cluster.is_alive(*id), *id));
    rest.truncate(size.saturating_sub(set.len()));
    set.extend(rest);
    if set.is_empty() {
        set.clone_from(&group.voters);
    }
}

/// Returns the permanent learners. Every node replicates `meta`, and all groups if the policy requires it. A group with
/// a sole voter gets one learner, so that the data survives the loss of that node.
fn copies(
    cluster: &Cluster<'_>,
    number: u64,
    group: &Group,
    load: &Load,
    voters: &BTreeSet<NodeId>,
) -> BTreeSet<NodeId> {
    if number == META || cluster.policy.everywhere {
        return everywhere(cluster, group, voters);
    }
    if voters.len() > 1 || size::odd(size::configured(cluster, number)) == 1 {
        return BTreeSet::new();
    }
    let has = group.learners.keys().filter(|id| cluster.may_hold(**id) && !voters.contains(id));
    let retained = has.copied().min_by_key(|id| (!cluster.is_alive(*id), *id));
    retained.or_else(|| best(cluster, group, load, voters)).into_iter().collect()
}

fn everywhere(cluster: &Cluster<'_>, group: &Group, voters: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let belong = cluster.view.nodes.iter().filter(|(_, node)| node.standing != Standing::Removed);
    belong
        .map(|(id, _)| *id)
        .filter(|id| !voters.contains(id))
        .filter(|id| cluster.is_alive(*id) || group.learners.contains_key(id))
        .collect()
}

fn resized(group: &Group, voters: &BTreeSet<NodeId>) -> String {
    let (now, then) = (group.voters.len(), voters.len());
    let verb = if then < now { "shrinks" } else { "grows" };
    format!("{verb} from {now} to {then} voters")
}

fn stays(cluster: &Cluster<'_>, group: &Group, voters: &BTreeSet<NodeId>) -> Option<String> {
    let (id, reason) =
        voters.iter().find_map(|id| cluster.leaving(*id).map(|reason| (*id, reason)))?;
    let rest = group.voters.len() - 1;
    let ways_out = if rest == 0 || cluster.removed(id) {
        "add one".to_owned()
    } else {
        format!(
            "add one, or remove the node (bellwether cluster delete NODE) to continue with {rest}"
        )
    };
    Some(format!("{reason}: no node to take its replica; {ways_out}"))
}
