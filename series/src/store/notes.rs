//! Exemplars and metadata. Both are stored only in memory: senders repeat metadata, and exemplars are useful only for
//! minutes.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use super::Store;
use crate::{Datum, Entry, Exemplar, Labels, Matcher, Metadata, NAME};

/// Memory limit for exemplars. The oldest are evicted first.
const EXEMPLAR_BYTES: usize = 32 << 20;
const MOST_METRICS: usize = 20_000;

#[derive(Debug, Default)]
pub(super) struct Notes {
    exemplars: VecDeque<(Labels, i64, Exemplar)>,
    bytes: usize,
    metadata: BTreeMap<String, Metadata>,
}

fn size((series, _, exemplar): &(Labels, i64, Exemplar)) -> usize {
    80 + series.packed().len() + exemplar.labels.packed().len()
}

impl Notes {
    pub(super) fn take(&mut self, Entry { labels, time, datum }: Entry<'_>) {
        match datum {
            Datum::Exemplar(exemplar) => {
                let kept = (labels.keep(), time, exemplar);
                self.bytes += size(&kept);
                self.exemplars.push_back(kept);
                while self.bytes > EXEMPLAR_BYTES {
                    self.bytes -= self.exemplars.pop_front().as_ref().map_or(self.bytes, size);
                }
            }
            Datum::Metadata(metadata) => {
                let metric = labels.get(NAME);
                if self.metadata.len() < MOST_METRICS || self.metadata.contains_key(metric) {
                    self.metadata.insert(metric.to_owned(), *metadata);
                }
            }
            Datum::Float(_) | Datum::Histogram(_) => {}
        }
    }
}

impl Store {
    /// Returns the metadata by metric name.
    #[must_use]
    pub fn metadata(&self) -> BTreeMap<String, Metadata> {
        self.notes.lock().metadata.clone()
    }

    /// Returns the exemplars in a range for the series that match any of the selectors.
    #[must_use]
    pub fn exemplars(
        &self,
        selectors: &[Vec<Matcher>],
        range: &RangeInclusive<i64>,
    ) -> BTreeMap<Labels, BTreeMap<i64, Exemplar>> {
        let all = self.notes.lock().exemplars.clone();
        let mut found: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for (series, time, exemplar) in all {
            let meets = |matcher: &Matcher| matcher.admits(series.get(&matcher.name));
            if range.contains(&time) && selectors.iter().any(|matchers| matchers.iter().all(meets))
            {
                found.entry(series).or_default().insert(time, exemplar);
            }
        }
        found
    }
}
