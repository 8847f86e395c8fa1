//! Inverted index of all series in a store.
//!
//! Invariant: series ids are valid only within this process. Files identify series by their labels.

use std::{collections::HashMap, ops::RangeInclusive};

use roaring::{MultiOps, RoaringBitmap};

use crate::{Labels, LabelsRef, Matcher};

/// Memory overhead of a series in the index and the head, excluding its labels.
const PER_SERIES: usize = 160;
/// Memory overhead of a label value, excluding its text.
const PER_VALUE: usize = 128;

pub(crate) type Values = HashMap<Box<str>, RoaringBitmap>;

/// Maps labels to series ids, and label values to postings lists.
#[derive(Debug, Default)]
pub(crate) struct Index {
    ids: HashMap<Labels, u32>,
    entries: Vec<SeriesEntry>,
    free: Vec<u32>,
    pub(crate) postings: HashMap<Box<str>, Values>,
    pub(crate) bytes: usize,
    /// Number of series removed so far. Ids stay valid while it is unchanged.
    pub(crate) removals: u64,
}

/// A series, and a time range that contains all of its samples.
#[derive(Debug, Clone)]
pub(crate) struct SeriesEntry {
    pub(crate) labels: Labels,
    pub(crate) first: i64,
    pub(crate) last: i64,
    /// The series that was last appended after this one. Only a hint.
    next: u32,
}

impl SeriesEntry {
    pub(crate) fn overlaps(&self, range: &RangeInclusive<i64>) -> bool {
        self.first <= self.last && self.first <= *range.end() && self.last >= *range.start()
    }
}

impl Index {
    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    pub(crate) fn find(&self, labels: LabelsRef<'_>) -> Option<u32> {
        self.ids.get(labels.0).copied()
    }

    /// Like [`Self::find`], but first tries the series that followed `previous` last time. Senders repeat their order,
    /// so that usually saves hashing the labels.
    pub(crate) fn find_after(&self, previous: Option<u32>, labels: LabelsRef<'_>) -> Option<u32> {
        let expected = previous.map(|id| self.get(id).next);
        // A free entry has empty labels.
        expected
            .filter(|id| labels.size() > 0 && self.get(*id).labels.view() == labels)
            .or_else(|| self.find(labels))
    }

    /// Records the order of two series for [`Self::find_after`].
    pub(crate) fn link(&mut self, previous: u32, next: u32) {
        self.entries[previous as usize].next = next;
    }

    pub(crate) fn get(&self, id: u32) -> &SeriesEntry {
        &self.entries[id as usize]
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u32> {
        self.ids.values().copied()
    }

    pub(crate) fn postings_for(&self, name: &str, value: &str) -> Option<&RoaringBitmap> {
        self.postings.get(name)?.get(value)
    }

    /// Returns the id of a series, assigning one if it is new.
    pub(crate) fn get_or_insert(&mut self, labels: LabelsRef<'_>) -> u32 {
        self.find(labels).unwrap_or_else(|| self.add(labels.to_labels()))
    }

    /// Extends the time range of a series.
    pub(crate) fn extend_range(&mut self, id: u32, first: i64, last: i64) {
        let entry = &mut self.entries[id as usize];
        (entry.first, entry.last) = (entry.first.min(first), entry.last.max(last));
    }

    /// Hides a series from lookups by time, until it has a new sample.
    pub(crate) fn clear_range(&mut self, id: u32) {
        let entry = &mut self.entries[id as usize];
        (entry.first, entry.last) = (i64::MAX, i64::MIN);
    }

    /// Returns the series whose last sample is older than `before`, with the memory that removing each would free.
    pub(crate) fn inactive(&self, before: i64) -> impl Iterator<Item = (u32, usize)> {
        self.ids().filter(move |id| self.get(*id).last < before).map(|id| {
            let labels = &self.get(id).labels;
            // Each series accounts for its share of a label value.
            let values = labels.iter().map(|(name, value)| {
                let users = self.postings_for(name, value).map_or(1, |ids| ids.len().max(1));
                (PER_VALUE + value.len()) / users as usize
            });
            (id, size(labels.view()) + values.sum::<usize>())
        })
    }

    fn add(&mut self, labels: Labels) -> u32 {
        let entry =
            SeriesEntry { labels: labels.clone(), first: i64::MAX, last: i64::MIN, next: 0 };
        let id = self.free.pop().unwrap_or(self.entries.len() as u32);
        match self.entries.get_mut(id as usize) {
            Some(slot) => *slot = entry,
            None => self.entries.push(entry),
        }
        for (name, value) in labels.iter() {
            let values = self.postings.entry(name.into()).or_default();
            let ids = values.entry(value.into()).or_insert_with(|| {
                self.bytes += PER_VALUE + value.len();
                RoaringBitmap::new()
            });
            ids.insert(id);
        }
        self.bytes += size(labels.view());
        self.ids.insert(labels, id);
        id
    }

    pub(crate) fn remove(&mut self, id: u32) {
        let labels = std::mem::take(&mut self.entries[id as usize].labels);
        for (name, value) in labels.iter() {
            let Some(values) = self.postings.get_mut(name) else { continue };
            if values.get_mut(value).is_some_and(|ids| ids.remove(id) && ids.is_empty()) {
                values.remove(value);
                self.bytes -= PER_VALUE + value.len();
            }
            if values.is_empty() {
                self.postings.remove(name);
            }
        }
        self.bytes -= size(labels.view());
        self.ids.remove(&labels);
        self.entries[id as usize] =
            SeriesEntry { labels: Labels::default(), first: i64::MAX, last: i64::MIN, next: 0 };
        self.free.push(id);
        self.removals += 1;
    }

    /// Returns the series that match all matchers. At least one matcher must not match the empty value, or the result
    /// is empty.
    pub(crate) fn select(&self, matchers: &[Matcher]) -> RoaringBitmap {
        let mut order: Vec<&Matcher> = matchers.iter().collect();
        order.sort_by_key(|matcher| (matcher.values().is_none(), matcher.matches("")));
        let Some((first, rest)) = order.split_first().filter(|(first, _)| !first.matches(""))
        else {
            return RoaringBitmap::new();
        };
        rest.iter().fold(self.unlike_absent(first), |found, matcher| {
            let values = self.postings.get(&*matcher.name).map_or(0, HashMap::len);
            if matcher.values().is_none() && found.len() < values as u64 {
                let meets = |id: &u32| matcher.matches(self.get(*id).labels.get(&matcher.name));
                found.iter().filter(meets).collect()
            } else if matcher.matches("") {
                found - self.unlike_absent(matcher)
            } else {
                found & self.unlike_absent(matcher)
            }
        })
    }

    /// Returns the series for which a matcher's result differs from its result for a missing label.
    fn unlike_absent(&self, matcher: &Matcher) -> RoaringBitmap {
        let Some(values) = self.postings.get(&*matcher.name) else { return RoaringBitmap::new() };
        if let Some(wanted) = matcher.values() {
            return wanted.iter().filter_map(|value| values.get(&**value)).union();
        }
        let absent = matcher.matches("");
        values
            .iter()
            .filter(|(value, _)| matcher.matches(value) != absent)
            .map(|(_, ids)| ids)
            .union()
    }
}

/// Returns the memory that a series needs if its label values are already indexed.
pub(crate) fn size(labels: LabelsRef<'_>) -> usize {
    PER_SERIES + labels.0.len() + 2 * labels.iter().count()
}
