//! A simulated cluster that executes plans with delays and failures while nodes stop and start.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use model::NodeId;

use super::rng::SeededRng;
use crate::cluster::placement::{Action, Group, Node, Standing, Step, View};

/// The duration of one round.
pub(super) const ROUND: Duration = Duration::from_secs(30);

pub(super) struct World {
    pub(super) view: View,
    pub(super) chance: SeededRng,
    /// Lagging replicas, with the rounds that they still need.
    late: BTreeMap<(u64, NodeId), u64>,
    /// Membership changes in progress: the old voters, and the rounds until the commit.
    joint: BTreeMap<u64, (BTreeSet<NodeId>, u64)>,
    /// The percentage of steps that fail.
    pub(super) failing: u64,
}

impl World {
    pub(super) fn new(view: View, seeded_rng: SeededRng, failing: u64) -> Self {
        Self { view, chance: seeded_rng, late: BTreeMap::new(), joint: BTreeMap::new(), failing }
    }

    pub(super) fn is_alive(&self, id: NodeId) -> bool {
        self.view.nodes.get(&id).is_some_and(|node| node.down_for.is_none())
    }

    pub(super) fn quorum(&self, voters: &BTreeSet<NodeId>) -> bool {
        2 * voters.iter().filter(|id| self.is_alive(**id)).count() > voters.len()
    }

    /// Returns true if the group has the quorums that it needs to commit.
    pub(super) fn commits(&self, number: u64) -> bool {
        let before = self.joint.get(&number).is_none_or(|(before, _)| self.quorum(before));
        self.quorum(&self.view.groups[&number].voters) && before
    }

    /// Returns the groups that are changing voters or catching up a learner.
    pub(super) fn moving(&self) -> impl Iterator<Item = u64> {
        let late =
            |group: &Group| group.learners.iter().any(|(id, level)| !level && self.is_alive(*id));
        let moves = move |group: &Group| group.changing || late(group);
        let led = |group: &Group| group.leader.is_some() && self.quorum(&group.voters);
        let groups = self.view.groups.iter();
        groups.filter(move |(_, group)| led(group) && moves(group)).map(|(number, _)| *number)
    }

    pub(super) fn execute(&mut self, step: &Step) {
        if self.chance.percent(self.failing) {
            return;
        }
        let rounds = self.chance.below(3);
        match &step.action {
            Action::AddLearner { node } => self.add(step.group, *node, rounds + 1),
            Action::SetVoters { voters } => self.change(step.group, voters, rounds),
            Action::Transfer { to } => self.lead(step.group, (rounds > 0).then_some(*to)),
            Action::DropLearner { node } => {
                self.group(step.group).learners.remove(node);
                self.late.remove(&(step.group, *node));
            }
        }
    }

    fn group(&mut self, number: u64) -> &mut Group {
        self.view.groups.get_mut(&number).unwrap()
    }

    fn add(&mut self, number: u64, node: NodeId, rounds: u64) {
        self.group(number).learners.insert(node, false);
        self.late.insert((number, node), rounds);
    }

    fn change(&mut self, number: u64, voters: &BTreeSet<NodeId>, rounds: u64) {
        let group = self.group(number);
        let before = std::mem::replace(&mut group.voters, voters.clone());
        group.learners.retain(|id, _| !voters.contains(id));
        group.lagging.retain(|id| voters.contains(id));
        group.changing = true;
        self.joint.insert(number, (before, rounds));
        self.commit(number);
    }

    /// Sets the leader. `None` is a failed transfer, which leaves the group leaderless until it elects.
    fn lead(&mut self, number: u64, leader: Option<NodeId>) {
        self.group(number).leader = leader;
    }

    /// Completes a membership change whose rounds are over, if there is a leader and both quorums are alive.
    fn commit(&mut self, number: u64) {
        let over = self.joint.get(&number).is_some_and(|(_, rounds)| *rounds == 0);
        if over && self.commits(number) && self.view.groups[&number].leader.is_some() {
            self.joint.remove(&number);
            self.group(number).changing = false;
        }
    }

    /// Advances by one round.
    pub(super) fn pass(&mut self) {
        for node in self.view.nodes.values_mut() {
            node.down_for = node.down_for.map(|away| away + ROUND);
        }
        let numbers: Vec<_> = self.view.groups.keys().copied().collect();
        for number in numbers {
            self.elect(number);
            if let Some((_, rounds)) = self.joint.get_mut(&number) {
                *rounds = rounds.saturating_sub(1);
            }
            self.commit(number);
            self.catch_up(number);
        }
    }

    /// Elects any live, caught-up voter if the group has no leader.
    fn elect(&mut self, number: u64) {
        let group = &self.view.groups[&number];
        let commits = self.commits(number);
        if commits && group.leader.is_some_and(|id| self.is_alive(id)) {
            return;
        }
        let able = |id: &NodeId| commits && self.is_alive(*id) && !group.lagging.contains(id);
        let able: Vec<_> = group.voters.iter().copied().filter(able).collect();
        let leader = self.chance.one(&able);
        self.lead(number, leader);
    }

    fn catch_up(&mut self, number: u64) {
        let led = self.view.groups[&number].leader.is_some();
        let late =
            self.late.iter().filter(|((group, id), _)| *group == number && self.is_alive(*id));
        let late: Vec<_> = late.map(|((_, id), rounds)| (*id, rounds.saturating_sub(1))).collect();
        for (id, rounds) in late.into_iter().filter(|_| led) {
            self.late.insert((number, id), rounds);
            if rounds == 0 {
                self.late.remove(&(number, id));
                self.mark_caught_up(number, id);
            }
        }
    }

    fn mark_caught_up(&mut self, number: u64, id: NodeId) {
        let group = self.group(number);
        group.lagging.remove(&id);
        group.learners.entry(id).and_modify(|level| *level = true);
    }

    pub(super) fn kill(&mut self, id: NodeId) {
        self.view.nodes.get_mut(&id).unwrap().down_for = Some(Duration::ZERO);
        for group in self.view.groups.values_mut().filter(|group| group.leader == Some(id)) {
            group.leader = None;
        }
    }

    /// Restarts a node. Its replicas lag for a while, except in groups that had no quorum without it.
    pub(super) fn revive(&mut self, id: NodeId) {
        let numbers: Vec<_> = self.view.groups.keys().copied().collect();
        let missed: Vec<_> = numbers.into_iter().filter(|group| self.commits(*group)).collect();
        self.view.nodes.get_mut(&id).unwrap().down_for = None;
        for number in missed {
            let rounds = self.chance.below(3) + 1;
            let group = self.view.groups.get_mut(&number).unwrap();
            if group.voters.contains(&id) {
                group.lagging.insert(id);
            } else if let Some(level) = group.learners.get_mut(&id) {
                *level = false;
            } else {
                continue;
            }
            self.late.insert((number, id), rounds);
        }
    }

    pub(super) fn join(&mut self, region: String, zone: String) {
        let id = self.view.nodes.keys().last().map_or(0, |id| id.0) + 1;
        let (name, standing) = (format!("n{id}"), Standing::Active);
        let node = Node { name, region, zone, standing, down_for: None };
        self.view.nodes.insert(NodeId(id), node);
    }
}
