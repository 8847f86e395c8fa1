//! The recent Xid errors of one GPU.

use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};

/// The time for which an error counts.
const WINDOW: Duration = Duration::from_secs(3_600);
/// One fault can raise the same error for each of a GPU's processors. Errors this close count once.
const BURST: Duration = Duration::from_millis(400);
const MAX_CODES: usize = 256;
/// More than any rule needs.
pub(crate) const MAX_OCCURRENCES: usize = 16;

/// The times at which each code occurred, oldest first.
#[derive(Debug, Clone, Default)]
pub(crate) struct Xids(BTreeMap<u64, VecDeque<Instant>>);

impl Xids {
    pub(crate) fn record(&mut self, code: u64, now: Instant) {
        if self.0.len() >= MAX_CODES && !self.0.contains_key(&code) {
            return;
        }
        let times = self.0.entry(code).or_default();
        if times.back().is_none_or(|last| now.duration_since(*last) >= BURST) {
            times.push_back(now);
        }
        if times.len() > MAX_OCCURRENCES {
            times.pop_front();
        }
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        self.0.retain(|_, times| {
            times.retain(|at| now.duration_since(*at) < WINDOW);
            !times.is_empty()
        });
    }

    /// Returns the code of the latest error.
    pub(crate) fn last(&self) -> Option<u64> {
        self.0.iter().max_by_key(|(_, times)| times.back().copied()).map(|(code, _)| *code)
    }

    /// Iterates over the codes, each with its number of occurrences.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (u64, usize)> {
        self.0.iter().map(|(code, times)| (*code, times.len()))
    }
}
