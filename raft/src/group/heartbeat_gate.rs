//! Stops a leader's heartbeats while its own disk is stalled, so that the others elect a healthy leader.
//!
//! The leader could commit using the followers' disks, but could not persist its own votes and events. If the others
//! have no quorum without it, it continues, because an impaired leader is better than none.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use super::{machine::Raft, renewal::Renewals};

/// Minimum pause, long enough for an election. A shorter one would restart the leader's tasks for nothing.
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// The start of the current heartbeat pause, if any, and the age of the last quorum response. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct HeartbeatGate {
    since: Arc<Mutex<Option<Instant>>>,
    /// Milliseconds since this leader's last quorum response.
    quorum_age_ms: Arc<AtomicU32>,
    lease_lost: Arc<Notify>,
}

impl HeartbeatGate {
    pub(crate) fn is_closed(&self) -> bool {
        self.since.lock().is_some()
    }

    /// Returns the milliseconds since the last quorum response, as of the last tick. It is sent to the followers, whose
    /// state may be equally stale if the leader is isolated.
    pub(crate) fn quorum_age_ms(&self) -> u32 {
        self.quorum_age_ms.load(Relaxed)
    }

    /// Updates the age of the last quorum response. Call it on every heartbeat tick.
    pub(crate) fn update_quorum_age(&self, age: Duration, lease: Duration) {
        self.quorum_age_ms.store(u32::try_from(age.as_millis()).unwrap_or(u32::MAX), Relaxed);
        if age >= lease || self.is_closed() {
            self.lease_lost.notify_one();
        }
    }

    /// Waits for a tick at which this leader has no lease.
    pub(crate) async fn lease_lost(&self) {
        self.lease_lost.notified().await;
    }

    /// Starts or ends the pause, which lasts until the disk recovers. Call it on every heartbeat tick.
    pub(crate) fn update(
        &self,
        disk_hangs: bool,
        raft: &Raft,
        renewals: &Renewals,
        lease: Duration,
    ) {
        let mut since = self.since.lock();
        let begun = since.is_some_and(|at| at.elapsed() < MIN_PAUSE);
        let lasts =
            begun || disk_hangs && (since.is_some() || others_can_lead(raft, renewals, lease));
        *since = if lasts { since.or_else(|| Some(Instant::now())) } else { None };
    }
}

/// Returns true if a quorum that excludes this node has responded within the lease, in both voter sets during joint
/// consensus.
fn others_can_lead(raft: &Raft, renewals: &Renewals, lease: Duration) -> bool {
    let metrics = raft.metrics().borrow_watched().clone();
    let responds = |node: &u64| *node != metrics.id && renewals.has_response(raft, *node, lease);
    let suffice = |voters: &BTreeSet<u64>| {
        2 * voters.iter().filter(|node| responds(node)).count() > voters.len()
    };
    metrics.membership_config.membership().get_joint_config().iter().all(suffice)
}
