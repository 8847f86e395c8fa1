//! Validates the records of an upload, and separates results from series.

use std::sync::Arc;

use endpoint::scrape::AgentScrape;
use history::AgentReport;
use kit::series::{Report, Samples};
use link::protocol::{Record, SeriesReport};
use model::{WallTime, agent::LateResult};
use raft::Backfill;
use series::Labels;

use crate::sanitize;

/// Limits of the labels that identify a target, which are added to each of its samples.
const MAX_TARGET_LABELS: usize = 32;
const MAX_TARGET_BYTES: usize = 2_048;

/// The valid records of an upload, and a message for each other one.
#[derive(Default)]
pub(super) struct Sorted {
    pub(super) reports: Vec<AgentReport>,
    pub(super) scrapes: Vec<AgentScrape>,
    pub(super) results: Vec<LateResult>,
    /// The time of the oldest valid record.
    pub(super) oldest: WallTime,
    pub(super) problems: Vec<String>,
}

impl Sorted {
    pub(super) fn of(records: &[Record], now: WallTime) -> Self {
        let mut sorted = Self { oldest: now, ..Self::default() };
        for record in records {
            if let Err(problem) = sorted.add(record, now) {
                sorted.problems.push(problem);
            }
        }
        sorted
    }

    fn add(&mut self, record: &Record, now: WallTime) -> Result<(), String> {
        validate_time(record.at(), now)?;
        match record {
            Record::Result(result) => {
                let LateResult { resource, at, outcome, metrics } = result.clone();
                let (outcome, metrics) = (outcome.sanitized(), sanitize::metrics(metrics));
                self.results.push(LateResult { resource, at, outcome, metrics });
            }
            Record::Scrape(scrape) => self.scrapes.push(scrape.clone()),
            Record::Series { target, at, report } => {
                let (target, report) = (target_labels(target)?, to_report(report));
                self.reports.push(AgentReport { target, time: at.0, report });
            }
        }
        self.oldest = self.oldest.min(record.at());
        Ok(())
    }
}

fn validate_time(at: WallTime, now: WallTime) -> Result<(), String> {
    if at > now.plus(Backfill::MAX_AHEAD) {
        return Err(format!(
            "a record is {} in the future; check the nodes' clocks",
            at.since(now)
        ));
    }
    if at < now.minus(Backfill::MAX_AGE) {
        return Err(format!("a record is older than {}", Backfill::MAX_AGE));
    }
    Ok(())
}

fn target_labels(pairs: &[(String, String)]) -> Result<Labels, String> {
    let bytes: usize = pairs.iter().map(|(name, value)| name.len() + value.len()).sum();
    if pairs.len() > MAX_TARGET_LABELS || bytes > MAX_TARGET_BYTES {
        return Err(format!(
            "a target has more than {MAX_TARGET_LABELS} labels or {MAX_TARGET_BYTES} bytes of them"
        ));
    }
    if pairs.iter().any(|(name, _)| name.is_empty() || name.starts_with("__")) {
        return Err("a target has a label whose name is empty or starts with __".to_owned());
    }
    Ok(Labels::of(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str()))))
}

fn to_report(report: &SeriesReport) -> Report {
    match report {
        SeriesReport::Up(text) => {
            Report::Up(vec![Arc::new(Samples { labels: Vec::new(), text: text.clone() })])
        }
        SeriesReport::Down => Report::Down,
        SeriesReport::Gone => Report::Gone,
    }
}

#[cfg(test)]
mod tests {
    use model::{Metrics, Millis, Outcome};

    use super::*;

    const NOW: WallTime = WallTime(1_000_000_000);

    fn series(at: WallTime, name: &str, value: &str) -> Record {
        let target = vec![(name.to_owned(), value.to_owned())];
        Record::Series { target, at, report: SeriesReport::Down }
    }

    #[test]
    fn an_invalid_record_is_dropped_with_its_reason_and_the_others_stay() {
        let at = NOW.minus(Millis::from_secs(86_400));
        for (record, reason) in [
            (series(NOW.plus(Millis::from_secs(60)), "job", "a"), "1m in the future"),
            (series(WallTime(0), "job", "a"), "older than 7d"),
            (series(NOW, "__name__", "up"), "starts with __"),
            (series(NOW, "job", &"a".repeat(MAX_TARGET_BYTES)), "2048 bytes"),
        ] {
            let sorted = Sorted::of(&[record, series(at, "job", "b")], NOW);
            assert_eq!((sorted.reports.len(), sorted.oldest), (1, at));
            assert!(sorted.problems[0].contains(reason), "{:?}", sorted.problems);
        }
    }

    #[test]
    fn a_result_is_bounded_before_it_enters_the_log() {
        let metrics = (0..1_000).fold(Metrics::default(), |all, n| all.with(&format!("m{n}"), 1.0));
        let metrics = metrics.with("\u{1b}", 1.0);
        let outcome = Outcome::critical("x".repeat(10_000));
        let result = LateResult { resource: "a".parse().unwrap(), at: NOW, outcome, metrics };
        let result = Sorted::of(&[Record::Result(result)], NOW).results.remove(0);
        assert_eq!(result.metrics.iter().count(), model::metrics::MAX_EXTRA);
        assert_eq!(result.metrics.get("\u{1b}"), None);
        assert_eq!(result.outcome, Outcome::critical("x".repeat(model::outcome::MAX_REASON)));
    }
}
