//! The restart lock: only one node at a time may be down for a restart.
//!
//! A node requests the lock and waits in a queue in `meta`. The leader of `meta`, which polls all nodes anyway, grants
//! the lock once the cluster can spare the node, and releases it once the node has returned.

mod judge;

use std::{collections::BTreeMap, time::Duration};

use model::NodeId;
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{debug, info};

use super::{Fleet, survey::Survey};
use crate::{
    base::error::ProposeError,
    command::{Asked, Command, Deed, NodeRun, Refusal, Reply, TurnChange},
    group::Role,
    node::propose::knows_all,
    state::Turns,
};
use judge::{Judge, RENEWED};

/// Longer than an election. If `meta` has had no quorum for this long, a node may restart without the lock.
const LOST: Duration = Duration::from_secs(10);

/// The response to a request for the restart lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TurnAnswer {
    /// True if the node may be stopped now.
    pub may_go: bool,
    /// The reason, or what the node is waiting for.
    pub reason: String,
}

/// The time of each node's last renewal through this node, so that not every poll writes a log entry.
#[derive(Debug, Default)]
pub(super) struct Renewals(Mutex<BTreeMap<NodeId, Instant>>);

impl Renewals {
    fn is_due(&self, node: NodeId) -> bool {
        let mut asked = self.0.lock();
        let is_due = asked.get(&node).is_none_or(|at| at.elapsed() >= RENEWED);
        if is_due {
            asked.insert(node, Instant::now());
        }
        is_due
    }
}

impl TurnAnswer {
    fn go(reason: &str) -> Self {
        Self { may_go: true, reason: reason.to_owned() }
    }

    fn wait(reason: String) -> Self {
        Self { may_go: false, reason }
    }
}

impl Fleet {
    /// Returns the holder and the queue of the restart lock, from the local replica.
    pub(crate) fn turns(&self) -> Turns {
        self.groups.meta().replica.state.read().turns.clone()
    }

    /// Requests the restart lock for a node. A waiting node retains its queue position if it polls again within
    /// seconds.
    pub(crate) async fn ask_for_turn(
        &self,
        node: NodeId,
        by: Option<Deed>,
    ) -> Result<Result<TurnAnswer, Refusal>, ProposeError> {
        let (survey, nodes) = (self.survey().await, self.nodes());
        let judge = Judge { nodes: &nodes, survey: &survey, shards: self.groups.shard_count() };
        if judge.others(node).next().is_none() {
            return Ok(Ok(TurnAnswer::go("no other node depends on it")));
        }
        if self.groups.meta().silence().is_none_or(|silence| silence >= LOST) {
            let lost = "the cluster has no majority, so the restart lock cannot be granted";
            return Ok(Ok(TurnAnswer::go(lost)));
        }
        let Some(report) = survey.reports.get(&node) else {
            return Ok(Ok(TurnAnswer::wait(judge.away(node))));
        };
        let run = NodeRun { node, since: report.started };
        let turns = self.turns();
        if turns.has(run) {
            return Ok(Ok(TurnAnswer::go("it holds the restart lock")));
        }
        let waits = turns.waiting.iter().any(|turn| turn.run == run);
        if self.renewals.is_due(node) || !waits {
            let by = by.filter(|_| !waits);
            match self.change_turns(TurnChange::Wait(run), by).await {
                Ok(Ok(())) => {}
                Err(error @ ProposeError::OlderNodes(_)) => return Err(error),
                Err(ProposeError::NotLeader { .. }) => {
                    return Ok(Ok(TurnAnswer::wait("`meta` has no leader now".to_owned())));
                }
                // The error may be transient.
                Err(error) => return Ok(Ok(TurnAnswer::wait(error.to_string()))),
                Ok(Err(refusal)) => return Ok(Err(refusal)),
            }
        }
        Ok(Ok(TurnAnswer::wait(judge.reason(&turns, node))))
    }

    /// Releases a node's restart lock or withdraws its request.
    pub(crate) async fn end_turn(
        &self,
        node: NodeId,
        by: Option<Deed>,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        match self.change_turns(TurnChange::End(node), by).await? {
            // Already released.
            Err(Refusal::NotFound) => Ok(Ok(())),
            ended => Ok(ended),
        }
    }

    async fn change_turns(
        &self,
        change: TurnChange,
        by: Option<Deed>,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let meta = self.groups.meta();
        knows_all(meta)?;
        let command: Command = self.groups.asked(meta, Asked::Turn(change), by)?;
        let answer = meta.propose_anywhere(command.into()).await?;
        match answer.reply {
            Reply::Done => Ok(Ok(())),
            Reply::Refused(refusal) => Ok(Err(refusal)),
            _ => Err(ProposeError::Unknown(answer.shard)),
        }
    }

    /// Grants or releases the lock when due, if this node leads `meta`.
    pub(super) async fn judge_turns(&self, survey: &Survey) {
        let turns = self.turns();
        let Role::Leader(leadership) = self.groups.meta().role_now() else { return };
        if turns == Turns::default() {
            return;
        }
        let nodes = self.nodes();
        let judge = Judge { nodes: &nodes, survey, shards: self.groups.shard_count() };
        let now = leadership.shard_time(self.groups.clock().boot_millis());
        let Some(change) = judge.next(&turns, now) else { return };
        match self.change_turns(change, None).await {
            Ok(Ok(())) => match change {
                TurnChange::Give(run) => info!(node = %run.node, "restart lock granted"),
                TurnChange::End(node) => info!(%node, "restart lock released"),
                TurnChange::Wait(_) => {}
            },
            other => debug!(?change, ?other, "updating the restart lock failed; retrying"),
        }
    }
}
