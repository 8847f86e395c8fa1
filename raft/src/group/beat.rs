//! Says at one moment, for every group that this node leads, that its leader lives, so that what is
//! said to another node goes together. openraft (0.10.0-alpha.37) spreads its groups over the
//! interval: each would cost packets and wake-ups of its own.

use std::{sync::Arc, time::Duration};

use futures_util::future::FutureExt;
use openraft::{ServerState, type_config::async_runtime::watch::WatchReceiver};
use parking_lot::Mutex;
use tokio::{
    task::{JoinHandle, coop::unconstrained},
    time::{Instant, sleep_until},
};
use tracing::{info, warn};

use super::{
    Group, Shared,
    machine::Raft,
    peer::Arriving,
    silence::Silence,
    slowdown::{Estimator, Factor},
};
use crate::{
    base::timing::{HEARTBEAT, LEASE},
    store::types::StoredVote,
};

/// So long after a beat began, its messages are on their way.
const BEGINS: Duration = Duration::from_millis(5);

/// When the last beat began. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Beats(Arc<Mutex<Option<Instant>>>);

impl Beats {
    /// Whether what is said now is said by all groups.
    pub(crate) fn just_began(&self) -> bool {
        self.0.lock().is_some_and(|at| at.elapsed() < BEGINS)
    }
}

/// Beats until it is dropped.
pub(crate) struct Beat(JoinHandle<()>);

impl Drop for Beat {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Beat {
    pub(crate) fn start(groups: &[Group], shared: &Shared) -> Self {
        let (beats, sync) = (shared.beats.clone(), shared.workers.sync.clone());
        let slowdown = shared.slowdown.clone();
        let arriving = groups.iter().map(|group| (group.raft.clone(), group.arriving.clone()));
        let arriving: Vec<(Raft, Arriving)> = arriving.collect();
        let groups = groups.iter().map(|group| (group.raft.clone(), group.silence.clone()));
        let groups: Vec<(Raft, Silence)> = groups.collect();
        Self(tokio::spawn(async move {
            let mut estimator = Estimator::new(slowdown.clone());
            let (mut hung, mut starved) = (false, false);
            loop {
                estimator.update(groups.iter().map(|(group, _)| other_voters(group)));
                starved = log_shortage(starved, slowdown.cpu());
                let began = Instant::now();
                *beats.0.lock() = Some(began);
                if std::mem::replace(&mut hung, sync.hangs()) != hung {
                    tell(hung);
                }
                let lease = slowdown.scale(LEASE);
                groups.iter().for_each(|(group, silence)| silence.judge(hung, group, lease));
                for (group, snapshot) in &arriving {
                    snapshot
                        .expire(StoredVote::from(&group.server_metrics().borrow_watched().vote));
                }
                for (group, silence) in groups.iter().filter(|(group, _)| leads(group)) {
                    silence.listen(group);
                    say(group);
                }
                sleep_until(began + slowdown.scale(HEARTBEAT)).await;
            }
        }))
    }
}

/// What [`super::silence`] makes of it, for people.
fn tell(hung: bool) {
    if hung {
        warn!("the disk does not answer: writes wait, and leadership goes to other nodes");
    } else {
        info!("the disk answers again");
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

/// A group whose queue is full has not got to the beats before this one yet, and one that has
/// stopped has said why: neither holds up the others.
fn say(group: &Raft) {
    let _ = at_once(group.trigger().heartbeat());
}

/// What a future gives if it need not wait. tokio makes a task wait that has done much without a
/// pause, which one that tells hundreds of groups has.
pub(crate) fn at_once<F: Future>(future: F) -> Option<F::Output> {
    unconstrained(future).now_or_never()
}
