//! Decides from the status of all nodes which node may restart. No clock, no I/O.

#[cfg(test)]
mod tests;

use std::time::Duration;

use model::{Millis, NodeId, ShardTime};

use crate::{
    base::name::GroupName,
    command::{NodeStanding, TurnChange},
    fleet::{reconcile::NEAR, survey::Survey},
    group::report::GroupReport,
    state::{NodeRecord, Turn, Turns},
};

/// Interval at which a waiting node renews its request.
pub(super) const RENEWED: Duration = Duration::from_secs(5);
/// A request that is not renewed for this long expires.
const FORGOTTEN: Millis = Millis::from_secs(20);
/// A holder that has not stopped within this time loses the lock.
const UNUSED: Millis = Millis::from_secs(120);

/// The status of all nodes at one moment.
pub(super) struct Judge<'a> {
    pub(super) nodes: &'a [(NodeId, NodeRecord)],
    pub(super) survey: &'a Survey,
    pub(super) shards: u32,
}

impl Judge<'_> {
    /// Returns the next change of the restart lock, if any.
    pub(super) fn next(&self, turns: &Turns, now: ShardTime) -> Option<TurnChange> {
        let waiting = || turns.waiting.iter();
        let may_go = |turn: &&Turn| self.obstacle(turn.run.node).is_none();
        let Some(held) = turns.held else {
            if let Some(gone) = waiting().find(|turn| now.since(turn.since) > FORGOTTEN) {
                return Some(TurnChange::End(gone.run.node));
            }
            // A node that blocks all others goes first, regardless of the queue order.
            return waiting().find(may_go).map(|turn| TurnChange::Give(turn.run));
        };
        let node = held.run.node;
        let is_unused = self.runs_on(&held) && now.since(held.since) > UNUSED;
        if self.is_back(&held) || is_unused || self.has_left(&held) {
            return Some(TurnChange::End(node));
        }
        // The holder has restarted and needs another restart before it has caught up.
        let mut again = waiting().filter(|turn| turn.run.node == node);
        again.find(may_go).map(|turn| TurnChange::Give(turn.run))
    }

    /// Explains to operators what a node is waiting for.
    pub(super) fn reason(&self, turns: &Turns, node: NodeId) -> String {
        if let Some(held) = turns.held.filter(|held| held.run.node != node) {
            let (name, at) = (self.name(held.run.node), held.at);
            let state = match self.survey.reports.get(&held.run.node) {
                None => "is down",
                Some(_) if self.runs_on(&held) => "has not stopped yet",
                Some(_) => "has not caught up yet",
            };
            return format!("{name} has held the restart lock since {at}, and {state}");
        }
        let first = turns.waiting.first().filter(|first| first.run.node != node);
        self.obstacle(node).unwrap_or_else(|| match first {
            Some(first) => format!("{} is ahead in the queue", self.name(first.run.node)),
            None => "the other nodes are up; the restart lock will be granted within seconds".to_owned(),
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
    pub(super) fn away(&self, node: NodeId) -> String {
        let why = self.survey.silent.get(&node).map_or("it is not known yet", String::as_str);
        format!("{} does not respond: {why}", self.name(node))
    }

    /// Returns the reason why the cluster cannot spare a node now.
    fn obstacle(&self, node: NodeId) -> Option<String> {
        let unfit = self.others(node).find_map(|other| match self.survey.reports.get(&other) {
            None => Some(self.away(other)),
            Some(report) if !report.ready => Some(format!("{} is not ready yet", self.name(other))),
            Some(_) => self.lag(other),
        });
        unfit.or_else(|| self.silent_voter(node)).or_else(|| {
            let mut groups = 0..=u64::from(self.shards);
            let lost = groups.find(|group| self.survey.leader_of(*group).is_none())?;
            Some(format!("{} has no leader", GroupName(lost)))
        })
    }

    /// Finds an unreachable voter. A removed node counts towards quorums until every group has dropped it.
    fn silent_voter(&self, node: NodeId) -> Option<String> {
        self.groups().find_map(|(name, _, group)| {
            let mut voters = group.voters.iter().chain(&group.former);
            let silent =
                voters.find(|id| **id != node && !self.survey.reports.contains_key(*id))?;
            Some(format!("{} still votes in {name}", self.name(*silent)))
        })
    }

    /// Returns true if the holder is drained and has stopped, so it need not return.
    fn has_left(&self, held: &Turn) -> bool {
        let node = held.run.node;
        let drains = |(id, record): &(NodeId, NodeRecord)| {
            *id == node && record.standing == NodeStanding::Draining
        };
        self.nodes.iter().any(drains) && !self.votes(node) && !self.runs_on(held)
    }

    /// Describes a node's largest replication lag, unless it counts as caught up.
    fn lag(&self, node: NodeId) -> Option<String> {
        let late =
            self.groups().filter(|(_, leader, _)| *leader != node).map(|(name, _, group)| {
                let has = group.matched.get(&node).copied().unwrap_or(0);
                (group.last.saturating_sub(has), name)
            });
        let (lacks, name) = late.max_by_key(|(lacks, _)| *lacks)?;
        let told = || format!("{} is {lacks} entries behind in {name}", self.name(node));
        (lacks > NEAR).then(told)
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
    fn is_back(&self, held: &Turn) -> bool {
        let report = self.survey.reports.get(&held.run.node);
        let ready = report.is_some_and(|report| report.ready);
        ready && !self.runs_on(held) && self.lag(held.run.node).is_none()
    }

    fn runs_on(&self, held: &Turn) -> bool {
        let report = self.survey.reports.get(&held.run.node);
        report.is_some_and(|report| report.started == held.run.since)
    }

    fn name(&self, node: NodeId) -> String {
        let found = self.nodes.iter().find(|(id, _)| *id == node);
        found.map_or_else(|| format!("node {node}"), |(_, record)| record.facts.name.clone())
    }
}
