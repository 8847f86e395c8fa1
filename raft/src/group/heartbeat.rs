//! Sends the heartbeats of all groups that this node leads on one tick, so that they share packets. openraft
//! (0.10.2) keeps a separate timer for each group, so each would cost its own packets and wake-ups. Idle
//! groups share one [`renewal`] instead.

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use futures_util::{StreamExt, future::FutureExt, stream::FuturesUnordered};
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
    peer::{PeerTransport, SnapshotReceiver},
    quiescence::Quiescence,
    renewal::{self, Exchange, Lease, Renewals},
    slowdown::{Estimator, Factor, Slowdown},
};
use crate::{
    base::{
        clock::Clock,
        stalls::TIMER_SLACK,
        timing::{HEARTBEAT, LEASE, millis},
    },
    store::{sync::SyncQueue, types::StoredVote},
};

/// Time after a tick within which its heartbeats have been sent.
const TICK_WINDOW: Duration = Duration::from_millis(5);
/// Interval on a standalone node, which only watches for a stalled disk and a shortage of CPU.
const STANDALONE_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which stalls are measured after a late tick: enough ticks for the estimator's average to rise.
const MEASURE_AFTER_LATE_TICK: Duration = Duration::from_secs(2);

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
        let watched = groups.iter().map(|group| Watched {
            raft: group.raft.clone(),
            gate: group.gate.clone(),
            renewals: group.renewals.clone(),
            snapshot: group.snapshot_receiver.clone(),
        });
        let ticker = Ticker {
            groups: watched.collect(),
            quiescence: Quiescence::of(groups),
            slowdown: shared.slowdown.clone(),
            tick: shared.heartbeat_tick.clone(),
            sync: shared.workers.sync.clone(),
            transport: Arc::clone(&shared.transport),
            clock: Arc::clone(&shared.clock),
        };
        Self(tokio::spawn(tasks::supervised("raft-heartbeats", ticker, Ticker::run)))
    }
}

/// The heartbeat task's view of one group.
#[derive(Clone)]
struct Watched {
    raft: Raft,
    gate: HeartbeatGate,
    renewals: Renewals,
    snapshot: SnapshotReceiver,
}

#[derive(Clone)]
struct Ticker {
    groups: Vec<Watched>,
    quiescence: Quiescence,
    slowdown: Slowdown,
    tick: HeartbeatTick,
    sync: SyncQueue,
    transport: Arc<dyn PeerTransport>,
    clock: Arc<dyn Clock>,
}

impl Ticker {
    async fn run(mut self) {
        let mut estimator = Estimator::new(self.slowdown.clone());
        let mut hung = false;
        let mut starved = false;
        let mut measure_until = Instant::now();
        // Bounded, because each exchange times out.
        let mut exchanges = FuturesUnordered::new();
        loop {
            estimator.update(self.groups.iter().map(|group| other_voters(&group.raft)));
            starved = log_shortage(starved, self.slowdown.cpu());
            let began = Instant::now();
            let next = began + self.until_next_tick();
            *self.tick.0.lock() = Some(began);
            if std::mem::replace(&mut hung, self.sync.is_stalled()) != hung {
                log_disk_stall(hung);
            }
            let is_standalone = self.quiescence.is_standalone();
            for (node, leases) in self.tick_groups(hung, is_standalone) {
                exchanges.push(renewal::send(&*self.transport, &self.slowdown, node, leases));
            }
            if is_standalone && estimator.is_calm() {
                let _ = timeout(STANDALONE_INTERVAL, self.quiescence.changed()).await;
                continue;
            }
            // Measuring stalls takes five wake-ups per tick, so it waits for a first sign of them.
            let is_suspect = !estimator.is_calm() || began < measure_until;
            let _measuring = is_suspect.then(|| self.slowdown.stalls().start_timer());
            let mut due = pin!(sleep_until(next));
            loop {
                tokio::select! {
                    biased;
                    Some(exchange) = exchanges.next() => self.record(&exchange),
                    () = &mut due => break,
                }
            }
            if next.elapsed() > TIMER_SLACK {
                measure_until = Instant::now() + MEASURE_AFTER_LATE_TICK;
            }
        }
    }

    /// Takes the phase from the wall clock, so that one wake-up also serves the pollers and the ticks of nearby nodes.
    fn until_next_tick(&self) -> Duration {
        let past = self.clock.wall().0.unsigned_abs() % millis(HEARTBEAT);
        self.slowdown.scale(HEARTBEAT) - Duration::from_millis(past).min(HEARTBEAT / 4)
    }

    /// Sends the heartbeats of the groups that need them, and returns the leases to renew at each node.
    fn tick_groups(&self, hung: bool, is_standalone: bool) -> BTreeMap<u64, Vec<Lease>> {
        let lease = self.slowdown.scale(LEASE);
        let mut leases: BTreeMap<u64, Vec<Lease>> = BTreeMap::new();
        for (number, Watched { raft, gate, renewals, snapshot }) in self.groups.iter().enumerate() {
            let seen = raft.server_metrics().borrow_watched().clone();
            gate.update(hung, raft, renewals, lease);
            snapshot.expire(StoredVote::from(&seen.vote));
            if seen.state != ServerState::Leader {
                continue;
            }
            // A sole voter needs no responses and gets none.
            let is_sole_voter = seen.membership_config.voter_ids().count() < 2;
            let quorum_age = renewals.quorum_age(raft).filter(|_| !is_sole_voter);
            gate.update_quorum_age(quorum_age.unwrap_or_default(), lease);
            if is_standalone {
                continue;
            }
            let idle = renewals.idle_lease(number, raft, lease).filter(|_| !gate.is_closed());
            let Some(idle) = idle else {
                send_heartbeat(raft);
                continue;
            };
            let mut is_asleep = true;
            for (node, _) in seen.membership_config.nodes().filter(|(node, _)| **node != seen.id) {
                leases.entry(*node).or_default().push(idle);
                is_asleep &= renewals.is_asleep(*node);
            }
            if !is_asleep {
                send_heartbeat(raft);
            }
        }
        leases
    }

    fn record(&self, exchange: &Exchange) {
        for (lease, outcome) in &exchange.outcomes {
            let group = &self.groups[lease.group];
            group.renewals.record(&group.raft, exchange, *lease, *outcome);
        }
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
