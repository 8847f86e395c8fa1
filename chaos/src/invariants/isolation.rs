//! **S**: overloading or moving one shard has little effect on writes to other shards. Their p99 latency exceeds the
//! baseline (before or after) by at most 20%, or by a fixed allowance for machines with few CPUs.
//!
//! If the two baselines differ by more than that, the machine is too noisy and the invariant is reported as not
//! checked.

use super::CheckResult;
use crate::history::{History, IsolationSamples};

/// Minimum number of writes for a meaningful p99.
const MIN_SAMPLES: usize = 200;

pub(super) fn check(history: &History) -> CheckResult {
    let mut result = CheckResult::default();
    for samples in &history.spared {
        match violation(samples) {
            _ if min_sample_count(samples) < MIN_SAMPLES => {
                let (under, few) = (&samples.under, min_sample_count(samples));
                let reason =
                    format!("{under}: {few} writes were measured, {MIN_SAMPLES} are needed");
                result.not_judged = Some(reason);
            }
            Some(noise) if is_noisy(samples) => result.not_judged = Some(noise),
            problems => result.broken.extend(problems),
        }
    }
    result
}

fn min_sample_count(samples: &IsolationSamples) -> usize {
    let IsolationSamples { before, meanwhile, after, .. } = samples;
    before.len().min(meanwhile.len()).min(after.len())
}

fn violation(samples: &IsolationSamples) -> Option<String> {
    let IsolationSamples { under, before, meanwhile, after, .. } = samples;
    let [before, now, after] = [before, meanwhile, after].map(|latencies| p99(latencies));
    (now > max_allowed(before.max(after), samples)).then(|| {
        format!(
            "{under}: the p99 of writes to other shards was {before} us before, {now} us during and {after} us \
             after the fault"
        )
    })
}

/// Returns true if the two baselines differ by as much as a violation would.
fn is_noisy(samples: &IsolationSamples) -> bool {
    let (before, after) = (p99(&samples.before), p99(&samples.after));
    before.max(after) > max_allowed(before.min(after), samples)
}

/// Returns the maximum allowed latency for a baseline.
fn max_allowed(baseline: u64, samples: &IsolationSamples) -> u64 {
    baseline + (baseline / 5).max(samples.floor)
}

/// Returns the 99th percentile (nearest rank).
fn p99(latencies: &[u64]) -> u64 {
    let mut sorted = latencies.to_vec();
    sorted.sort_unstable();
    let rank = (sorted.len() * 99).div_ceil(100);
    sorted.get(rank.saturating_sub(1)).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_latencies(
        [before, meanwhile, after]: [u64; 3],
        count: usize,
        floor: u64,
    ) -> CheckResult {
        let samples = IsolationSamples {
            under: "a hot shard".to_owned(),
            floor,
            before: vec![before; count],
            meanwhile: vec![meanwhile; count],
            after: vec![after; count],
        };
        check(&History { spared: vec![samples], ..History::default() })
    }

    #[test]
    fn writes_delayed_by_another_shard_are_detected() {
        for (latencies, count, floor, found) in [
            ([10_000, 12_000, 10_000], 200, 0, 0),
            ([10_000, 12_001, 10_000], 200, 0, 1),
            ([10_000, 30_000, 10_000], 200, 20_000, 0),
            ([10_000, 30_001, 10_000], 200, 20_000, 1),
        ] {
            let result = check_latencies(latencies, count, floor);
            assert_eq!(result.broken.len(), found, "{latencies:?} {count} {floor}");
            assert_eq!(result.not_judged, None);
        }
    }

    #[test]
    fn noisy_baseline_or_too_few_samples_is_not_checked() {
        assert!(check_latencies([10_000, 10_000, 10_000], 199, 0).not_judged.is_some());
        let result = check_latencies([10_000, 40_000, 13_000], 200, 0);
        assert!(result.broken.is_empty() && result.not_judged.is_some());
        assert!(check_latencies([10_000, 15_000, 13_000], 200, 0).held());
    }

    #[test]
    fn p99_ignores_the_slowest_percent() {
        let hundred: Vec<u64> = (1..=100).collect();
        assert_eq!((p99(&hundred), p99(&[7]), p99(&[])), (99, 7, 0));
    }
}
