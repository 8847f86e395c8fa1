//! The series of one target, cached between scrapes, so that a known line needs no parsing of labels or relabeling.
//!
//! Invariant: between scrapes, the cache holds only the series of the last page and those of the keyframes.

use std::{collections::HashMap, mem};

use series::{Batch, Keyframe, Labels, STALE, Store, frame::KeyframeId};
use wire::exposition::SeriesKey;

use super::keyframes::Renewal;
use crate::failover::Failure;

/// Maximum number of cached lines. Further lines are parsed in every scrape.
const MAX_LINES: usize = 1 << 19;

/// A position in [`Cache::series`], or `None` for a line that relabeling drops.
pub(super) type Position = Option<u32>;

#[derive(Default)]
pub(super) struct Series {
    pub(super) labels: Labels,
    pub(super) now: Presence,
    pub(super) before: Presence,
}

/// The state of a series in one scrape.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Presence {
    #[default]
    Absent,
    /// It has its own timestamps, and gets no staleness marker.
    Untracked,
    /// It gets a staleness marker if it is missing from the next scrape.
    Tracked,
}

#[derive(Default)]
pub(super) struct Cache {
    /// The lines of the last page, in order.
    lines: Vec<(SeriesKey, Position)>,
    /// The series of the keyframes in their order, then all others.
    pub(super) series: Vec<Series>,
    pub(super) keyframes: Vec<(KeyframeId, Keyframe)>,
    pub(super) renewal: Renewal,
    /// True if most lines of the last page were cached.
    pub(super) is_warm: bool,
    /// True if the last sample of `up` was 0.
    pub(super) is_down: bool,
}

/// The lookups of one scrape. Its maps are built only if the page differs from the last one.
#[derive(Default)]
pub(super) struct Lookup {
    lines: Vec<(SeriesKey, Position)>,
    /// The line of the last page that is expected next.
    next: usize,
    hits: usize,
    by_key: HashMap<SeriesKey, usize>,
    by_labels: HashMap<Labels, u32>,
}

impl Lookup {
    pub(super) fn new(cache: &Cache) -> Self {
        Self { lines: Vec::with_capacity(cache.lines.len()), ..Self::default() }
    }

    /// Returns the series of a line that was on the last page.
    pub(super) fn find(&mut self, cache: &Cache, key: SeriesKey) -> Option<Position> {
        if cache.lines.get(self.next).is_none_or(|(expected, _)| *expected != key) {
            if self.by_key.is_empty() {
                self.by_key = cache.lines.iter().map(|(key, _)| *key).zip(0..).collect();
            }
            self.next = *self.by_key.get(&key)?;
        }
        let (_, position) = cache.lines[self.next];
        (self.next, self.hits) = (self.next + 1, self.hits + 1);
        self.record(key, position);
        Some(position)
    }

    /// Adds a new line. Several lines may have the same series.
    pub(super) fn insert(
        &mut self,
        cache: &mut Cache,
        key: Option<SeriesKey>,
        labels: Option<Labels>,
    ) -> Position {
        if self.by_labels.is_empty() {
            self.by_labels = cache.series.iter().map(|one| one.labels.clone()).zip(0..).collect();
        }
        let position = labels.map(|labels| {
            *self.by_labels.entry(labels).or_insert_with_key(|labels| {
                cache.series.push(Series { labels: labels.clone(), ..Series::default() });
                cache.series.len() as u32 - 1
            })
        });
        if let Some(key) = key {
            self.record(key, position);
        }
        position
    }

    fn record(&mut self, key: SeriesKey, position: Position) {
        if self.lines.len() < MAX_LINES {
            self.lines.push((key, position));
        }
    }

    /// Replaces the cached lines by those of this page, which has `samples` of them.
    pub(super) fn finish(mut self, cache: &mut Cache, samples: usize) {
        self.lines.shrink_to_fit();
        (cache.lines, cache.is_warm) = (self.lines, samples > 0 && 2 * self.hits > samples);
    }
}

impl Cache {
    /// Returns true if a failed scrape must write nothing, because the fault is ours. A target that was down stays so,
    /// since a missing `up` would resolve its alerts without evidence.
    pub(super) fn skips(&self, failure: &Failure) -> bool {
        failure.is_own() && !self.is_down
    }

    /// Discards the results of relabeling and of the label limits. The series remain, for their staleness markers.
    pub(super) fn invalidate(&mut self) {
        (self.lines, self.is_warm) = (Vec::new(), false);
    }

    /// Replaces the labels of the series that the store has by the store's copy.
    pub(super) fn share_labels(&mut self, store: &Store) {
        for series in &mut self.series {
            if let Some(interned) = store.interned(&series.labels) {
                series.labels = interned;
            }
        }
    }

    /// Returns the number of series in the keyframes.
    pub(super) fn covered(&self) -> usize {
        self.keyframes.iter().map(|(_, keyframe)| keyframe.series()).sum()
    }

    /// Returns the tracked series of the previous scrape.
    pub(super) fn tracked(&self) -> impl Iterator<Item = &Labels> {
        self.series.iter().filter(|one| one.before == Presence::Tracked).map(|one| &one.labels)
    }

    /// Returns the samples that end all series.
    pub(super) fn stale_markers(&self, time: i64) -> Batch {
        let mut markers = Batch::default();
        self.tracked().for_each(|labels| markers.push_float(labels, time, STALE));
        markers
    }

    /// Notes that this scrape was not stored, so that the next one writes its staleness markers.
    pub(super) fn discard_scrape(&mut self) {
        for series in &mut self.series {
            series.now = match series.before {
                Presence::Tracked => Presence::Tracked,
                Presence::Absent | Presence::Untracked => series.now.min(Presence::Untracked),
            };
        }
    }

    /// Ends a scrape, and evicts the series that it did not have.
    pub(super) fn advance(&mut self) {
        self.series.iter_mut().for_each(|one| one.before = mem::take(&mut one.now));
        let (covered, all) = (self.covered(), 0..self.series.len());
        let is_needed = |at: &usize| *at < covered || self.series[*at].before != Presence::Absent;
        if !(covered..all.end).all(|at| is_needed(&at)) {
            self.reorder(&all.filter(is_needed).collect::<Vec<_>>());
        }
    }

    /// Retains the series at these positions, in this order. They must include the series of every cached line.
    pub(super) fn reorder(&mut self, order: &[usize]) {
        let mut moved = vec![0; self.series.len()];
        order.iter().zip(0..).for_each(|(from, to)| moved[*from] = to);
        self.series = order.iter().map(|from| mem::take(&mut self.series[*from])).collect();
        for position in self.lines.iter_mut().filter_map(|(_, position)| position.as_mut()) {
            *position = moved[*position as usize];
        }
    }
}
