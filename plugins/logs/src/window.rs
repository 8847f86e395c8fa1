//! Turns the findings of consecutive runs into a result. It uses no clock and no I/O.
//!
//! Invariant: a failure is reported until the leader has had enough results to change the health, even if its window
//! has ended by then. Matches count from the time at which they were read, so that late ones get a full window.

use std::collections::VecDeque;

use model::{Metrics, Millis, Outcome, outcome::Severity};
use serde::{Deserialize, Serialize};
use tail::{Gap, MAX_SAMPLES, Redactor, Sample, Scan};

use crate::declared::LogCheck;

/// Matches are merged into this many buckets, so one may count for 0.5 % longer than the window.
const BUCKETS: u64 = 200;

/// The circumstances of a run.
#[derive(Clone, Copy)]
pub(crate) struct Run<'a> {
    pub(crate) check: &'a LogCheck,
    pub(crate) now: u64,
    pub(crate) interval: Millis,
    /// The resource's `failures`.
    pub(crate) failures: u32,
    /// True if the leader waits for the result.
    pub(crate) is_attended: bool,
}

impl Run<'_> {
    /// Returns true if at least two runs are missing since a time.
    pub(crate) fn is_long_after(&self, time: u64) -> bool {
        self.now.saturating_sub(time) > self.interval.0 * 5 / 2
    }

    fn is_in_window(&self, time: u64) -> bool {
        self.now.saturating_sub(time) < self.check.window.0
    }
}

/// Counts the consecutive results in which the leader has received a finding.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Deliveries {
    count: u32,
    last_at: u64,
}

impl Deliveries {
    /// Returns true if this run must still report the finding. One extra result allows for a lost response.
    fn is_due(&mut self, run: &Run<'_>) -> bool {
        if self.count > run.failures {
            return false;
        }
        if run.is_attended {
            self.count = if run.is_long_after(self.last_at) { 1 } else { self.count + 1 };
            self.last_at = run.now;
        }
        true
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Bucket {
    at: u64,
    matches: u64,
}

/// Matches that have failed the check, and that the leader may not know of yet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Undelivered {
    matches: u64,
    deliveries: Deliveries,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct RecentGap {
    gap: Gap,
    at: u64,
    deliveries: Deliveries,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Totals {
    lines: u64,
    matches: u64,
    skipped_bytes: u64,
    dropped_messages: u64,
    gaps: u64,
}

/// The recent findings of a check, and its counters.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Window {
    /// The settings that selected the lines.
    selection: String,
    started_at: u64,
    buckets: VecDeque<Bucket>,
    since_recovery: u64,
    undelivered: Option<Undelivered>,
    expected_at: Option<u64>,
    gap: Option<RecentGap>,
    totals: Totals,
    /// The last matching lines, redacted.
    pub(crate) samples: VecDeque<Sample>,
}

impl Window {
    /// Discards the findings of other settings. So an `ignore` pattern ends a false alarm at once.
    pub(crate) fn select(&mut self, selection: String, now: u64) {
        if self.selection != selection {
            *self = Self { selection, started_at: now, totals: self.totals, ..Self::default() };
        }
    }

    /// Adds the findings of a run, and expires the old ones.
    pub(crate) fn add(&mut self, run: &Run<'_>, scan: &Scan<'_>, redactor: &Redactor) {
        self.totals.lines += scan.lines;
        self.totals.matches += scan.matches;
        self.totals.skipped_bytes += scan.skipped_bytes;
        self.totals.dropped_messages += scan.dropped_messages;
        self.totals.gaps += u64::from(scan.gap.is_some());
        self.expected_at = self.expected_at.max(scan.expected_at);

        // If the clock has gone back, nothing may stay in the future.
        let times = self.buckets.iter_mut().map(|bucket| &mut bucket.at);
        let times = times.chain(self.gap.iter_mut().map(|recent| &mut recent.at));
        for time in times.chain(&mut self.expected_at).chain([&mut self.started_at]) {
            *time = run.now.min(*time);
        }
        self.add_matches(run, scan);

        let has_loss = self.gap.as_ref().is_some_and(|recent| recent.gap.is_loss);
        if let Some(gap) = scan.gap.clone().filter(|gap| gap.is_loss || !has_loss) {
            self.gap = Some(RecentGap { gap, at: run.now, deliveries: Deliveries::default() });
        }
        self.gap.take_if(|recent| !recent.deliveries.is_due(run) && !run.is_in_window(recent.at));

        self.samples.extend(scan.samples.iter().map(|sample| redacted(sample, redactor)));
        self.samples.drain(..self.samples.len().saturating_sub(MAX_SAMPLES));
    }

    fn add_matches(&mut self, run: &Run<'_>, scan: &Scan<'_>) {
        self.buckets.retain(|bucket| run.is_in_window(bucket.at));
        if scan.matches > 0 {
            let width = (run.check.window.0 / BUCKETS).max(1);
            let merged = self.buckets.pop_back_if(|last| last.at / width == run.now / width);
            let matches = scan.matches + merged.map_or(0, |last| last.matches);
            self.buckets.push_back(Bucket { at: run.now, matches });
        }
        self.since_recovery += scan.matches;
        if let Some(before) = scan.recovered_after {
            self.since_recovery = scan.matches - before;
            self.undelivered = None;
        }
        if let Some(failing) = self.failing(run).filter(|_| scan.matches > 0) {
            let pending = self.undelivered.take().map_or(0, |one| one.matches + scan.matches);
            self.undelivered = Some(Undelivered {
                matches: failing.max(pending),
                deliveries: Deliveries::default(),
            });
        }
        self.undelivered.take_if(|undelivered| !undelivered.deliveries.is_due(run));
    }

    fn matches(&self) -> u64 {
        self.buckets.iter().map(|bucket| bucket.matches).sum()
    }

    /// Returns the matches in the window since the last recovery, if they fail the check.
    fn failing(&self, run: &Run<'_>) -> Option<u64> {
        let count = self.matches().min(self.since_recovery);
        (count >= run.check.min_matches.unwrap_or(1)).then_some(count)
    }

    /// Returns the outcome, or the reason that it is unknown. Unreadable input does not hide matches in the rest.
    pub(crate) fn outcome(&self, run: &Run<'_>, scan: &Scan<'_>) -> Result<Outcome, String> {
        let LogCheck { window, expect, severity, quote, .. } = run.check;
        let mut reasons = Vec::new();
        if let Some(count) = self.failing(run) {
            reasons.push(format!("{} in the last {window}", matching_lines(count)));
        } else if let Some(Undelivered { matches, .. }) = &self.undelivered {
            reasons.push(format!("{} before the last {window}", matching_lines(*matches)));
        } else if let Some(problem) = &scan.problem {
            return Err(problem.clone());
        }
        let last_match = self.samples.back().filter(|_| !reasons.is_empty());
        let is_complete = scan.problem.is_none() && !scan.is_behind;
        let is_overdue = !run.is_in_window(self.expected_at.unwrap_or(self.started_at));
        if expect.is_some() && is_overdue && is_complete {
            reasons.push(format!("the expected line has not appeared in the last {window}"));
        }
        let mut severity = (!reasons.is_empty()).then(|| severity.unwrap_or(Severity::Critical));
        reasons.extend(scan.problem.clone());
        if scan.is_behind {
            reasons.push("the log grows faster than it is read".to_owned());
        }
        let gap = self.gap.as_ref().map(|recent| &recent.gap);
        reasons.extend(gap.map(|gap| gap.reason.clone()));
        if scan.is_behind || gap.is_some_and(|gap| gap.is_loss) {
            severity.get_or_insert(Severity::Warning);
        }
        if expect.is_some() && self.expected_at.is_none() && severity.is_none() {
            reasons.push("waiting for the first expected line".to_owned());
        }
        // The quote comes last, because a long reason is cut.
        if let Some(Sample { source, line, following, .. }) = last_match {
            let mut text = format!("last match from {source}");
            if *quote {
                text.extend([": ", line]);
                text.extend(following.iter().flat_map(|line| [" | ", line.trim_start()]));
            }
            reasons.push(text);
        }
        let reason = reasons.join("; ");
        Ok(match severity {
            Some(severity) => Outcome::Failed { severity, reason },
            None => Outcome::Passed { message: reason },
        })
    }

    pub(crate) fn metrics(&self, now: u64, scan: &Scan<'_>) -> Metrics {
        let mut metrics = Metrics::default()
            .with("matches", self.matches() as f64)
            .with("matches_total", self.totals.matches as f64)
            .with("lines_total", self.totals.lines as f64)
            .with("skipped_bytes_total", self.totals.skipped_bytes as f64)
            .with("dropped_messages_total", self.totals.dropped_messages as f64)
            .with("gaps_total", self.totals.gaps as f64);
        // The journal does not tell the size of its backlog.
        if !scan.is_behind || scan.lag_bytes > 0 {
            metrics.set("lag_bytes", scan.lag_bytes as f64);
        }
        if let Some(at) = self.expected_at {
            metrics.set("expected_age_seconds", (now.saturating_sub(at) / 1_000) as f64);
        }
        metrics
    }
}

pub(crate) fn matching_lines(count: u64) -> String {
    format!("{count} matching line{}", if count == 1 { "" } else { "s" })
}

pub(crate) fn redacted(sample: &Sample, redactor: &Redactor) -> Sample {
    Sample {
        source: redactor.clean(&sample.source),
        at: sample.at,
        line: redactor.clean(&sample.line),
        following: sample.following.iter().map(|line| redactor.clean(line)).collect(),
    }
}
