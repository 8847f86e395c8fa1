//! Exemplars and metadata. Both are stored only in memory: senders repeat metadata, and exemplars are useful only for
//! minutes.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use super::Store;
use crate::{Datum, Entry, Exemplar, Labels, Matcher, Metadata, NAME, Scope};

/// Memory limit for exemplars. The oldest are evicted first.
const MAX_EXEMPLAR_BYTES: usize = 32 << 20;
/// Applies to the shared metadata, and again to that of all teams together.
const MAX_METADATA_ENTRIES: usize = 20_000;
/// The endings that the series of a metric may add to its name.
const SUFFIXES: [&str; 7] = ["", "_bucket", "_count", "_sum", "_total", "_info", "_created"];

#[derive(Debug, Default)]
pub(super) struct ExemplarsAndMetadata {
    exemplars: VecDeque<(Labels, i64, Exemplar)>,
    bytes: usize,
    metadata: BTreeMap<String, Metadata>,
    /// The metadata that teams have written, by the fixed labels of their scope.
    owned: BTreeMap<Labels, BTreeMap<String, Metadata>>,
}

fn size((series, _, exemplar): &(Labels, i64, Exemplar)) -> usize {
    80 + series.packed().len() + exemplar.labels.packed().len()
}

impl ExemplarsAndMetadata {
    pub(super) fn insert(&mut self, Entry { labels, time, datum }: Entry<'_>) {
        match datum {
            Datum::Exemplar(exemplar) => {
                let retained = (labels.to_labels(), time, exemplar);
                self.bytes += size(&retained);
                self.exemplars.push_back(retained);
                while self.bytes > MAX_EXEMPLAR_BYTES {
                    self.bytes -= self.exemplars.pop_front().as_ref().map_or(self.bytes, size);
                }
            }
            Datum::Metadata(metadata) if labels.iter().any(|(name, _)| name != NAME) => {
                self.insert_owned(&labels.to_labels(), *metadata);
            }
            Datum::Metadata(metadata) => {
                let metric = labels.get(NAME);
                if self.metadata.len() < MAX_METADATA_ENTRIES || self.metadata.contains_key(metric)
                {
                    self.metadata.insert(metric.to_owned(), *metadata);
                }
            }
            Datum::Float(_) | Datum::Histogram(_) => {}
        }
    }

    fn insert_owned(&mut self, labels: &Labels, metadata: Metadata) {
        let (metric, owner) = (labels.name(), labels.filter(|name| name != NAME));
        let total: usize = self.owned.values().map(BTreeMap::len).sum();
        let own = self.owned.get(&owner);
        let has_capacity =
            total < MAX_METADATA_ENTRIES && own.map_or(0, BTreeMap::len) < MAX_METADATA_ENTRIES / 4;
        if has_capacity || own.is_some_and(|own| own.contains_key(metric)) {
            self.owned.entry(owner).or_default().insert(metric.to_owned(), metadata);
        }
    }
}

impl Store {
    pub(super) fn delete_exemplars(&self, deletion: &super::Deletion) {
        let mut all = self.exemplars_and_metadata.lock();
        all.exemplars.retain(|(series, time, _)| !deletion.covers(series.view(), *time));
        all.bytes = all.exemplars.iter().map(size).sum();
    }

    /// Returns the metadata by metric name. A team gets that of the metrics that it has, and prefers its own.
    #[must_use]
    pub fn metadata(&self, scope: &Scope) -> BTreeMap<String, Metadata> {
        let all = self.exemplars_and_metadata.lock();
        let owned = all.owned.iter().filter(|(owner, _)| scope.includes(|name| owner.get(name)));
        let mut found: BTreeMap<_, _> = owned.flat_map(|(_, own)| own.clone()).collect();
        let mut shared = all.metadata.clone();
        // Appending takes the index's lock before this one.
        drop(all);
        if scope.is_all() {
            found.append(&mut shared);
            return found;
        }
        shared.append(&mut found);
        let names =
            self.label_values(NAME, &scope.restrict_any(Vec::new()), &(i64::MIN..=i64::MAX));
        shared.retain(|metric, _| {
            SUFFIXES.iter().any(|suffix| names.contains(&format!("{metric}{suffix}")))
        });
        shared
    }

    /// Returns the exemplars in a range for the series that match any of the selectors.
    #[must_use]
    pub fn exemplars(
        &self,
        selectors: &[Vec<Matcher>],
        range: &RangeInclusive<i64>,
    ) -> BTreeMap<Labels, BTreeMap<i64, Exemplar>> {
        let all = self.exemplars_and_metadata.lock().exemplars.clone();
        let mut found: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for (series, time, exemplar) in all {
            let meets = |matcher: &Matcher| matcher.matches(series.get(&matcher.name));
            if range.contains(&time) && selectors.iter().any(|matchers| matchers.iter().all(meets))
            {
                found.entry(series).or_default().insert(time, exemplar);
            }
        }
        found
    }
}
