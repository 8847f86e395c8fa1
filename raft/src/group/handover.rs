//! Graceful leadership transfer (SEMANTICS 23). First the leader's tasks stop, so that in-flight probes report and
//! sinks store their receipts and cursors. Then writes pause until in-flight entries complete. Finally the new leader
//! takes over and handles the paused writes.

use std::{sync::Arc, time::Duration};

use model::{NodeId, Term};
use tokio::{
    sync::{Mutex, Semaphore, watch},
    time::{Instant, sleep, timeout},
};
use tracing::{debug, warn};

use super::{Group, members::MembershipError};

/// Timeout for the leader's tasks to stop. After it, the transfer counts as unclean.
const TASK_STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for the target voter to catch up while writes are paused.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Timeouts for the old leader to step down and for the new leader to open its term.
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(1);
const TERM_OPEN_TIMEOUT: Duration = Duration::from_millis(300);
/// Maximum number of concurrent transfers per node. More would slow down each of them.
const MAX_CONCURRENT_TRANSFERS: usize = 3;

/// Coordination between a group and its leader's tasks. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct HandOver {
    /// True if the leader's tasks must stop although this node still leads.
    yielding: Arc<watch::Sender<bool>>,
    /// The number of running leader tasks.
    holds: Arc<watch::Sender<usize>>,
    /// True while writes are paused.
    paused: Arc<watch::Sender<bool>>,
    /// Serialises transfers: a concurrent one would reset the flags of the first.
    one_at_a_time: Arc<Mutex<()>>,
}

/// Limits the concurrent transfers of a node's groups.
#[derive(Debug, Clone)]
pub(crate) struct TransferPermits(Arc<Semaphore>);

impl Default for TransferPermits {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_CONCURRENT_TRANSFERS)))
    }
}

/// A guard that a leader task holds until it has stopped. It delays a leadership transfer.
#[derive(Debug)]
pub struct LeadershipGuard(Arc<watch::Sender<usize>>);

impl Drop for LeadershipGuard {
    fn drop(&mut self) {
        self.0.send_modify(|holds| *holds = holds.saturating_sub(1));
    }
}

/// Clears the `yielding` flag when the transfer ends, successfully or not.
struct Yielding<'a>(&'a HandOver);

impl Drop for Yielding<'_> {
    fn drop(&mut self) {
        self.0.yielding.send_replace(false);
    }
}

/// Resumes writes when dropped.
struct Paused<'a>(&'a HandOver);

impl Drop for Paused<'_> {
    fn drop(&mut self) {
        self.0.paused.send_replace(false);
    }
}

impl Default for HandOver {
    fn default() -> Self {
        let no = || Arc::new(watch::Sender::new(false));
        Self { yielding: no(), holds: Arc::default(), paused: no(), one_at_a_time: Arc::default() }
    }
}

impl HandOver {
    /// Subscribes to the flag that pauses writes.
    pub(crate) fn paused(&self) -> watch::Receiver<bool> {
        self.paused.subscribe()
    }
}

impl Group {
    /// Subscribes to the flag that requests the leader's tasks to stop before a transfer.
    pub(crate) fn yielding(&self) -> watch::Receiver<bool> {
        self.handover.yielding.subscribe()
    }

    /// Returns a guard that delays leadership transfers, up to a timeout.
    pub(crate) fn hold(&self) -> LeadershipGuard {
        let holds = &self.handover.holds;
        holds.send_modify(|holds| *holds += 1);
        LeadershipGuard(Arc::clone(holds))
    }

    /// Stops the leader's tasks, then transfers leadership to another voter.
    pub(crate) async fn transfer_gracefully(&self, to: NodeId) -> Result<(), MembershipError> {
        let _exclusive = self.handover.one_at_a_time.lock().await;
        // Check first: stopping the tasks for a transfer that fails would cause missed slots.
        self.check_transfer_target(to)?;
        self.handover.yielding.send_replace(true);
        let _yielding = Yielding(&self.handover);
        let mut holds = self.handover.holds.subscribe();
        if timeout(self.scale(TASK_STOP_TIMEOUT), holds.wait_for(|holds| *holds == 0))
            .await
            .is_err()
        {
            warn!(group = self.number(), to = %to, "leadership is transferred before all work has ended; events may repeat");
        }
        // The semaphore is never closed, so this cannot fail.
        let _permit = self.transfer_permits.0.acquire().await;
        let previous = self.replica.state.read().head.term;
        self.transfer_when_caught_up(to).await?;
        // Wait, or the leader's tasks would briefly restart.
        let mut role = self.role();
        let followed = role.wait_for(|role| !role.is_leader());
        let _ = timeout(self.scale(STEP_DOWN_TIMEOUT), followed).await;
        let _ = timeout(self.scale(TERM_OPEN_TIMEOUT), self.opened_after(previous)).await;
        Ok(())
    }

    /// Pauses writes, and transfers leadership once the target has the whole log.
    async fn transfer_when_caught_up(&self, to: NodeId) -> Result<(), MembershipError> {
        self.handover.paused.send_replace(true);
        debug!(group = self.number(), %to, "transferring leadership");
        let _paused = Paused(&self.handover);
        let until = Instant::now() + self.scale(CATCH_UP_TIMEOUT);
        loop {
            match self.transfer(to).await {
                Err(MembershipError::NotCaughtUp { .. }) if Instant::now() < until => {
                    sleep(self.scale(POLL_INTERVAL)).await;
                }
                done => return done,
            }
        }
    }

    /// Returns once a later term has been opened.
    async fn opened_after(&self, previous: Term) {
        let mut applied = self.replica.applied();
        loop {
            drop(applied.borrow_and_update());
            if self.replica.state.read().head.term > previous || applied.changed().await.is_err() {
                return;
            }
        }
    }
}
