//! Moves healthy replicas to improve the spread or to balance replica counts.

use std::{cmp::Reverse, collections::BTreeMap};

use model::NodeId;

use super::{
    Group, META,
    cluster::Cluster,
    spread::{Load, crowding},
    step::GroupMove,
    target::Target,
};

/// The change in crowding, by region and then by zone. Lower is better.
type Gain = (isize, isize);

/// Replaces one voter with another.
struct Swap {
    number: u64,
    out: NodeId,
    new: NodeId,
    gain: Gain,
    /// How many more replicas `out` has than `new`.
    excess: isize,
}

impl Swap {
    /// Returns true if the swap only balances replica counts.
    fn is_rebalance(&self) -> bool {
        self.gain == (0, 0)
    }
}

/// Resumes the moves in progress, which are recognised by their learner.
pub(super) fn resume(cluster: &Cluster<'_>, targets: &mut BTreeMap<u64, Target>, load: &mut Load) {
    while let Some(swap) = find(cluster, targets, load, true) {
        apply(cluster, &swap, targets, load);
    }
}

/// Starts up to `max` moves.
pub(super) fn begin(
    cluster: &Cluster<'_>,
    targets: &mut BTreeMap<u64, Target>,
    load: &mut Load,
    max: usize,
) {
    for _ in 0..max {
        let Some(swap) = find(cluster, targets, load, false) else { return };
        if swap.is_rebalance() && !quiet(cluster, targets) {
            return;
        }
        apply(cluster, &swap, targets, load);
    }
}

/// Returns true if only balancing moves are in progress. Any other move changes the counts.
fn quiet(cluster: &Cluster<'_>, targets: &BTreeMap<u64, Target>) -> bool {
    let mut groups = cluster.view.groups.iter();
    groups.all(|(number, group)| {
        targets
            .get(number)
            .is_none_or(|target| target.is_rebalance || target.voters == group.voters)
    })
}

fn apply(cluster: &Cluster<'_>, swap: &Swap, targets: &mut BTreeMap<u64, Target>, load: &mut Load) {
    let Some(target) = targets.get_mut(&swap.number) else { return };
    target.reason = swap_reason(cluster, swap, target, load);
    target.is_rebalance = swap.is_rebalance();
    load.take(swap.number, [&swap.out]);
    load.add(swap.number, [&swap.new]);
    target.voters.remove(&swap.out);
    target.voters.insert(swap.new);
    target.learners.remove(&swap.new);
}

/// Returns the best move: if `begun`, among groups that have a learner for it, otherwise among idle groups.
fn find(
    cluster: &Cluster<'_>,
    targets: &BTreeMap<u64, Target>,
    load: &Load,
    begun: bool,
) -> Option<Swap> {
    let groups = cluster.view.groups.iter();
    let swaps = groups.filter_map(|(number, group)| {
        let group_move = GroupMove { cluster, number: *number, group, aim: targets.get(number)? };
        let open = if begun { resumable(&group_move) } else { can_start(&group_move) };
        open.then(|| best(cluster, *number, group, load, begun)).flatten()
    });
    swaps.min_by_key(|swap| (swap.gain, Reverse(swap.excess), swap.number))
}

/// Returns true if a started move may continue, even while a voter is lagging or briefly down. Learners of `meta` do
/// not indicate a started move.
fn resumable(group_move: &GroupMove<'_>) -> bool {
    let GroupMove { cluster, number, group, .. } = group_move;
    let stay = group.voters.iter().all(|id| cluster.may_hold(*id));
    // A group with a sole voter would temporarily have two.
    let movable = group_move.is_at_target() && group.voters.len() >= 3 && !group.changing;
    movable && stay && (*number != META || group_move.is_healthy())
}

/// Returns true if a move may start.
fn can_start(group_move: &GroupMove<'_>) -> bool {
    let led = group_move.cluster.leader(group_move.group).is_some();
    resumable(group_move) && group_move.is_healthy() && led && !group_move.is_moving()
}

fn best(
    cluster: &Cluster<'_>,
    number: u64,
    group: &Group,
    load: &Load,
    begun: bool,
) -> Option<Swap> {
    let has = |id: &NodeId| group.learners.contains_key(id);
    let voters: Vec<_> = group.voters.iter().copied().collect();
    let candidates =
        cluster.candidates.iter().filter(|id| !voters.contains(id) && (!begun || has(id)));
    let candidates: Vec<_> = candidates.copied().collect();
    let pairs = voters.iter().filter(|id| cluster.is_alive(**id)).flat_map(|out| {
        let rest: Vec<_> = voters.iter().copied().filter(|id| id != out).collect();
        let before = crowding(cluster, *out, &rest);
        let swap = move |new| {
            let after = crowding(cluster, new, &rest);
            let gain = (less(after.0, before.0), less(after.1, before.1));
            Swap { number, out: *out, new, gain, excess: less(load.of(*out), load.of(new)) }
        };
        candidates.iter().copied().map(swap)
    });
    pairs.filter(worthwhile).min_by_key(|swap| {
        let leads = group.leader == Some(swap.out);
        (swap.gain, Reverse(swap.excess), leads, swap.new, swap.out)
    })
}

/// Returns true if the swap improves the spread, or reduces an imbalance of more than one replica.
fn worthwhile(swap: &Swap) -> bool {
    let uneven = swap.number != META && swap.excess > 1;
    swap.gain < (0, 0) || (swap.is_rebalance() && uneven)
}

fn less(left: usize, right: usize) -> isize {
    left.cast_signed() - right.cast_signed()
}

fn swap_reason(cluster: &Cluster<'_>, swap: &Swap, target: &Target, load: &Load) -> String {
    let near = crowding(cluster, swap.out, &target.voters);
    let all = target.voters.len();
    let place = |of: fn(&super::Node) -> &str| cluster.node(swap.out).map_or("", of);
    match swap.gain {
        (region, _) if region < 0 => {
            format!("spread over regions: {} has {} of {all}", place(|n| &n.region), near.0 + 1)
        }
        (0, 0) => format!(
            "replicas: {} holds {}, {} holds {}",
            cluster.name(swap.out),
            load.of(swap.out),
            cluster.name(swap.new),
            load.of(swap.new)
        ),
        _ => format!("spread over zones: {} has {} of {all}", place(|n| &n.zone), near.1 + 1),
    }
}
