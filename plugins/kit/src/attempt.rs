//! The attempt behind a probe's result, and the effect that a stall of the node or agent has on that result.
//!
//! Invariant: time for which this process stood still is never a target's timeout or response time (SEMANTICS 4).

use std::sync::Arc;

use model::{
    Metrics, Millis, Miss, Outcome, Policy,
    attempt::{Attempt, Timing},
};

use crate::ProbeResult;

/// A shorter stall is the normal noise of a shared machine, and leaves response times as they were measured.
const MIN_SUBTRACTED_STALL: Millis = Millis(100);
/// The metrics that checks measure with this machine's clock while they wait for the target.
const RESPONSE_TIMES: [&str; 10] = [
    "duration_ms",
    "resolve_ms",
    "connect_ms",
    "tls_ms",
    "first_byte_ms",
    "step_duration_ms",
    "rtt_avg_ms",
    "rtt_max_ms",
    "jitter_ms",
    "delay_ms",
];

impl ProbeResult {
    /// Returns the outcome and the metrics, unless the check was missed.
    #[must_use]
    pub fn measured(&self) -> Option<(&Outcome, &Metrics)> {
        match self {
            Self::Concluded { outcome, metrics } | Self::Diagnosed { outcome, metrics, .. } => {
                Some((outcome, metrics))
            }
            Self::Missed { .. } => None,
        }
    }

    /// Returns the attempt behind the result. A probe that records none has got a response.
    #[must_use]
    pub fn attempt(&self) -> Attempt {
        match self {
            Self::Concluded { outcome, metrics } | Self::Diagnosed { outcome, metrics, .. } => {
                metrics.facts().attempt.unwrap_or_else(|| Attempt::responded(outcome))
            }
            Self::Missed { reason, .. } => Attempt::missed(*reason),
        }
    }

    /// Records the attempt behind the result. That of a missed check follows from its reason.
    #[must_use]
    pub fn with_attempt(mut self, attempt: Attempt) -> Self {
        if let Self::Concluded { metrics, .. } | Self::Diagnosed { metrics, .. } = &mut self {
            metrics.set_attempt(attempt);
        }
        self
    }

    /// Records the attempt of a probe that ran in this process, so that no peer takes its result for one of 0.4.0.
    #[must_use]
    pub fn with_own_attempt(self) -> Self {
        let attempt = self.attempt();
        self.with_attempt(attempt)
    }

    /// Records the timing of the run, and subtracts the stall from the response times. A result that was timed where
    /// it was measured stays unchanged, because a stall on its way here did not affect it.
    #[must_use]
    pub fn timed(mut self, timing: Timing) -> Self {
        let attempt = self.attempt();
        let (Self::Concluded { outcome, metrics } | Self::Diagnosed { outcome, metrics, .. }) =
            &mut self
        else {
            return self;
        };
        // Version 0.4.0 has discounted its own timeouts, and its failures must stay recognisable.
        let is_legacy_failure = !outcome.is_passed() && metrics.facts.is_none();
        if attempt.timing.is_some() || is_legacy_failure {
            return self;
        }
        metrics.set_attempt(Attempt { timing: Some(timing), ..attempt });
        if let Some(stall) = subtracted_stall(timing) {
            let measured = Arc::clone(&metrics.extra);
            for (name, time) in measured.iter().filter(|(name, _)| is_response_time(name)) {
                metrics.set(name, (time - stall).max(0.0));
            }
        }
        self
    }

    /// Converts a failure that a stall may have caused into a missed check.
    #[must_use]
    pub fn discounted(self) -> Self {
        let attempt = self.attempt();
        attempt.timing.filter(|_| attempt.is_stalled()).map_or(self, missed_in_stall)
    }

    /// Like [`Self::discounted`], and also for a pass whose response time may be on either side of a threshold. The
    /// target may have used the time of the stall too, so the corrected time is no evidence of a recovery.
    #[must_use]
    pub fn discounted_for(self, policy: &Policy) -> Self {
        let Some((Outcome::Passed { .. }, metrics)) = self.measured() else {
            return self.discounted();
        };
        let Some(timing) = self.attempt().timing else { return self };
        let Some(stall) = subtracted_stall(timing) else { return self };
        let is_in_doubt = metrics.iter().any(|(name, time)| {
            let limit = policy.threshold_for(name).filter(|_| is_response_time(name));
            limit.is_some_and(|limit| {
                limit.violated(time, None) != limit.violated(time + stall, None)
            })
        });
        if is_in_doubt { missed_in_stall(timing) } else { self }
    }
}

/// Returns milliseconds.
fn subtracted_stall(timing: Timing) -> Option<f64> {
    (timing.stalled >= MIN_SUBTRACTED_STALL).then_some(timing.stalled.0 as f64)
}

fn is_response_time(metric: &str) -> bool {
    let family = metric.split_once(':').map_or(metric, |(family, _)| family);
    RESPONSE_TIMES.contains(&family)
}

fn missed_in_stall(Timing { stalled, took, .. }: Timing) -> ProbeResult {
    let detail = format!("this node stalled for {} of the probe's {} ms", stalled.0, took.0);
    ProbeResult::Missed { reason: Miss::Overload, detail }
}

#[cfg(test)]
mod tests {
    use client::{Phase, ProbeError};

    use super::*;
    use crate::conclude;

    fn stall(stalled: u64) -> Timing {
        let timeout = Millis(5_000);
        Timing { timeout, extension: Millis(0), took: timeout, stalled: Millis(stalled) }
    }

    fn passed() -> ProbeResult {
        let metrics = Metrics::default()
            .with("duration_ms", 3_200.0)
            .with("step_duration_ms:1", 3_100.0)
            .with("disk_latency_ms", 3_500.0);
        conclude(Ok(Outcome::passed()), metrics)
    }

    fn values(result: &ProbeResult) -> [f64; 3] {
        let (_, metrics) = result.measured().unwrap();
        ["duration_ms", "step_duration_ms:1", "disk_latency_ms"].map(|n| metrics.get(n).unwrap())
    }

    #[test]
    fn a_stall_is_subtracted_once_and_only_from_response_times() {
        let corrected = passed().timed(stall(3_000));
        assert_eq!(values(&corrected), [200.0, 100.0, 3_500.0]);
        assert_eq!(corrected.clone().timed(stall(150)), corrected);
        assert_eq!(values(&passed().timed(stall(99))), values(&passed()));
    }

    #[test]
    fn a_timeout_counts_unless_the_node_stalled() {
        let error = ProbeError::timed_out(Phase::Waiting, "192.0.2.1:80");
        let late = conclude(Err(error), Metrics::default());
        assert!(late.clone().timed(stall(0)).discounted().measured().is_some());
        let missed = late.timed(stall(600)).discounted();
        assert_eq!(missed.attempt(), Attempt::missed(Miss::Overload));
    }
}
