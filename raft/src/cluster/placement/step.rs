//! Computes a group's next step towards its target.

use std::collections::BTreeSet;

use model::NodeId;

use super::{Action, Group, META, cluster::Cluster, target::Target};
use crate::cluster::fitness::Handicap;

/// A group's next step.
pub(super) enum Next {
    Nothing,
    Blocked(String),
    /// A new replica must catch up first.
    CatchingUp(String),
    /// Leadership must be transferred first.
    HandOver {
        heirs: Vec<NodeId>,
        reason: String,
    },
    Do(Action, String),
}

/// A group together with its target.
pub(super) struct GroupMove<'a> {
    pub(super) cluster: &'a Cluster<'a>,
    pub(super) number: u64,
    pub(super) group: &'a Group,
    pub(super) aim: &'a Target,
}

impl GroupMove<'_> {
    pub(super) fn next(&self) -> Next {
        let Self { cluster, group, .. } = self;
        if !cluster.has_quorum(group) {
            return Next::Blocked(self.no_quorum());
        }
        if group.changing {
            return Next::Blocked("a membership change is in progress".to_owned());
        }
        let Some(leader) = cluster.leader(group) else {
            return self.leaderless();
        };
        let successors = self.successors(&self.aim.voters);
        let reason = cluster.leaving(leader).or_else(|| self.is_less_fit(leader, &successors));
        match reason {
            Some(reason) if !successors.is_empty() => Next::HandOver { heirs: successors, reason },
            _ if self.is_at_target() => self.learners(),
            _ => match self.towards(leader) {
                blocked @ (Next::Blocked(_) | Next::CatchingUp(_)) => {
                    self.drop_surplus_learner().unwrap_or(blocked)
                }
                next => next,
            },
        }
    }

    /// Returns true if voters are changing or a learner is catching up; the number of such groups is limited. A
    /// leaderless group does not count, because it would block the others forever.
    pub(super) fn is_moving(&self) -> bool {
        let Self { cluster, group, .. } = self;
        let mut late =
            group.learners.iter().filter(|(_, caught_up)| !**caught_up).map(|(id, _)| *id);
        cluster.leader(group).is_some() && (group.changing || late.any(|id| cluster.is_alive(id)))
    }

    /// Returns true if a future voter is already a learner.
    pub(super) fn begun(&self) -> bool {
        self.group.learners.keys().any(|id| self.aim.voters.contains(id))
    }

    pub(super) fn is_at_target(&self) -> bool {
        self.aim.voters == self.group.voters
    }

    /// Returns true if all voters are alive, caught up and staying.
    pub(super) fn is_healthy(&self) -> bool {
        self.cluster.successors(self.group).count() == self.group.voters.len()
    }

    fn no_quorum(&self) -> String {
        let (live, all) = (self.cluster.alive_count(&self.group.voters), self.group.voters.len());
        format!("no quorum: {live} of {all} voters alive")
    }

    fn leaderless(&self) -> Next {
        if self.is_at_target() && self.aim.blocked_by.is_none() {
            return Next::Nothing;
        }
        Next::Blocked("no leader is known".to_owned())
    }

    /// Returns a reason to transfer leadership if the successors have milder handicaps than the leader.
    fn is_less_fit(&self, leader: NodeId, successors: &[NodeId]) -> Option<String> {
        let own = self.cluster.rank(leader, self.number);
        let worst = *own.handicaps.first()?;
        let successor = self.cluster.rank(*successors.first()?, self.number);
        let can_work = match worst {
            Handicap::Starved | Handicap::Flapping => true,
            Handicap::WithoutKey | Handicap::DiskFull => false,
        };
        if successor.handicaps >= own.handicaps || (successor.declines && can_work) {
            return None;
        }
        Some(format!("{} {}", self.cluster.label(leader), worst.describe()))
    }

    /// Returns the fittest of the staying voters that can lead now.
    fn successors(&self, set: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let stays = |id: &NodeId| set.contains(id) && self.aim.voters.contains(id);
        let mut successors: Vec<_> = self.cluster.successors(self.group).filter(stays).collect();
        let rank = |id: &NodeId| self.cluster.rank(*id, self.number);
        let best = successors.iter().map(rank).min();
        successors.retain(|id| Some(rank(id)) == best);
        successors
    }

    fn towards(&self, leader: NodeId) -> Next {
        let Self { group, aim: target, .. } = self;
        let missing: Vec<_> = target.voters.difference(&group.voters).copied().collect();
        if let Some(node) = missing.iter().find(|id| !group.learners.contains_key(id)) {
            return self.act(Action::AddLearner { node: *node });
        }
        let caught_up = |id: &&NodeId| group.learners[*id] && self.cluster.is_alive(**id);
        let ready: Vec<_> = missing.iter().filter(caught_up).copied().collect();
        let more = target.voters.len().saturating_sub(group.voters.len());
        if ready.len() < more.max(usize::from(!missing.is_empty())) {
            return self.not_caught_up(&missing, &ready);
        }
        let voters = if more > 0 { self.grown(&ready, more) } else { self.moved(leader, &ready) };
        self.set_voters(leader, voters)
    }

    /// Adds all new voters at once, so that the count is never even.
    fn grown(&self, ready: &[NodeId], more: usize) -> BTreeSet<NodeId> {
        self.group.voters.iter().chain(&ready[..more]).copied().collect()
    }

    /// Swaps one voter at a time while there are replacements, then removes the rest at once. A sole voter is the
    /// leader and cannot leave, so it stays next to the new voter until that one leads.
    fn moved(&self, leader: NodeId, ready: &[NodeId]) -> BTreeSet<NodeId> {
        let Some(new) = ready.first() else { return self.aim.voters.clone() };
        let mut voters = self.group.voters.clone();
        let leave = self.group.voters.difference(&self.aim.voters).copied();
        let out = leave.min_by_key(|id| (*id == leader, self.cluster.is_alive(*id), *id));
        if let Some(out) = out.filter(|_| voters.len() > 1) {
            voters.remove(&out);
        }
        voters.insert(*new);
        voters
    }

    fn set_voters(&self, leader: NodeId, voters: BTreeSet<NodeId>) -> Next {
        if !voters.contains(&leader) {
            return self.hand_over(leader, &voters);
        }
        let able = |id: &&NodeId| self.cluster.is_alive(**id) && !self.group.lagging.contains(id);
        let able = voters.iter().filter(able).count();
        if 2 * able <= voters.len() {
            let all = voters.len();
            let why = &self.aim.reason;
            let reason =
                format!("{why}: only {able} of the next {all} voters are alive and caught up");
            return Next::Blocked(reason);
        }
        self.act(Action::SetVoters { voters })
    }

    /// Transfers leadership to a staying voter or, failing that, to one that outlasts this step.
    fn hand_over(&self, leader: NodeId, voters: &BTreeSet<NodeId>) -> Next {
        let Self { cluster, group, aim: target, .. } = self;
        let mut successors = self.successors(voters);
        if successors.is_empty() {
            let able = |id: &NodeId| cluster.is_alive(*id) && !group.lagging.contains(id);
            successors.extend(group.voters.intersection(voters).copied().filter(able));
        }
        if successors.is_empty() {
            let label = cluster.label(leader);
            return Next::Blocked(format!("{label} leads, and no other voter can take over"));
        }
        Next::HandOver { heirs: successors, reason: target.reason.clone() }
    }

    fn not_caught_up(&self, missing: &[NodeId], ready: &[NodeId]) -> Next {
        let late = missing.iter().find(|id| !ready.contains(id));
        let label = late.map(|id| self.cluster.label(*id)).unwrap_or_default();
        Next::CatchingUp(format!("{label} has not caught up yet: {}", self.aim.reason))
    }

    /// Adds or removes learners once the voters match the target.
    fn learners(&self) -> Next {
        let Self { group, aim: target, .. } = self;
        let is_missing =
            |id: &&NodeId| !group.learners.contains_key(id) && self.cluster.is_alive(**id);
        if let Some(node) = target.learners.iter().find(is_missing) {
            let beside = "the group has only one voter and needs a second copy";
            let reason = match self.number {
                META => "every node holds a replica of meta",
                _ if self.cluster.policy.everywhere => "every node serves every shard",
                _ => beside,
            };
            return Next::Do(Action::AddLearner { node: *node }, reason.to_owned());
        }
        self.drop_surplus_learner()
            .unwrap_or_else(|| target.blocked_by.clone().map_or(Next::Nothing, Next::Blocked))
    }

    fn drop_surplus_learner(&self) -> Option<Next> {
        let node = self.surplus()?;
        let reason = self.cluster.leaving(node).unwrap_or_else(|| "it is not needed".to_owned());
        Some(Next::Do(Action::DropLearner { node }, reason))
    }

    /// Returns an unneeded learner. A learner may still be needed while a voter is lagging or down, while it is down
    /// itself, or while a wanted learner is catching up.
    fn surplus(&self) -> Option<NodeId> {
        let Self { cluster, group, aim: target, .. } = self;
        let late = |id: &NodeId| group.learners.get(id) == Some(&false) && cluster.is_alive(*id);
        let idle =
            |id: &NodeId| !cluster.may_hold(*id) || (cluster.is_alive(*id) && self.is_healthy());
        let wanted = |id: &NodeId| target.learners.contains(id) || target.voters.contains(id);
        let mut spare = group.learners.keys().copied().filter(|id| !wanted(id));
        spare.find(idle).filter(|_| !target.learners.iter().any(late))
    }

    fn act(&self, action: Action) -> Next {
        Next::Do(action, self.aim.reason.clone())
    }
}
