//! Benchmark results: rows with the samples of both sides, targets, and notes.

mod json;
mod stats;
mod table;

use std::time::Duration;

use crate::baseline::Baseline;

pub use json::to_json;
pub use stats::{Summary, median, summary};
pub(crate) use table::number;
pub use table::render;

/// The share by which a result may be worse than the previous build's.
const TOLERANCE: f64 = 0.05;

/// A performance target.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Target {
    /// Lower bound on the median of the pairs' ratios (ours / peer).
    RatioAtLeast(f64),
    /// Upper bound on the median of the pairs' ratios.
    RatioAtMost(f64),
    /// Lower bound on Bellwether's median.
    AtLeast(f64),
    /// Upper bound on Bellwether's median.
    AtMost(f64),
}

/// One workload and metric.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    /// The workload, such as `kill -9 of the leader`.
    pub workload: String,
    /// The metric with its unit, such as `writes/s` or `p99 ms`.
    pub metric: String,
    /// Bellwether's samples, one per pair.
    pub ours: Vec<f64>,
    /// The peer's samples, one per pair. Empty if the metric does not apply to the peer.
    pub peer: Vec<f64>,
    /// The samples of the previous build, one per pair. Empty without `--previous`.
    pub previous: Vec<f64>,
    /// The target, if any.
    pub target: Option<Target>,
    /// The reason the workload or its peer was not run.
    pub not_run: Option<String>,
}

/// Result of comparing a row with its target.
#[derive(Debug, Clone, PartialEq)]
pub enum Verdict {
    /// The target is met.
    Met,
    /// The target is missed.
    Missed,
    /// The row has no target.
    NoTarget,
    /// The target cannot be evaluated, for this reason.
    NotRun(String),
}

/// Describes each side's durability guarantee for an acknowledged write, with sync counts from this run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Durability {
    /// Bellwether's guarantee.
    pub ours: String,
    /// The peer's guarantee.
    pub peer: String,
}

/// The result of a benchmark's `run`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Outcome {
    /// The measurements.
    pub rows: Vec<Row>,
    /// Both sides' durability, where it matters.
    pub durability: Option<Durability>,
    /// Context for interpreting the results: connections, versions, correctness checks.
    pub notes: Vec<String>,
    /// Data that is only in the JSON, such as the time of each round.
    pub extra: Option<serde_json::Value>,
}

/// An outcome with the metadata of its run.
#[derive(Debug, Clone)]
pub struct Report {
    /// The benchmark's number.
    pub number: u32,
    /// Its name.
    pub name: &'static str,
    /// The version of the binary under test.
    pub version: String,
    /// The results, or the reason the benchmark failed.
    pub outcome: Result<Outcome, String>,
    /// Disk and loopback baseline before the run.
    pub before: Baseline,
    /// Disk and loopback baseline after the run.
    pub after: Baseline,
    /// Duration of the run.
    pub took: Duration,
    /// Requested number of pairs.
    pub pairs: usize,
    /// True for a quick run.
    pub quick: bool,
}

impl Row {
    /// A row without samples.
    #[must_use]
    pub fn new(workload: impl Into<String>, metric: impl Into<String>) -> Self {
        Self {
            workload: workload.into(),
            metric: metric.into(),
            ours: Vec::new(),
            peer: Vec::new(),
            previous: Vec::new(),
            target: None,
            not_run: None,
        }
    }

    /// Sets the target.
    #[must_use]
    pub fn target(mut self, target: Target) -> Self {
        self.target = Some(target);
        self
    }

    /// Sets the samples.
    #[must_use]
    pub fn samples(mut self, ours: Vec<f64>, peer: Vec<f64>) -> Self {
        (self.ours, self.peer) = (ours, peer);
        self
    }

    /// Records why the workload or its peer was not run. Existing samples are retained.
    #[must_use]
    pub fn not_run(mut self, reason: impl Into<String>) -> Self {
        self.not_run = Some(reason.into());
        self
    }

    /// Returns the ratio ours / peer of each pair. Empty without a peer; pairs where the peer's value is zero are
    /// skipped.
    #[must_use]
    pub fn ratios(&self) -> Vec<f64> {
        ratios(&self.ours, &self.peer)
    }

    /// Like [`Self::ratios`], against the previous build.
    #[must_use]
    pub fn ratios_to_previous(&self) -> Vec<f64> {
        ratios(&self.ours, &self.previous)
    }

    /// Returns true if the median pair is at most 5 % worse than the previous build. `None` without its samples, or
    /// without a target, which alone tells whether more is better.
    #[must_use]
    pub fn is_within_previous(&self) -> Option<bool> {
        let sign = match self.target? {
            Target::RatioAtMost(_) | Target::AtMost(_) => 1.0,
            Target::RatioAtLeast(_) | Target::AtLeast(_) => -1.0,
        };
        // Differences, because a ratio would hide a count of missed checks that rises from zero.
        let pairs = self.ours.iter().zip(&self.previous);
        let excess: Vec<f64> = pairs
            .map(|(ours, previous)| sign * (ours - previous) - TOLERANCE * previous.abs())
            .collect();
        median(&excess).map(|excess| excess <= 0.0)
    }

    /// Evaluates the target. Without the required samples the result is `NotRun`, never `Met`.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let Some(target) = self.target else {
            return self.not_run.clone().map_or(Verdict::NoTarget, Verdict::NotRun);
        };
        let (samples, met): (Vec<f64>, fn(f64, f64) -> bool) = match target {
            Target::RatioAtLeast(_) => (self.ratios(), |is, goal| is >= goal),
            Target::RatioAtMost(_) => (self.ratios(), |is, goal| is <= goal),
            Target::AtLeast(_) => (self.ours.clone(), |is, goal| is >= goal),
            Target::AtMost(_) => (self.ours.clone(), |is, goal| is <= goal),
        };
        match median(&samples) {
            Some(is) if met(is, target.goal()) => Verdict::Met,
            Some(_) => Verdict::Missed,
            None => {
                Verdict::NotRun(self.not_run.clone().unwrap_or_else(|| "no samples".to_owned()))
            }
        }
    }
}

impl Target {
    /// Returns the target value.
    #[must_use]
    pub fn goal(self) -> f64 {
        match self {
            Self::RatioAtLeast(goal)
            | Self::RatioAtMost(goal)
            | Self::AtLeast(goal)
            | Self::AtMost(goal) => goal,
        }
    }
}

fn ratios(dividends: &[f64], divisors: &[f64]) -> Vec<f64> {
    let ratios = dividends.iter().zip(divisors).map(|(dividend, divisor)| dividend / divisor);
    ratios.filter(|ratio| ratio.is_finite()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_of_the_pairs_ratios_decides() {
        let row = Row::new("w", "writes/s")
            .target(Target::RatioAtLeast(1.5))
            .samples(vec![30.0, 10.0, 16.0], vec![10.0, 10.0, 10.0]);
        assert_eq!(row.verdict(), Verdict::Met);
        let row = row.target(Target::RatioAtLeast(1.7));
        assert_eq!(row.verdict(), Verdict::Missed);
    }

    #[test]
    fn a_peer_that_is_missing_never_passes() {
        let row = Row::new("w", "writes/s")
            .target(Target::RatioAtLeast(1.5))
            .samples(vec![30.0], Vec::new())
            .not_run("etcd: needs Go");
        assert_eq!(row.verdict(), Verdict::NotRun("etcd: needs Go".to_owned()));
    }

    #[test]
    fn zero_peer_value_gives_no_ratio() {
        let row = Row::new("w", "elections").samples(vec![0.0, 1.0], vec![0.0, 0.0]);
        assert!(row.ratios().is_empty());
    }

    #[test]
    fn five_percent_worse_than_the_previous_build_is_tolerated() {
        let is_within = |target, ours, previous| {
            let row = Row::new("w", "m").samples(vec![ours], Vec::new());
            Row { target, previous: vec![previous], ..row }.is_within_previous()
        };
        let cost = Some(Target::RatioAtMost(1.0));
        assert_eq!(is_within(cost, 104.0, 100.0), Some(true));
        assert_eq!(is_within(cost, 106.0, 100.0), Some(false));
        assert_eq!(is_within(cost, 0.0, 0.0), Some(true));
        assert_eq!(is_within(cost, 1.0, 0.0), Some(false));
        let throughput = Some(Target::AtLeast(1.0));
        assert_eq!(is_within(throughput, 200.0, 100.0), Some(true));
        assert_eq!(is_within(throughput, 94.0, 100.0), Some(false));
        assert_eq!(is_within(None, 200.0, 100.0), None);
    }

    #[test]
    fn absolute_target_needs_no_peer() {
        let row = Row::new("w", "p99 ms").target(Target::AtMost(10.0)).samples(vec![9.0], vec![]);
        assert_eq!(row.verdict(), Verdict::Met);
    }
}
