//! Caches the series ids of resources, so that a repeated result builds and looks up no labels.
//!
//! Invariant: the store gets the same samples as from [`super::samples`].

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
};

use model::{Millis, WallTime};
use raft::{JournalEntry, ResourceSample};
use series::{Batch, Labels, SeriesIds, SeriesSample, Store};
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// Ids that were not used for this long are evicted. Even an idle resource is journaled at least every three minutes.
const EVICTION_INTERVAL: Millis = Millis::from_secs(300);
/// Two statuses for each of half a million resources, in about 100 MB. Others are looked up each time.
const MAX_CACHED: usize = 1 << 20;
/// Ends each text in the input of a fingerprint. UTF-8 contains neither this byte nor the next one.
const END_OF_TEXT: u8 = 0xff;
const END_OF_LABELS: u8 = 0xfe;

#[derive(Clone, PartialEq, Eq, Hash)]
enum Series {
    Known(u32),
    New(Labels),
}

struct Cached {
    /// In the order of [`super::series`].
    ids: Box<[u32]>,
    is_used: bool,
}

/// Series ids by the fingerprint of a resource's labels, status and metric names.
pub(crate) struct IdCache {
    cached: HashMap<[u8; 16], Cached>,
    generation: u64,
    evicted_at: WallTime,
    /// Random, so that users cannot prepare labels that collide.
    seed: u64,
    /// Reused for the input of each fingerprint.
    buffer: Vec<u8>,
}

impl Default for IdCache {
    fn default() -> Self {
        Self {
            cached: HashMap::new(),
            generation: 0,
            evicted_at: WallTime(0),
            seed: RandomState::new().hash_one(0),
            buffer: Vec::new(),
        }
    }
}

impl IdCache {
    /// Appends an entry's samples of existing series. Returns the others, which the caller must append.
    pub(crate) fn append(&mut self, store: &Store, entry: &JournalEntry, late: Millis) -> Batch {
        let index = store.series_ids();
        self.evict(index.generation(), entry.at);
        let samples = super::samples_by(entry, late, |resource| self.series(&index, resource));
        drop(index);
        let mut known = Vec::with_capacity(samples.len());
        let mut new = Batch::default();
        for SeriesSample { series, time, value } in samples {
            match series {
                Series::Known(series) => known.push(SeriesSample { series, time, value }),
                Series::New(labels) => new.push_float(&labels, time, value),
            }
        }
        if store.append_by_id(self.generation, &known) { new } else { super::samples(entry, late) }
    }

    fn evict(&mut self, generation: u64, now: WallTime) {
        if std::mem::replace(&mut self.generation, generation) != generation {
            self.cached.clear();
        }
        if now.since(self.evicted_at) >= EVICTION_INTERVAL {
            self.evicted_at = now;
            self.cached.retain(|_, cached| std::mem::take(&mut cached.is_used));
            self.cached.shrink_to_fit();
        }
    }

    fn series(&mut self, index: &SeriesIds<'_>, resource: &ResourceSample) -> Vec<Series> {
        let fingerprint = self.fingerprint(resource);
        if let Some(cached) = self.cached.get_mut(&fingerprint) {
            cached.is_used = true;
            return cached.ids.iter().copied().map(Series::Known).collect();
        }
        let mut ids = Vec::new();
        let found = super::series(resource, |labels| {
            let id = index.find(labels);
            ids.extend(id);
            id.map_or_else(|| Series::New(labels.to_labels()), Series::Known)
        });
        if ids.len() == found.len() && self.cached.len() < MAX_CACHED {
            self.cached.insert(fingerprint, Cached { ids: ids.into(), is_used: true });
        }
        found
    }

    /// Hashes everything except the values of the metrics.
    fn fingerprint(&mut self, resource: &ResourceSample) -> [u8; 16] {
        fn write<'a>(buffer: &mut Vec<u8>, texts: impl IntoIterator<Item = &'a str>) {
            for text in texts {
                buffer.extend_from_slice(text.as_bytes());
                buffer.push(END_OF_TEXT);
            }
        }
        let buffer = &mut self.buffer;
        buffer.clear();
        write(buffer, super::identity(resource));
        write(buffer, [resource.status.as_str()]);
        write(buffer, resource.labels.iter().flat_map(|(key, value)| [key, &**value]));
        buffer.push(END_OF_LABELS);
        write(buffer, resource.metrics.iter().map(|(name, _)| name));
        xxh3_128_with_seed(buffer, self.seed).to_le_bytes()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use model::{HealthStatus, Metrics};
    use raft::ResourceUpdate;
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use series::SelectionTooLarge;

    use super::*;
    use crate::resources::{samples, tests::shot};

    fn any_resource(random: &mut StdRng) -> ResourceSample {
        let mut metrics = Metrics::default();
        // The first two are the same series.
        for name in ["a.b", "a_b", "cost:USD"] {
            if random.random() {
                metrics.set(name, random.random());
            }
        }
        let mut resource = shot(HealthStatus::Healthy, metrics);
        match random.random_range(0..6) {
            0 => resource.status = HealthStatus::Critical,
            1 => resource.namespace = Some("x".to_owned()),
            2 => resource.cluster_id = Some("x".to_owned()),
            3 => resource.labels.insert("team/a", "x".into()),
            _ => {}
        }
        resource
    }

    fn contents(store: &Store, series: &[Labels]) -> Vec<String> {
        let mut found = Vec::new();
        let selection = store.select_exact(series, 0..=i64::MAX, usize::MAX).unwrap();
        let read = selection.read(1 << 30, |labels, samples| {
            found.extend(samples.floats().map(|sample| format!("{labels:?} {sample:?}")));
            Ok::<(), SelectionTooLarge>(())
        });
        read.map(|()| found).unwrap()
    }

    #[test]
    fn cached_ids_give_the_same_samples_as_labels_even_after_ids_are_reused() {
        const LATE: Millis = Millis(60);
        let mut random = StdRng::seed_from_u64(1);
        let directories = [0; 2].map(|_| tempfile::tempdir().unwrap());
        let [plain, cached] = directories.each_ref().map(|it| Store::open(it.path()).unwrap());
        let mut cache = IdCache::default();
        for round in 0..4 {
            let mut series = BTreeSet::new();
            for second in 1..=200 {
                let at = WallTime((round * 200 + second) * 1_000);
                let readings = [0; 3].map(|_| ResourceUpdate {
                    before: random.random_ratio(1, 4).then(|| Box::new(any_resource(&mut random))),
                    now: random.random_ratio(7, 8).then(|| any_resource(&mut random)),
                    measured: Some(at.minus(Millis(random.random_range(0..3) * 50))),
                });
                let entry = JournalEntry { at, readings: readings.into(), ..Default::default() };
                let batch = samples(&entry, LATE);
                series.extend(batch.entries().map(|sample| sample.labels.to_labels()));
                plain.append(&batch);
                cached.append(&cache.append(&cached, &entry, LATE));
            }
            let series = Vec::from_iter(series);
            assert!(!cache.cached.is_empty());
            assert_eq!(contents(&cached, &series), contents(&plain, &series));
            assert_eq!(cached.discard_unflushed(), plain.discard_unflushed());
            cached.remove_empty_series();
        }
    }
}
