//! Computes the target number of voters of a group.

use model::NodeId;

use super::{Group, META, cluster::Cluster};

/// Returns the target number of voters. It is odd, unless a removal left an even number and there is no replacement.
pub(super) fn voters(cluster: &Cluster<'_>, number: u64, group: &Group) -> usize {
    let now = group.voters.len();
    let wanted_by_policy = odd(configured(cluster, number));
    let wanted = odd(wanted_by_policy.min(holders(cluster, group)));
    if wanted >= now {
        return wanted;
    }
    // Fewer voters tolerate fewer failures, so do not shrink while a remaining voter is down.
    if down_voters(cluster, group) > 0 {
        return now;
    }
    if wanted >= 3 || wanted == wanted_by_policy {
        wanted
    } else {
        with_too_few_nodes(cluster, group)
    }
}

/// Sizes a group when there are too few nodes. Three voters never shrink to one, which tolerates no failure and has a
/// single copy of the data. Two shrink to one if one leaves, since two fail when either does.
fn with_too_few_nodes(cluster: &Cluster<'_>, group: &Group) -> usize {
    let leaves = group.voters.iter().any(|id| !cluster.may_hold(*id));
    match group.voters.len() {
        2 if leaves => 1,
        now => now.min(3),
    }
}

pub(super) fn configured(cluster: &Cluster<'_>, number: u64) -> usize {
    if number == META { cluster.policy.meta_replicas } else { cluster.policy.replicas }
}

/// Counts the nodes that may retain a voter or can take one.
fn holders(cluster: &Cluster<'_>, group: &Group) -> usize {
    cluster.candidates.len() + down_voters(cluster, group)
}

/// Counts the voters that are temporarily down.
fn down_voters(cluster: &Cluster<'_>, group: &Group) -> usize {
    let back_soon = |id: &NodeId| cluster.may_hold(*id) && !cluster.is_alive(*id);
    group.voters.iter().filter(|id| back_soon(id)).count()
}

/// Returns the largest odd number up to `number`, at least 1.
pub(super) fn odd(number: usize) -> usize {
    number.saturating_sub(1) | 1
}
