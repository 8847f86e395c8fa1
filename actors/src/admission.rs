//! Load shedding: limits the checks in flight while the node is short of CPU.
//!
//! Checks share their threads with consensus, so a backlog of them delays heartbeats. Schedulers wait here instead. A
//! slot that ends meanwhile costs no CPU: the resource's next report records it as missed for `overload`.
//!
//! Invariant: with enough CPU, nothing is counted and no scheduler waits.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, FutureExt};
use tokio::{
    sync::{Mutex, Notify},
    time::timeout,
};

/// The limit is this divided by the cube of the slowdown: 512 checks at 2, and 64 at 4.
const MAX_IN_FLIGHT: f64 = 4_096.0;
/// The lowest limit.
const MIN_IN_FLIGHT: f64 = 8.0;
/// A probe that takes longer than this times the slowdown waits for its target, not for CPU.
const SLOW_TARGET: Duration = Duration::from_millis(250);
/// Interval at which a waiting scheduler checks if the limit has risen.
const POLL: Duration = Duration::from_millis(200);

/// Shared by all shards of a node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Admission(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    in_flight: AtomicU32,
    released: Notify,
    /// Serves waiting schedulers in order, so that no shard starves.
    queue: Mutex<()>,
}

/// Counts a check as in flight until it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    admission: Admission,
    /// A probe that runs longer than this drops its permit.
    pub(crate) probe_limit: Duration,
}

impl Admission {
    /// Counts a check that starts now, if the node is short of CPU.
    pub(crate) fn enter(&self, slowdown: f64) -> Option<Permit> {
        (slowdown > 1.0).then(|| {
            self.0.in_flight.fetch_add(1, Relaxed);
            Permit { admission: self.clone(), probe_limit: SLOW_TARGET.mul_f64(slowdown) }
        })
    }

    /// Returns true if the caller must await [`Self::ready`] before it starts another check.
    pub(crate) fn is_full(&self, slowdown: f64) -> bool {
        self.0.load(slowdown) >= 1.0
    }

    /// Resolves when half of the limit is free. One shard then starts several checks together, and
    /// their reports share a log entry, which costs more than a check.
    pub(crate) fn ready(
        &self,
        slowdown: impl Fn() -> f64 + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let inner = Arc::clone(&self.0);
        async move {
            let _first = inner.queue.lock().await;
            while inner.load(slowdown()) > 0.5 {
                let _ = timeout(POLL, inner.released.notified()).await;
            }
        }
        .boxed()
    }
}

impl Inner {
    /// The share of the limit that is in use.
    fn load(&self, slowdown: f64) -> f64 {
        let limit = (MAX_IN_FLIGHT / slowdown.powi(3)).max(MIN_IN_FLIGHT);
        f64::from(self.in_flight.load(Relaxed)) / limit
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.admission.0.in_flight.fetch_sub(1, Relaxed);
        self.admission.0.released.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn checks_wait_at_the_limit_until_half_have_ended_or_the_node_recovers() {
        let admission = Admission::default();
        assert!(admission.enter(1.0).is_none());
        let mut permits: Vec<_> = (0..64).map(|_| admission.enter(4.0).unwrap()).collect();
        assert!(admission.is_full(4.0) && !admission.is_full(3.9));
        let mut waiting = admission.ready(|| 4.0);
        permits.truncate(33);
        assert!(timeout(10 * POLL, &mut waiting).await.is_err());
        permits.pop();
        assert!(waiting.now_or_never().is_some());

        let slowdown = Arc::new(AtomicU32::new(16));
        let seen = Arc::clone(&slowdown);
        let mut waiting = admission.ready(move || seen.load(Relaxed).into());
        assert!(timeout(10 * POLL, &mut waiting).await.is_err());
        slowdown.store(2, Relaxed);
        assert!(timeout(2 * POLL, waiting).await.is_ok());
    }
}
