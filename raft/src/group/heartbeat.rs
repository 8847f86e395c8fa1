//! Sends the heartbeats of all groups that this node leads on one tick, so that they share packets. openraft
//! (0.10.0-alpha.37) spreads its groups over the interval, so each would cost its own packets and wake-ups.

use std::{sync::Arc, time::Duration};

use futures_util::future::FutureExt;
use openraft::{ServerState, type_config::async_runtime::watch::WatchReceiver};
use parking_lot::Mutex;
use tokio::{
    task::{JoinHandle, coop::unconstrained},
    time::{Instant, sleep_until, timeout},
};
use tracing::{info, warn};

use super::{
    Group, Shared,
    heartbeat_gate::HeartbeatGate,
    machine::Raft,
    peer::SnapshotReceiver,
    quiescence::Quiescence,
    slowdown::{Estimator, Factor},
};
use crate::{
    base::timing::{HEARTBEAT, LEASE},
    store::types::StoredVote,
};

/// Time after a tick within which its heartbeats have been sent.
const TICK_WINDOW: Duration = Duration::from_millis(5);
/// Interval on a standalone node, which only watches for a stalled disk and a shortage of CPU.
const STANDALONE_INTERVAL: Duration = Duration::from_secs(1);

/// The time of the last heartbeat tick. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct HeartbeatTick(Arc<Mutex<Option<Instant>>>);

impl HeartbeatTick {
    /// Returns true if all groups are sending their heartbeats right now.
    pub(crate) fn just_began(&self) -> bool {
        self.0.lock().is_some_and(|at| at.elapsed() < TICK_WINDOW)
    }
}

/// The heartbeat task. Dropping it stops the task.
pub(crate) struct HeartbeatTask(JoinHandle<()>);

impl Drop for HeartbeatTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl HeartbeatTask {
    pub(crate) fn start(groups: &[Group], shared: &Shared) -> Self {
        let (heartbeat_tick, sync) = (shared.heartbeat_tick.clone(), shared.workers.sync.clone());
        let slowdown = shared.slowdown.clone();
        let quiescence = Quiescence::of(groups);
        let receiver =
            groups.iter().map(|group| (group.raft.clone(), group.snapshot_receiver.clone()));
        let receiver: Vec<(Raft, SnapshotReceiver)> = receiver.collect();
        let groups = groups.iter().map(|group| (group.raft.clone(), group.gate.clone()));
        let groups: Vec<(Raft, HeartbeatGate)> = groups.collect();
        let state = (groups, receiver, quiescence, slowdown, heartbeat_tick, sync);
        let task = tasks::supervised("raft-heartbeats", state, |state| async move {
            let (groups, receiver, mut quiescence, slowdown, heartbeat_tick, sync) = state;
            let mut estimator = Estimator::new(slowdown.clone());
            let (mut hung, mut starved) = (false, false);
            loop {
                estimator.update(groups.iter().map(|(group, _)| other_voters(group)));
                starved = log_shortage(starved, slowdown.cpu());
                let began = Instant::now();
                *heartbeat_tick.0.lock() = Some(began);
                if std::mem::replace(&mut hung, sync.is_stalled()) != hung {
                    log_disk_stall(hung);
                }
                let is_standalone = quiescence.is_standalone();
                let lease = slowdown.scale(LEASE);
                groups
                    .iter()
                    .for_each(|(group, heartbeat_gate)| heartbeat_gate.update(hung, group, lease));
                for (group, snapshot) in &receiver {
                    snapshot
                        .expire(StoredVote::from(&group.server_metrics().borrow_watched().vote));
                }
                for (group, heartbeat_gate) in groups.iter().filter(|(group, _)| leads(group)) {
                    heartbeat_gate.update_quorum_age(group);
                    if !is_standalone {
                        send_heartbeat(group);
                    }
                }
                if is_standalone && estimator.is_calm() {
                    let _ = timeout(STANDALONE_INTERVAL, quiescence.changed()).await;
                } else {
                    let _measuring = slowdown.stalls().start_timer();
                    sleep_until(began + slowdown.scale(HEARTBEAT)).await;
                }
            }
        });
        Self(tokio::spawn(task))
    }
}

/// Logs the start or the end of a disk stall.
fn log_disk_stall(hung: bool) {
    if hung {
        warn!("the disk is stalled: writes are blocked, and leadership moves to other nodes");
    } else {
        info!("the disk has recovered from its stall");
    }
}

/// Logs the start and the end of a serious CPU shortage, and returns whether one is going on.
fn log_shortage(was: bool, cpu: Factor) -> bool {
    let is = cpu > Factor::ONE && (was || cpu.percent() >= 400);
    if is && !was {
        warn!(
            "this node is short of CPU: failover takes longer, and checks may be missed for overload; give it more CPU, add nodes, or check less often"
        );
    } else if was && !is {
        info!("this node has enough CPU again");
    }
    is
}

fn other_voters(group: &Raft) -> Vec<u64> {
    group.voter_ids().filter(|voter| voter != group.node_id()).collect()
}

fn leads(group: &Raft) -> bool {
    group.server_metrics().borrow_watched().state == ServerState::Leader
}

/// Triggers a heartbeat without waiting. A group with a full queue still has earlier heartbeats pending, and a stopped
/// group has logged its error; neither may block the others.
fn send_heartbeat(group: &Raft) {
    let _ = poll_once(group.trigger().heartbeat());
}

/// Polls a future once, ignoring tokio's cooperative budget, which a task that triggers hundreds of groups would
/// exhaust.
pub(crate) fn poll_once<F: Future>(future: F) -> Option<F::Output> {
    unconstrained(future).now_or_never()
}
