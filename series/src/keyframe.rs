//! Keyframes: the series of a scrape target with one value each, stored once so that later scrapes are [`Delta`]s.
//!
//! Invariants:
//! - a delta depends only on its keyframe, so deltas may be lost, repeated or reordered;
//! - cached series ids are used only while the index has removed no series, because it reuses ids.

use crate::{
    Batch, Corrupt, Datum, LabelsRef, Store,
    codec::delta,
    frame::{Delta, KeyframeId},
    index::Index,
};

/// Id of a series that the store does not have.
const UNKNOWN: u32 = u32::MAX;

/// A keyframe in memory, with the ids of one store in place of labels. Its stored form is a [`Batch`] of floats.
#[derive(Debug)]
pub struct Keyframe {
    pub(crate) values: Box<[f64]>,
    ids: Box<[u32]>,
    /// [`Index::removals`] when the ids were looked up.
    removals: u64,
}

fn values(stored: &Batch) -> Box<[f64]> {
    stored
        .entries()
        .map(|entry| if let Datum::Float(value) = entry.datum { value } else { 0.0 })
        .collect()
}

impl Keyframe {
    /// Loads the stored form.
    #[must_use]
    pub fn new(store: &Store, stored: &Batch) -> Self {
        let mut keyframe = Self { values: values(stored), ids: Box::default(), removals: 0 };
        keyframe.resolve(store, stored.entries().map(|entry| entry.labels));
        keyframe
    }

    /// Looks up the ids again. `series` must be those of the stored form.
    pub fn resolve<'a>(&mut self, store: &Store, series: impl Iterator<Item = LabelsRef<'a>>) {
        let index = &store.inner.read().index;
        self.ids = series.map(|labels| index.find(labels).unwrap_or(UNKNOWN)).collect();
        self.removals = index.removals;
    }

    /// Returns the number of series.
    #[must_use]
    pub fn series(&self) -> usize {
        self.values.len()
    }

    /// Returns the memory use in bytes.
    #[must_use]
    pub fn memory(&self) -> usize {
        2 * size_of::<Self>() + size_of_val(&*self.values) + size_of_val(&*self.ids)
    }

    /// Encodes one optional value per series.
    #[must_use]
    pub fn delta(&self, id: KeyframeId, time: i64, values: &[Option<f64>]) -> Delta {
        Delta { keyframe: id, time, values: delta::write(&self.values, values) }
    }

    /// Pairs values with the ids of their series. Returns `None` unless all of those are valid.
    pub(crate) fn samples<'a>(
        &'a self,
        index: &Index,
        values: &'a [Option<f64>],
    ) -> Option<impl Iterator<Item = (u32, f64)> + use<'a>> {
        let samples = self.ids.iter().zip(values).filter_map(|(id, value)| Some((*id, (*value)?)));
        (self.removals == index.removals && samples.clone().all(|(id, _)| id != UNKNOWN))
            .then_some(samples)
    }
}

impl Delta {
    /// Returns the samples with their labels, given the stored form of the keyframe.
    ///
    /// # Errors
    ///
    /// Fails if the values do not fit the keyframe.
    pub fn expand(&self, stored: &Batch) -> Result<Batch, Corrupt> {
        let mut batch = Batch::default();
        for (entry, value) in stored.entries().zip(delta::read(&values(stored), &self.values)?) {
            if let Some(value) = value {
                batch.push(entry.labels, self.time, &Datum::Float(value));
            }
        }
        Ok(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Labels, NAME};

    fn batch(names: &[&str], time: i64, value: f64) -> Batch {
        let mut batch = Batch::default();
        names.iter().for_each(|name| batch.push_float(&Labels::of([(NAME, *name)]), time, value));
        batch
    }

    #[test]
    fn a_delta_is_never_appended_to_an_unknown_or_reused_id() {
        let directory = tempfile::tempdir().unwrap();
        let (store, stored) = (Store::open(directory.path()).unwrap(), batch(&["a", "b"], 0, 1.0));
        store.append(&batch(&["a"], 1, 1.0));
        let keyframe = Keyframe::new(&store, &stored);
        let [first, both] =
            [None, Some(2.5)].map(|second| keyframe.delta((1, 1), 2, &[Some(2.5), second]));
        assert!(!store.append_delta(&keyframe, &both) && store.append_delta(&keyframe, &first));
        assert_eq!(store.discard_unflushed(), 2);
        store.remove_empty_series();
        store.append(&batch(&["other"], 1, 1.0));
        assert!(!store.append_delta(&keyframe, &first));
        assert!(first.expand(&stored).unwrap().entries().eq(batch(&["a"], 2, 2.5).entries()));
    }
}
