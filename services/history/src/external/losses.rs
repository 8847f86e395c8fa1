//! Counts the samples that never reach the store, and decides when that needs an operator.
//!
//! Invariant: a trickle of rejections raises no alert, because a permanent alert would hide the next outage.

use std::{collections::HashMap, time::Duration};

use series::{Batch, Datum, Labels};
use tokio::time::Instant;
use tracing::warn;

/// A single loss must outlast the minute for which the alert is pending.
const WINDOW: Duration = Duration::from_secs(120);
/// The threshold of `PrometheusRemoteStorageFailures` in Prometheus's mixin.
const MAX_LOST_PERCENT: u64 = 1;
/// Bounds the report that other nodes poll to a few hundred kilobytes.
const MAX_REJECTED_SERIES: usize = 1_000;

#[derive(Clone, Copy)]
pub(crate) enum Loss {
    Overflow,
    Disk,
    Damaged,
    Rejected,
    /// Accepted, but not returned by a query. Only the samples that were read back are counted.
    Discarded,
}

impl Loss {
    pub(super) const ALL: [Self; 5] =
        [Self::Overflow, Self::Disk, Self::Damaged, Self::Rejected, Self::Discarded];

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Overflow => "overflow",
            Self::Disk => "disk",
            Self::Damaged => "damaged",
            Self::Rejected => "rejected",
            Self::Discarded => "discarded",
        }
    }
}

#[derive(Default)]
pub(crate) struct Losses {
    pub(crate) sent: u64,
    /// By [`Loss`].
    pub(super) dropped: [u64; Loss::ALL.len()],
    /// The last two windows with losses, so that the alert does not flap when a new one starts.
    previous: Option<Window>,
    current: Option<Window>,
    /// The time of the last rejection of each series.
    rejected: HashMap<Labels, Instant>,
}

struct Window {
    began: Instant,
    last_loss: Instant,
    sent_before: u64,
    lost: u64,
    /// True if the queue has failed, or the store discards a class of series. Both matter at any rate.
    is_severe: bool,
    description: String,
}

impl Losses {
    pub(crate) fn record(&mut self, loss: Loss, samples: u64, reason: &str) {
        self.add(loss, samples, reason, matches!(loss, Loss::Overflow | Loss::Disk));
    }

    /// Records an accepted series that the store does not return. `is_systematic` is true if it stands for all series of its size,
    /// whose share of the samples is unknown.
    pub(super) fn record_discarded(&mut self, labels: Labels, reason: &str, is_systematic: bool) {
        self.add(Loss::Discarded, 1, reason, is_systematic);
        self.rejected.retain(|_, at| at.elapsed() < WINDOW);
        self.remember(labels);
    }

    fn add(&mut self, loss: Loss, samples: u64, reason: &str, is_severe: bool) {
        if samples == 0 {
            return;
        }
        self.dropped[loss as usize] += samples;
        if let Some(ended) = self.current.take_if(|window| window.began.elapsed() > WINDOW) {
            self.previous = Some(ended);
        }
        let window = self.current.get_or_insert_with(|| {
            warn!(samples, reason, "samples for the external store were dropped");
            Window {
                began: Instant::now(),
                last_loss: Instant::now(),
                sent_before: self.sent,
                lost: 0,
                is_severe: false,
                description: String::new(),
            }
        });
        window.lost += samples;
        window.last_loss = Instant::now();
        if is_severe || !window.is_severe {
            window.is_severe = is_severe;
            window.description = format!("samples were dropped: {reason}");
        }
    }

    /// Remembers the series of a batch of which nothing was stored.
    pub(crate) fn record_series(&mut self, batch: &Batch) {
        self.rejected.retain(|_, at| at.elapsed() < WINDOW);
        for entry in batch.entries() {
            if matches!(entry.datum, Datum::Float(_) | Datum::Histogram(_)) {
                self.remember(entry.labels.to_labels());
            }
        }
    }

    fn remember(&mut self, labels: Labels) {
        if self.rejected.len() < MAX_REJECTED_SERIES || self.rejected.contains_key(&labels) {
            self.rejected.insert(labels, Instant::now());
        }
    }

    pub(super) fn rejected_series(&self) -> Vec<Labels> {
        let recent = self.rejected.iter().filter(|(_, at)| at.elapsed() < WINDOW);
        recent.map(|(labels, _)| labels.clone()).collect()
    }

    /// Describes any recent loss.
    pub(super) fn warning(&self) -> Option<String> {
        self.recent().next().map(|window| window.description.clone())
    }

    /// Describes a recent loss that justifies the alert.
    pub(super) fn problem(&self) -> Option<String> {
        let found = self.recent().find(|window| {
            let total = window.lost + self.sent - window.sent_before;
            window.is_severe || window.lost * 100 > total * MAX_LOST_PERCENT
        });
        found.map(|window| window.description.clone())
    }

    fn recent(&self) -> impl Iterator<Item = &Window> {
        let windows = self.current.iter().chain(&self.previous);
        windows.filter(|window| window.last_loss.elapsed() < WINDOW)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_discarded_series_holds_its_alerts_and_is_a_problem_if_its_size_is_the_cause() {
        let labels = Labels::of([("id", "a")]);
        for is_systematic in [true, false] {
            let mut losses = Losses::default();
            losses.record_discarded(labels.clone(), "why", is_systematic);
            losses.sent += 1_000;
            assert_eq!(losses.problem().is_some(), is_systematic);
            assert!(losses.warning().is_some());
            assert_eq!(losses.rejected_series(), std::slice::from_ref(&labels));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn any_overflow_and_more_than_a_percent_of_rejections_are_a_problem_for_a_while() {
        for (loss, samples, is_problem) in
            [(Loss::Overflow, 1, true), (Loss::Rejected, 10, false), (Loss::Rejected, 11, true)]
        {
            let mut losses = Losses { sent: 1_000_000, ..Losses::default() };
            losses.record(loss, samples, "why");
            losses.sent += 1_000;
            tokio::time::advance(WINDOW * 3 / 4).await;
            assert_eq!(losses.problem().is_some(), is_problem, "{samples}");
            assert_eq!(losses.warning().unwrap(), "samples were dropped: why");
            tokio::time::advance(WINDOW).await;
            assert_eq!(losses.problem(), None);
        }
    }
}
