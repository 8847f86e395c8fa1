//! Leader balancing: equal counts per node, within the preferred region if a group has voters there.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, VecDeque},
};

use model::NodeId;

use super::{Group, cluster::Cluster};
use crate::cluster::fitness::Handicap;

/// A group whose leadership can move to another voter.
pub(super) struct MovableLeader {
    pub(super) group: u64,
    leader: NodeId,
    /// The voters that are eligible to lead.
    eligible: Vec<NodeId>,
}

/// A transfer that balances leaders or moves one to the preferred region.
pub(super) struct Transfer {
    pub(super) group: u64,
    pub(super) to: NodeId,
    pub(super) reason: String,
}

/// How many groups each node leads.
pub(super) struct LeaderCounts<'a> {
    cluster: &'a Cluster<'a>,
    of: BTreeMap<NodeId, usize>,
}

impl<'a> LeaderCounts<'a> {
    pub(super) fn now(cluster: &'a Cluster<'a>) -> Self {
        let mut of: BTreeMap<_, _> = cluster.candidates.iter().map(|id| (*id, 0)).collect();
        for leader in cluster.view.groups.values().filter_map(|group| cluster.leader(group)) {
            *of.entry(leader).or_default() += 1;
        }
        Self { cluster, of }
    }

    /// Updates the counts for a planned transfer.
    pub(super) fn count(&mut self, group: &Group, to: NodeId) {
        if let Some(from) = group.leader.and_then(|leader| self.of.get_mut(&leader)) {
            *from = from.saturating_sub(1);
        }
        *self.of.entry(to).or_default() += 1;
    }

    /// Returns the best successor.
    pub(super) fn best_successor(&self, successors: &[NodeId]) -> Option<NodeId> {
        successors.iter().copied().min_by_key(|id| (!self.preferred(*id), self.leads(*id), *id))
    }

    /// Returns a group's leader and eligible voters, if its leader is known.
    pub(super) fn seat(&self, number: u64, group: &Group) -> Option<MovableLeader> {
        let leader = self.cluster.leader(group)?;
        let own = self.cluster.rank(leader, number);
        let is_as_fit = |id: &NodeId| {
            let rank = self.cluster.rank(*id, number);
            let accepts = *id == leader || !rank.declines;
            accepts && rank <= own && !rank.handicaps.contains(&Handicap::DiskFull)
        };
        let mut eligible: Vec<_> = self.cluster.successors(group).filter(is_as_fit).collect();
        if eligible.iter().any(|id| self.preferred(*id)) {
            eligible.retain(|id| self.preferred(*id));
        }
        Some(MovableLeader { group: number, leader, eligible })
    }

    /// Returns the next transfer that improves the placement.
    pub(super) fn transfer(&self, seats: &[MovableLeader]) -> Option<Transfer> {
        self.to_preferred_region(seats).or_else(|| self.to_balance(seats))
    }

    fn to_preferred_region(&self, seats: &[MovableLeader]) -> Option<Transfer> {
        let region = self.cluster.policy.preferred_region.as_deref()?;
        let away = |movable_leader: &&MovableLeader| !self.preferred(movable_leader.leader);
        let found = seats.iter().filter(away).find_map(|movable_leader| {
            let to =
                self.best_successor(&movable_leader.eligible).filter(|to| self.preferred(*to))?;
            Some((movable_leader.group, to))
        });
        let reason = format!("leaders: the preferred region is {region}");
        found.map(|(group, to)| Transfer { group, to, reason })
    }

    fn to_balance(&self, seats: &[MovableLeader]) -> Option<Transfer> {
        let least = self.of.values().min().copied()?;
        let mut tops: Vec<_> =
            self.of.iter().filter(|(_, leader_counts)| **leader_counts > least + 1).collect();
        tops.sort_by_key(|(id, leader_counts)| (Reverse(**leader_counts), **id));
        tops.into_iter().find_map(|(id, _)| self.chain(*id, seats))
    }

    /// Finds the shortest chain of transfers from `top` to a node that leads at least two groups fewer, and returns its
    /// last transfer. If nodes share few groups, no single transfer may help.
    fn chain(&self, top: NodeId, seats: &[MovableLeader]) -> Option<Transfer> {
        let mut seen = BTreeSet::from([top]);
        let mut queue = VecDeque::from([top]);
        while let Some(at) = queue.pop_front() {
            let mut next = self.neighbours(at, seats);
            next.retain(|(_, to)| seen.insert(*to));
            let end = next.iter().min_by_key(|(_, to)| (self.leads(*to), *to));
            if let Some((group, to)) = end.filter(|(_, to)| self.leads(*to) + 1 < self.leads(top)) {
                return Some(Transfer {
                    group: *group,
                    to: *to,
                    reason: self.transfer_reason(top, *to),
                });
            }
            queue.extend(next.into_iter().map(|(_, to)| to));
        }
        None
    }

    fn neighbours(&self, at: NodeId, seats: &[MovableLeader]) -> Vec<(u64, NodeId)> {
        let own = seats.iter().filter(|movable_leader| {
            movable_leader.leader == at && movable_leader.eligible.contains(&at)
        });
        own.flat_map(|movable_leader| {
            movable_leader.eligible.iter().map(|to| (movable_leader.group, *to))
        })
        .collect()
    }

    fn transfer_reason(&self, top: NodeId, end: NodeId) -> String {
        let says = |id| format!("{} leads {}", self.cluster.name(id), self.leads(id));
        format!("leaders: {}, {}", says(top), says(end))
    }

    fn leads(&self, id: NodeId) -> usize {
        self.of.get(&id).copied().unwrap_or(0)
    }

    fn preferred(&self, id: NodeId) -> bool {
        let region = self.cluster.policy.preferred_region.as_deref();
        region.is_some() && self.cluster.node(id).map(|node| node.region.as_str()) == region
    }
}
