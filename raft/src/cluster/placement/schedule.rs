//! Selects a bounded number of groups to move: first those that have lost a voter, then those with a move in progress.

use std::collections::BTreeMap;

use super::{
    Action, Blocked, META, Plan, Standing, Step,
    cluster::Cluster,
    leaders::{LeaderCounts, MovableLeader},
    step::{GroupMove, Next},
    swaps,
    target::{Target, targets},
};

pub(super) fn plan(cluster: &Cluster<'_>) -> Plan {
    let (mut aims, mut load) = targets(cluster);
    swaps::resume(cluster, &mut aims, &mut load);
    let free = free(cluster, &aims);
    let starts = courses(cluster, &aims).filter(starts).count();
    swaps::begin(cluster, &mut aims, &mut load, free.saturating_sub(starts));
    let mut schedule = Schedule::new(cluster, free);
    let mut order: Vec<_> = courses(cluster, &aims).collect();
    order
        .sort_by_key(|group_move| (!group_move.aim.urgent, !group_move.begun(), group_move.number));
    for group_move in order {
        schedule.take(&group_move);
    }
    schedule.balance_leaders();
    schedule.finish()
}

fn courses<'a>(
    cluster: &'a Cluster<'a>,
    targets: &'a BTreeMap<u64, Target>,
) -> impl Iterator<Item = GroupMove<'a>> {
    let groups = cluster.view.groups.iter();
    groups.filter_map(|(number, group)| {
        Some(GroupMove { cluster, number: *number, group, aim: targets.get(number)? })
    })
}

/// Returns how many more groups may start moving.
fn free(cluster: &Cluster<'_>, targets: &BTreeMap<u64, Target>) -> usize {
    let moving = courses(cluster, targets).filter(GroupMove::is_moving).count();
    cluster.policy.max_concurrent_moves.saturating_sub(moving)
}

/// Returns true if the group's next step starts a move.
fn starts(group_move: &GroupMove<'_>) -> bool {
    let moves = match group_move.next() {
        Next::Do(action, _) => catches_up(&action),
        Next::Nothing | Next::Blocked(_) | Next::CatchingUp(_) | Next::HandOver { .. } => false,
    };
    moves && !group_move.is_moving()
}

fn catches_up(action: &Action) -> bool {
    matches!(action, Action::AddLearner { .. } | Action::SetVoters { .. })
}

/// A plan under construction, with its remaining budget of moves and transfers.
struct Schedule<'a> {
    cluster: &'a Cluster<'a>,
    leads: LeaderCounts<'a>,
    seats: Vec<MovableLeader>,
    moves: usize,
    transfers: usize,
    plan: Plan,
}

impl<'a> Schedule<'a> {
    fn new(cluster: &'a Cluster<'a>, moves: usize) -> Self {
        let (leader_counts, transfers) =
            (LeaderCounts::now(cluster), cluster.policy.max_concurrent_moves);
        Self {
            cluster,
            leads: leader_counts,
            seats: Vec::new(),
            moves,
            transfers,
            plan: Plan::default(),
        }
    }

    fn take(&mut self, group_move: &GroupMove<'_>) {
        let next = group_move.next();
        let is_catching_up = matches!(next, Next::CatchingUp(_));
        let is_idle = is_catching_up || matches!(next, Next::Nothing | Next::Blocked(_));
        if group_move.is_at_target() && is_idle {
            self.seat(group_move);
        }
        match next {
            Next::Nothing => {}
            Next::Blocked(reason) | Next::CatchingUp(reason) => {
                let group = group_move.number;
                self.plan.blocked.push(Blocked { group, reason, is_catching_up });
            }
            Next::HandOver { heirs: successors, reason } => {
                match self.leads.best_successor(&successors) {
                    Some(to) if self.transfers > 0 => self.transfer(group_move.number, to, reason),
                    _ => self.plan.waiting += 1,
                }
            }
            Next::Do(action, reason) => self.act(group_move, action, reason),
        }
    }

    fn seat(&mut self, group_move: &GroupMove<'_>) {
        let still = self.cluster.has_quorum(group_move.group) && !group_move.group.changing;
        if still {
            self.seats.extend(self.leads.seat(group_move.number, group_move.group));
        }
    }

    fn act(&mut self, group_move: &GroupMove<'_>, action: Action, reason: String) {
        if catches_up(&action) && !group_move.is_moving() {
            if self.moves == 0 {
                self.plan.waiting += 1;
                return;
            }
            self.moves -= 1;
        }
        self.plan.steps.push(Step { group: group_move.number, action, reason });
    }

    fn transfer(&mut self, group: u64, to: model::NodeId, reason: String) {
        self.transfers -= 1;
        self.leads.count(&self.cluster.view.groups[&group], to);
        self.plan.steps.push(Step { group, action: Action::Transfer { to }, reason });
    }

    /// Balances leaders. Runs after the moves, whose own transfers are already counted.
    fn balance_leaders(&mut self) {
        // Under overload a transfer leaves its group without a leader for seconds, and the node's return would undo it.
        let policy = self.cluster.policy;
        let members =
            self.cluster.view.nodes.values().filter(|node| node.standing != Standing::Removed);
        let mut absences = members.filter_map(|node| node.down_for);
        if policy.overloaded && absences.any(|away| away < policy.replace_after) {
            return;
        }
        // The leader of `meta` alerts from its own replicas, which a node that has just joined does not have yet.
        if self.moves < policy.max_concurrent_moves {
            self.seats.retain(|movable_leader| movable_leader.group != META);
        }
        while self.transfers > 0
            && let Some(next) = self.leads.transfer(&self.seats)
        {
            self.seats.retain(|movable_leader| movable_leader.group != next.group);
            self.plan.blocked.retain(|blocked| blocked.group != next.group);
            self.transfer(next.group, next.to, next.reason);
        }
    }

    fn finish(mut self) -> Plan {
        self.plan.steps.sort_by_key(|step| step.group);
        self.plan.blocked.sort_by_key(|blocked| blocked.group);
        self.plan
    }
}
