//! The bounded pool in which probes run.
//!
//! Invariant: a target is never blamed for time during which this node was stalled.

use std::{sync::Arc, time::Duration};

use kit::{Probe, ProbeResult};
use model::{Miss, Outcome};
use raft::{Stalls, failpoint};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};

/// Probes enforce their own deadline. One that overruns it by this much is cancelled, and counts as the monitor's
/// failure.
const DEADLINE_GRACE: Duration = Duration::from_secs(1);
const STALLED: &str = "this node stalled";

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

    /// Returns true if a probe timed out, but does not count because this node was stalled.
    #[must_use]
    pub fn is_discounted_timeout(result: &ProbeResult) -> bool {
        matches!(result, ProbeResult::Missed { detail, .. } if detail.starts_with(STALLED))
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
        self.run_extended(probe, timeout, Duration::ZERO, slot_ends).await
    }

    /// Like [`Self::run`], with up to `extension` more of the slot to make up for stalls. Without that, a node that is
    /// always short of CPU would discount every timeout, and never detect a target that hangs.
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
                discount_stall(result, timeout, extension, began.elapsed(), stalled.elapsed())
            }
            Err(_) => {
                let detail = "the probe did not finish by its deadline".to_owned();
                ProbeResult::Missed { reason: Miss::Crashed, detail }
            }
        }
    }
}

/// Converts a timeout during a stall of this node into a missed check: the response may have arrived but not been read
/// (SEMANTICS 4).
fn discount_stall(
    result: ProbeResult,
    timeout: Duration,
    extension: Duration,
    took: Duration,
    stalled: Duration,
) -> ProbeResult {
    let failed = matches!(result, ProbeResult::Concluded { outcome: Outcome::Failed { .. }, .. });
    // A probe reserves at most a tenth of its time for reporting the error.
    let ran_out = took >= timeout - timeout / 10;
    let made_up = took.saturating_sub(timeout).min(extension);
    if failed && ran_out && stalled > timeout / 10 + made_up {
        let (stalled, took) = (stalled.as_millis(), took.as_millis());
        let detail = format!("{STALLED} for {stalled} of the probe's {took} ms");
        return ProbeResult::Missed { reason: Miss::Overload, detail };
    }
    if !failed && made_up > stalled && !matches!(result, ProbeResult::Missed { .. }) {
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
    use model::Metrics;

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
    fn semantics_4_a_timeout_while_the_node_stalls_is_never_the_targets_fault() {
        let ms = Duration::from_millis;
        let judged = |outcome: Outcome, took, stalled| {
            let result = ProbeResult::Concluded { outcome, metrics: Metrics::default() };
            discount_stall(result, ms(1_000), Duration::ZERO, ms(took), ms(stalled))
        };
        let late = || Outcome::critical("timed out");
        let missed = judged(late(), 980, 101);
        assert!(matches!(missed, ProbeResult::Missed { reason: Miss::Overload, .. }), "{missed:?}");
        assert!(Pool::is_discounted_timeout(&missed));
        for (outcome, took, stalled) in
            [(late(), 980, 100), (late(), 300, 200), (Outcome::passed(), 980, 500)]
        {
            let retained = judged(outcome.clone(), took, stalled);
            assert!(matches!(retained, ProbeResult::Concluded { outcome: o, .. } if o == outcome));
        }
    }

    #[test]
    fn semantics_4_an_extension_makes_up_for_stalls_but_not_for_a_slow_target() {
        let ms = Duration::from_millis;
        let counts = |outcome: Outcome, took, stalled| {
            let result = ProbeResult::Concluded { outcome, metrics: Metrics::default() };
            let judged = discount_stall(result, ms(1_000), ms(1_000), ms(took), ms(stalled));
            matches!(judged, ProbeResult::Concluded { .. })
        };
        assert!(counts(Outcome::critical("timed out"), 1_980, 1_000));
        assert!(!counts(Outcome::critical("timed out"), 1_980, 1_100));
        assert!(!counts(Outcome::critical("timed out"), 9_000, 8_000));
        assert!(counts(Outcome::passed(), 1_500, 600));
        assert!(!counts(Outcome::passed(), 1_500, 400));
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
