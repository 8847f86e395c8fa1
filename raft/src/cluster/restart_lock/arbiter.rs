//! Decides from the status of all nodes which node may restart. No clock, no I/O.

#[cfg(test)]
mod tests;

use std::time::Duration;

use model::{Millis, NodeId, ShardTime};

use crate::{
    base::name::GroupName,
    cluster::{reconcile::MAX_CAUGHT_UP_LAG, survey::Survey},
    command::{NodeStanding, RestartLockChange},
    group::report::GroupReport,
    state::{NodeRecord, RestartClaim, RestartLock},
};

/// Interval at which a waiting node renews its request.
pub(super) const RENEW_INTERVAL: Duration = Duration::from_secs(5);
/// A request that is not renewed for this long expires.
const REQUEST_TTL: Millis = Millis::from_secs(20);
/// A holder that has not stopped within this time loses the lock.
const UNUSED_LOCK_TIMEOUT: Millis = Millis::from_secs(120);

/// The status of all nodes at one moment.
pub(super) struct Arbiter<'a> {
    pub(super) nodes: &'a [(NodeId, NodeRecord)],
    pub(super) survey: &'a Survey,
    pub(super) shards: u32,
}

impl Arbiter<'_> {
    /// Returns the next change of the restart lock, if any.
    pub(super) fn next(&self, lock: &RestartLock, now: ShardTime) -> Option<RestartLockChange> {
        let waiting = || lock.waiting.iter();
        let may_go = |claim: &&RestartClaim| self.obstacle(claim.run.node).is_none();
        let Some(held) = lock.held else {
            if let Some(gone) = waiting().find(|claim| now.since(claim.since) > REQUEST_TTL) {
                return Some(RestartLockChange::Release(gone.run.node));
            }
            // A node that blocks all others goes first, regardless of the queue order.
            return waiting().find(may_go).map(|claim| RestartLockChange::Grant(claim.run));
        };
        let node = held.run.node;
        let is_unused = self.is_same_run(&held) && now.since(held.since) > UNUSED_LOCK_TIMEOUT;
        if self.is_back(&held) || is_unused || self.has_left(&held) {
            return Some(RestartLockChange::Release(node));
        }
        // The holder has restarted and needs another restart before it has caught up.
        let mut again = waiting().filter(|claim| claim.run.node == node);
        again.find(may_go).map(|claim| RestartLockChange::Grant(claim.run))
    }

    /// Explains to operators what a node is waiting for.
    pub(super) fn reason(&self, lock: &RestartLock, node: NodeId) -> String {
        if let Some(held) = lock.held.filter(|held| held.run.node != node) {
            let (name, at) = (self.name(held.run.node), held.at.readable());
            let state = match self.survey.reports.get(&held.run.node) {
                None => "is down",
                Some(_) if self.is_same_run(&held) => "has not stopped yet",
                Some(_) => "has not caught up yet",
            };
            return format!("{name} has held the restart lock since {at}, and {state}");
        }
        let first = lock.waiting.first().filter(|first| first.run.node != node);
        self.obstacle(node).unwrap_or_else(|| match first {
            Some(first) => format!("{} is ahead in the queue", self.name(first.run.node)),
            None => {
                "the other nodes are up; the restart lock will be granted within seconds".to_owned()
            }
        })
    }

    /// Returns the nodes that must be up while this one is down. A fully drained node is not needed.
    pub(super) fn others(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let counts = move |(id, record): &&(NodeId, NodeRecord)| match record.standing {
            NodeStanding::Active => *id != node,
            NodeStanding::Draining => *id != node && self.votes(*id),
            NodeStanding::Removed => false,
        };
        self.nodes.iter().filter(counts).map(|(id, _)| *id)
    }

    /// Explains why a node is unreachable.
    pub(super) fn explain_unreachable(&self, node: NodeId) -> String {
        let reason =
            self.survey.unreachable.get(&node).map_or("it is not known yet", String::as_str);
        format!("{} does not respond: {reason}", self.name(node))
    }

    /// Returns the reason why the cluster cannot spare a node now.
    fn obstacle(&self, node: NodeId) -> Option<String> {
        let unfit = self.others(node).find_map(|other| match self.survey.reports.get(&other) {
            None => Some(self.explain_unreachable(other)),
            Some(report) if !report.ready => Some(format!("{} is not ready yet", self.name(other))),
            Some(_) => self.lag(other),
        });
        unfit.or_else(|| self.unreachable_voter(node)).or_else(|| {
            let mut groups = 0..=u64::from(self.shards);
            let lost = groups.find(|group| self.survey.leader_of(*group).is_none())?;
            Some(format!("{} has no leader", GroupName(lost)))
        })
    }

    /// Finds an unreachable voter. A removed node counts towards quorums until every group has dropped it.
    fn unreachable_voter(&self, node: NodeId) -> Option<String> {
        self.groups().find_map(|(name, _, group)| {
            let mut voters = group.voters.iter().chain(&group.former);
            let silent =
                voters.find(|id| **id != node && !self.survey.reports.contains_key(*id))?;
            Some(format!("{} still votes in {name}", self.name(*silent)))
        })
    }

    /// Returns true if the holder is drained and has stopped, so it need not return.
    fn has_left(&self, held: &RestartClaim) -> bool {
        let node = held.run.node;
        let drains = |(id, record): &(NodeId, NodeRecord)| {
            *id == node && record.standing == NodeStanding::Draining
        };
        self.nodes.iter().any(drains) && !self.votes(node) && !self.is_same_run(held)
    }

    /// Describes a node's largest replication lag, unless it counts as caught up.
    fn lag(&self, node: NodeId) -> Option<String> {
        let late =
            self.groups().filter(|(_, leader, _)| *leader != node).map(|(name, _, group)| {
                let has = group.matched.get(&node).copied().unwrap_or(0);
                (group.last.saturating_sub(has), name)
            });
        let (behind, name) = late.max_by_key(|(behind, _)| *behind)?;
        let describe = || format!("{} is {behind} entries behind in {name}", self.name(node));
        (behind > MAX_CAUGHT_UP_LAG).then(describe)
    }

    /// Returns the groups that have a leader, with the leader's report.
    fn groups(&self) -> impl Iterator<Item = (GroupName, NodeId, &GroupReport)> {
        let groups = 0..=u64::from(self.shards);
        groups.filter_map(|group| {
            self.survey.leader_of(group).map(|(leader, found)| (GroupName(group), leader, found))
        })
    }

    fn votes(&self, node: NodeId) -> bool {
        self.groups().any(|(_, _, group)| group.voters.contains(&node))
    }

    /// Returns true if the holder has restarted since it got the lock, and is ready and caught up.
    fn is_back(&self, held: &RestartClaim) -> bool {
        let report = self.survey.reports.get(&held.run.node);
        let ready = report.is_some_and(|report| report.ready);
        ready && !self.is_same_run(held) && self.lag(held.run.node).is_none()
    }

    fn is_same_run(&self, held: &RestartClaim) -> bool {
        let report = self.survey.reports.get(&held.run.node);
        report.is_some_and(|report| report.started == held.run.since)
    }

    fn name(&self, node: NodeId) -> String {
        let found = self.nodes.iter().find(|(id, _)| *id == node);
        found.map_or_else(|| format!("node {node}"), |(_, record)| record.facts.name.clone())
    }
}
