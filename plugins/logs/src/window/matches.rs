//! The recent matches of one sender.
//!
//! Invariant: only a recovery line of the same sender ends them early.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use tail::Tally;

use super::{Deliveries, Run};

/// Matches are merged into this many buckets, so one may count for 0.5 % longer than the window.
const BUCKETS: u64 = 200;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Matches {
    buckets: VecDeque<Bucket>,
    since_recovery: u64,
    undelivered: Option<Undelivered>,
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

impl Matches {
    /// Drops the matches that have left the window.
    pub(super) fn expire(&mut self, run: &Run<'_>) {
        // If the clock has gone back, nothing may stay in the future.
        for bucket in &mut self.buckets {
            bucket.at = run.now.min(bucket.at);
        }
        self.buckets.retain(|bucket| run.is_in_window(bucket.at));
    }

    pub(super) fn add(&mut self, run: &Run<'_>, tally: Tally) {
        if tally.matches > 0 {
            let width = (run.check.window.0 / BUCKETS).max(1);
            let merged = self.buckets.pop_back_if(|last| last.at / width == run.now / width);
            let matches = tally.matches + merged.map_or(0, |last| last.matches);
            self.buckets.push_back(Bucket { at: run.now, matches });
        }
        self.since_recovery += tally.matches;
        if let Some(before) = tally.recovered_after {
            self.since_recovery = tally.matches - before;
            self.undelivered = None;
        }
    }

    /// Records that the check fails with `new` matches of this sender.
    pub(super) fn start_delivery(&mut self, new: u64) {
        let pending = self.undelivered.take().map_or(0, |one| one.matches + new);
        let matches = self.open().max(pending);
        self.undelivered = Some(Undelivered { matches, deliveries: Deliveries::default() });
    }

    /// Counts this run's result as a delivery.
    pub(super) fn deliver(&mut self, run: &Run<'_>) {
        self.undelivered.take_if(|undelivered| !undelivered.deliveries.is_due(run));
    }

    pub(super) fn in_window(&self) -> u64 {
        self.buckets.iter().map(|bucket| bucket.matches).sum()
    }

    /// Returns the matches in the window since the last recovery.
    pub(super) fn open(&self) -> u64 {
        self.in_window().min(self.since_recovery)
    }

    pub(super) fn undelivered(&self) -> u64 {
        self.undelivered.as_ref().map_or(0, |undelivered| undelivered.matches)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.buckets.is_empty() && self.undelivered.is_none()
    }
}
