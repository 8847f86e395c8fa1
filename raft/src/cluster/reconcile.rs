//! The placement loop: the leader of `meta` polls every node, computes a plan, and sends each step to the leader of its
//! group.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::{join, join_all};
use model::{NodeId, moves::Move};
use parking_lot::Mutex;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};
use tracing::{info, warn};

use super::{
    ClusterManager,
    node_rpc::NodeRequest,
    placement::{self, Action, Plan, Policy, Standing, Step, View},
    survey::Survey,
};
use crate::{
    base::error::ProposeError,
    command::NodeStanding,
    group::{members::MembershipError, report::GroupReport, slowdown::Factor},
    state::NodeRecord,
};

/// Poll interval while nothing moves.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Delay after a step, long enough to observe its effect.
const STEP_DELAY: Duration = Duration::from_millis(100);
/// Timeout of a step. A new replica may have to fetch a snapshot.
const STEP_TIMEOUT: Duration = Duration::from_secs(110);
/// The second phase of a membership change is quick. After this long, its initiator is presumed gone.
const ORPHANED_AFTER: Duration = Duration::from_secs(5);
/// Timeout for completing an interrupted membership change.
const FINISH_TIMEOUT: Duration = Duration::from_secs(10);
/// A replica that lags by at most this many entries counts as caught up.
pub(super) const MAX_CAUGHT_UP_LAG: u64 = 1_000;

/// Returns the policy for the next round.
type PolicyFn = Arc<dyn Fn() -> Policy + Send + Sync>;

/// The current plan, for operators.
#[derive(Debug, Clone, Default)]
pub(crate) struct Moves(Arc<Mutex<Vec<Move>>>);

/// The reconciler's state between rounds.
#[derive(Default)]
struct ReconcilerState {
    /// The time since which each node has been unreachable.
    unreachable_since: BTreeMap<NodeId, Instant>,
    /// The start of each group's membership change.
    changing: BTreeMap<u64, Instant>,
    /// The last logged plan, to avoid logging it again.
    last_logged: String,
}

impl ClusterManager {
    /// Starts the task that tracks this node's strain, and enforces `policy` whenever this node leads `meta`.
    pub(crate) fn reconcile(self: Arc<Self>, policy: PolicyFn) -> JoinHandle<()> {
        let enforce = move |manager: Arc<Self>| manager.enforce(Arc::clone(&policy));
        let tracking = tasks::supervised("raft-fitness", Arc::clone(&self), Self::track_strain);
        let enforcing = tasks::supervised("raft-placement", self, enforce);
        tokio::spawn(async move {
            join(tracking, enforcing).await;
        })
    }

    async fn enforce(self: Arc<Self>, policy: PolicyFn) {
        let mut reconciler_state = ReconcilerState::default();
        while !self.groups.is_closing() {
            let moved = if self.should_reconcile() {
                self.reconcile_once(&policy(), &mut reconciler_state).await
            } else {
                reconciler_state = ReconcilerState::default();
                self.moves.set(Vec::new());
                false
            };
            sleep(if moved { STEP_DELAY } else { POLL_INTERVAL }).await;
        }
    }

    /// Returns the current and the blocked moves, if this node leads `meta`.
    pub(crate) fn moves(&self) -> Vec<Move> {
        self.moves.0.lock().clone()
    }

    /// Returns true if this node leads `meta`, is registered there (it is not right after bootstrap), and is not
    /// stopping (it would transfer leadership back to itself).
    fn should_reconcile(&self) -> bool {
        let meta = self.groups.meta();
        let known = || meta.replica.state.read().nodes.contains_key(&self.groups.node_id());
        let leaving = self.is_leaving();
        meta.role_now().is_leader() && known() && !leaving
    }

    /// Runs one round. Returns true if anything moved.
    async fn reconcile_once(
        &self,
        policy: &Policy,
        reconciler_state: &mut ReconcilerState,
    ) -> bool {
        let survey = self.survey().await;
        if !self.should_reconcile() {
            return false;
        }
        let view = view(&self.nodes(), &survey, self.groups.shard_count(), reconciler_state);
        self.finish_changes(&survey, reconciler_state).await;
        let overloaded = self.groups.slowdown().factor() >= Factor::from_percent(200);
        let fitness = self.fitness(&survey);
        let plan = placement::plan(&view, &Policy { overloaded, fitness, ..policy.clone() });
        reconciler_state.log_plan(&plan);
        self.moves.set(plan.moves());
        self.reconcile_restart_lock(&survey).await;
        let steps = plan.steps.iter().map(|step| self.execute_step(step, &survey));
        join_all(steps).await.contains(&true)
    }

    /// Completes membership changes whose initiator is gone.
    async fn finish_changes(&self, survey: &Survey, reconciler_state: &mut ReconcilerState) {
        for (group, leader) in reconciler_state.orphans(survey, self.groups.shard_count()) {
            let request = NodeRequest::Finish { group };
            let done = if leader == self.groups.node_id() {
                self.finish_change(group).await.map_err(|error| error.to_string())
            } else {
                self.request_node(leader, &request, FINISH_TIMEOUT).await.map(|_| ())
            };
            match done {
                Ok(()) => info!(group, "an interrupted membership change was completed"),
                Err(reason) => {
                    warn!(group, reason, "an interrupted membership change is not complete yet");
                }
            }
        }
    }

    /// Executes one step on the leader of its group. Returns true on success.
    async fn execute_step(&self, step: &Step, survey: &Survey) -> bool {
        let Some((leader, _)) = survey.leader_of(step.group) else { return false };
        let done = if leader == self.groups.node_id() {
            self.change(step.group, &step.action).await.map_err(|error| error.to_string())
        } else {
            let request = NodeRequest::Change { group: step.group, action: step.action.clone() };
            self.request_node(leader, &request, STEP_TIMEOUT).await.map(drop)
        };
        if let Err(reason) = &done {
            warn!(group = step.group, node = %leader, reason, "moving a replica failed; retrying");
        }
        done.is_ok()
    }

    /// Changes the replicas of a group that this node leads.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub(crate) async fn change(&self, group: u64, action: &Action) -> Result<(), MembershipError> {
        let group = self.group_of(group)?;
        match action {
            Action::AddLearner { node } => group.add_learner(*node).await,
            Action::DropLearner { node } => group.drop_learner(*node).await,
            Action::SetVoters { voters } => group.set_voters(voters).await,
            Action::Transfer { to } => group.transfer_gracefully(*to).await,
        }
    }

    /// Completes an interrupted membership change of a group that this node leads.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub(crate) async fn finish_change(&self, group: u64) -> Result<(), MembershipError> {
        self.group_of(group)?.finish_change().await
    }

    /// Returns how many groups a node leads, or 0 if it does not respond.
    pub(crate) async fn leader_count(&self, node: NodeId) -> usize {
        let survey = self.survey().await;
        let report = survey.reports.get(&node);
        report.map_or(0, |report| report.groups.values().filter(|group| group.leads).count())
    }

    /// Returns the groups that would lose their quorum or their only replica without this node.
    pub(crate) async fn groups_needing(&self, node: NodeId) -> Result<Vec<u64>, ProposeError> {
        let survey = self.survey().await;
        let groups = 0..=u64::from(self.groups.shard_count());
        let lost = groups.filter(|group| {
            let Some(found) = survey.latest_of(*group) else { return true };
            let votes = found.voters.contains(&node) || found.former.contains(&node);
            votes && survey.spare_voters(*group, &[node]).is_none()
        });
        Ok(lost.collect())
    }
}

impl Moves {
    fn set(&self, moves: Vec<Move>) {
        *self.0.lock() = moves;
    }
}

impl ReconcilerState {
    fn down_for(&mut self, node: NodeId, responds: bool) -> Option<Duration> {
        if responds {
            self.unreachable_since.remove(&node);
            return None;
        }
        Some(self.unreachable_since.entry(node).or_insert_with(Instant::now).elapsed())
    }

    /// Returns the groups whose membership change has been abandoned, with their leaders.
    fn orphans(&mut self, survey: &Survey, shards: u32) -> Vec<(u64, NodeId)> {
        let groups = (0..=u64::from(shards)).filter_map(|group| {
            let (leader, found) = survey.leader_of(group)?;
            found.changing.then_some((group, leader))
        });
        let changing: BTreeMap<u64, NodeId> = groups.collect();
        self.changing.retain(|group, _| changing.contains_key(group));
        let old = changing.into_iter().filter(|(group, _)| {
            let since = self.changing.entry(*group).or_insert_with(Instant::now);
            since.elapsed() > ORPHANED_AFTER
        });
        old.collect()
    }

    fn log_plan(&mut self, plan: &Plan) {
        let text = plan.to_string();
        if text != self.last_logged {
            for line in text.lines() {
                info!("placement: {line}");
            }
            self.last_logged = text;
        }
    }
}

fn view(
    nodes: &[(NodeId, NodeRecord)],
    survey: &Survey,
    shards: u32,
    reconciler_state: &mut ReconcilerState,
) -> View {
    let nodes = nodes.iter().map(|(id, record)| {
        let away = reconciler_state.down_for(*id, survey.reports.contains_key(id));
        (*id, node_of(record, away))
    });
    let groups = (0..=u64::from(shards)).filter_map(|number| {
        let leader = survey.leader_of(number).map(|(leader, _)| leader);
        survey.latest_of(number).map(|found| (number, group_of(found, leader)))
    });
    View { nodes: nodes.collect(), groups: groups.collect() }
}

fn node_of(record: &NodeRecord, down_for: Option<Duration>) -> placement::Node {
    placement::Node {
        name: record.facts.name.clone(),
        region: record.facts.region.clone(),
        zone: record.facts.zone.clone(),
        standing: match record.standing {
            NodeStanding::Active => Standing::Active,
            NodeStanding::Draining => Standing::Draining,
            NodeStanding::Removed => Standing::Removed,
        },
        down_for,
    }
}

fn group_of(found: &GroupReport, leader: Option<NodeId>) -> placement::Group {
    let is_caught_up = |node: &NodeId| {
        let has = found.matched.get(node).copied().unwrap_or(0);
        Some(*node) == leader || has.saturating_add(MAX_CAUGHT_UP_LAG) >= found.last
    };
    placement::Group {
        voters: found.voters.clone(),
        learners: found.learners.iter().map(|node| (*node, is_caught_up(node))).collect(),
        leader,
        changing: found.changing,
        lagging: found.voters.iter().copied().filter(|node| !is_caught_up(node)).collect(),
    }
}
