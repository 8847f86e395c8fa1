//! The bounded pool in which probes run.
//!
//! Invariant: a target is never blamed for time during which this node was stalled.

use std::{sync::Arc, time::Duration};

use kit::{Probe, ProbeResult};
use model::{
    Millis, Miss,
    attempt::{Cause, Timing},
};
use raft::{Stalls, failpoint};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};

/// Probes enforce their own deadline. One that overruns it by this much is cancelled, and counts as the monitor's
/// failure.
const DEADLINE_GRACE: Duration = Duration::from_secs(1);

/// Limits the concurrent probes of all shards on this node.
#[derive(Debug, Clone)]
pub struct Pool {
    permits: Arc<Semaphore>,
    stalls: Stalls,
}

impl Pool {
    /// Creates a pool for this many concurrent probes.
    #[must_use]
    pub fn new(size: usize, stalls: Stalls) -> Self {
        Self { permits: Arc::new(Semaphore::new(size)), stalls }
    }

    /// Runs a probe for at most `timeout`. A probe that gets no permit before its next slot is due is missed for
    /// overload; it is never queued beyond its slot.
    ///
    /// A probe that starts late still gets its full timeout: shortening it would blame the target for this node's
    /// delay.
    pub async fn run(
        &self,
        probe: Arc<dyn Probe>,
        timeout: Duration,
        slot_ends: Instant,
    ) -> ProbeResult {
        self.run_extended(probe, timeout, Duration::ZERO, slot_ends).await.discounted()
    }

    /// Like [`Self::run`], with up to `extension` more of the slot to make up for stalls. Without that, a node that is
    /// always short of CPU would discount every timeout, and never detect a target that hangs.
    ///
    /// The result is only timed, so that other nodes can take over after a stall. The caller must discount it.
    pub(crate) async fn run_extended(
        &self,
        probe: Arc<dyn Probe>,
        timeout: Duration,
        extension: Duration,
        slot_ends: Instant,
    ) -> ProbeResult {
        let permit = timeout_at(slot_ends, self.permits.acquire()).await;
        let (Ok(Ok(_permit)), true) = (permit, Instant::now() < slot_ends) else {
            let detail = "no probe could start before the next slot was due".to_owned();
            return ProbeResult::Missed { reason: Miss::Overload, detail };
        };
        failpoint!("probe-panics");
        let (began, stalled) = (Instant::now(), self.stalls.start_timer());
        let extension = extension.min(slot_ends.saturating_duration_since(began + timeout));
        let deadline = began + timeout + extension;
        match timeout_at(deadline + DEADLINE_GRACE, attempt(probe, deadline)).await {
            Ok(result) => {
                let timing = Timing {
                    timeout: Millis::of(timeout),
                    extension: Millis::of(extension),
                    took: Millis::of(began.elapsed()),
                    stalled: Millis::of(stalled.elapsed()),
                };
                without_late_pass(result, timing).timed(timing)
            }
            Err(_) => {
                let detail = "the probe did not finish by its deadline".to_owned();
                ProbeResult::Missed { reason: Miss::Crashed, detail }
            }
        }
    }
}

/// Discards a pass that used more of the extension than the stall explains: within its timeout it would have failed.
fn without_late_pass(result: ProbeResult, timing: Timing) -> ProbeResult {
    if result.attempt().cause == Cause::Passed && timing.made_up() > timing.stalled {
        let detail = "the target responded only within the time added for a stall".to_owned();
        return ProbeResult::Missed { reason: Miss::Overload, detail };
    }
    result
}

async fn attempt(probe: Arc<dyn Probe>, deadline: Instant) -> ProbeResult {
    if failpoint!("probe-hangs").is_some() {
        std::future::pending::<()>().await;
    }
    probe.run(deadline).await
}

#[cfg(test)]
mod tests {
    use futures_util::future::{BoxFuture, FutureExt};
    use model::{Metrics, Outcome};

    use super::*;

    /// A target that takes half a second to respond.
    struct Slow;

    impl Probe for Slow {
        fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
            async move {
                let responds_at = Instant::now() + Duration::from_millis(500);
                tokio::time::sleep_until(responds_at.min(deadline)).await;
                let outcome = if responds_at <= deadline {
                    Outcome::passed()
                } else {
                    Outcome::critical("timed out")
                };
                ProbeResult::Concluded { outcome, metrics: Metrics::default() }
            }
            .boxed()
        }
    }

    async fn run(pool: &Pool, left: u64) -> ProbeResult {
        let ends = Instant::now() + Duration::from_millis(left);
        pool.run(Arc::new(Slow), Duration::from_secs(1), ends).await
    }

    #[tokio::test(start_paused = true)]
    async fn semantics_4_a_late_start_is_never_the_targets_fault() {
        let result = run(&Pool::new(1, Stalls::watch()), 10).await;
        assert!(matches!(result, ProbeResult::Concluded { outcome, .. } if outcome.is_passed()));
    }

    #[test]
    fn semantics_4_an_extension_makes_up_for_stalls_but_not_for_a_slow_target() {
        let counts = |stalled| {
            let second = Millis(1_000);
            let timing =
                Timing { timeout: second, extension: second, took: Millis(1_500), stalled };
            let passed = kit::conclude(Ok(Outcome::passed()), Metrics::default());
            without_late_pass(passed, timing).measured().is_some()
        };
        assert!(counts(Millis(600)));
        assert!(!counts(Millis(400)));
    }

    #[tokio::test(start_paused = true)]
    async fn an_extension_ends_with_the_slot() {
        let ms = Duration::from_millis;
        let pool = Pool::new(1, Stalls::watch());
        let began = Instant::now();
        let result = pool.run_extended(Arc::new(Slow), ms(200), ms(200), began + ms(300)).await;
        assert!(matches!(result, ProbeResult::Concluded { .. }), "{result:?}");
        assert!((ms(300)..ms(310)).contains(&began.elapsed()));
    }

    #[tokio::test(start_paused = true)]
    async fn probe_without_a_permit_is_missed_for_overload_when_its_slot_ends() {
        let pool = Pool::new(1, Stalls::watch());
        let (first, second) = tokio::join!(run(&pool, 1_000), run(&pool, 100));
        assert!(matches!(first, ProbeResult::Concluded { .. }));
        assert!(matches!(second, ProbeResult::Missed { reason: Miss::Overload, .. }));
    }

    /// A probe that ignores its deadline.
    struct Hung;

    impl Probe for Hung {
        fn run(&self, _deadline: Instant) -> BoxFuture<'_, ProbeResult> {
            std::future::pending().boxed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn hung_probe_is_cancelled_and_releases_its_permit() {
        let (pool, began) = (Pool::new(1, Stalls::watch()), Instant::now());
        let result =
            pool.run(Arc::new(Hung), Duration::from_secs(1), began + Duration::from_secs(9)).await;
        assert!(matches!(result, ProbeResult::Missed { reason: Miss::Crashed, .. }), "{result:?}");
        assert!(
            began.elapsed() <= Duration::from_secs(1) + DEADLINE_GRACE + Duration::from_millis(5)
        );
        assert!(matches!(run(&pool, 1_000).await, ProbeResult::Concluded { .. }));
    }
}
