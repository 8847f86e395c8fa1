//! A result in a form that another node can verify.
//!
//! The stores of two nodes may differ in ways that no log position shows: by retention, rollups, evictions and repairs.
//! Invariant: a result is therefore used only if the digest of its input samples equals that of the reader's own.

use std::{sync::Arc, sync::atomic::Ordering::Relaxed, time::Instant};

use base64::{Engine, engine::general_purpose::STANDARD};
use promql::{Error, Series, Steps};
use serde::{Deserialize, Serialize};
use series::{Batch, Datum, Samples};
use xxhash_rust::xxh3::{Xxh3, xxh3_64, xxh3_64_with_seed};

use super::{
    extent::{Evaluator, Extent},
    memory::Entry,
};

#[derive(Serialize, Deserialize)]
struct Portable {
    range: (i64, i64),
    /// The digest covers the samples up to this time.
    settled: i64,
    digest: u128,
    annotations: [Vec<String>; 2],
    /// A packed [`Batch`].
    samples: Vec<u8>,
}

/// Includes the name, so that a value is valid only for the query and the release that wrote it.
fn checksum(name: &str, bytes: &[u8]) -> [u8; 8] {
    xxh3_64_with_seed(bytes, xxh3_64(name.as_bytes())).to_le_bytes()
}

impl Evaluator<'_> {
    /// Encodes an entry, of which others may use the steps up to `settled`. Returns `None` if it is outdated or cannot
    /// be verified.
    pub(super) fn export(&self, name: &str, entry: &Entry, settled: i64) -> Option<String> {
        let Extent { steps, dependence, series, annotations } = &*entry.extent;
        let settled = if dependence.is_per_step { settled.min(steps.end) } else { steps.end };
        let digest = self.digest(steps.start, settled)?;
        if self.store.changed_from(entry.version) <= settled {
            return None;
        }
        let (range, annotations) = ((steps.start, steps.end), annotations.clone());
        let portable = Portable { range, settled, digest, annotations, samples: pack(series) };
        let bytes = postcard::to_vec(&portable).ok()?;
        Some(STANDARD.encode([&checksum(name, &bytes)[..], &bytes].concat()))
    }

    /// Like [`Self::extend`], from the output of [`Self::export`].
    pub(super) fn import(&self, name: &str, text: &str, steps: Steps) -> Option<(Extent, usize)> {
        let bytes = STANDARD.decode(text).ok()?;
        let (_, bytes) =
            bytes.split_first_chunk().filter(|(sum, rest)| **sum == checksum(name, rest))?;
        let Portable { range: (start, end), settled, digest, annotations, samples } =
            postcard::from_bytes(bytes).ok()?;
        let (known, dependence) = (Steps { start, end, ..steps }, self.query.dependence());
        if !dependence.is_per_step && known != steps || self.digest(start, settled)? != digest {
            return None;
        }
        let known = Extent { steps: known, dependence, series: unpack(&samples)?, annotations };
        self.extend(&known, settled.saturating_add(1), steps)
    }

    /// Hashes everything that the steps from `start` to `end` can read.
    fn digest(&self, start: i64, end: i64) -> Option<u128> {
        let (rolled_up, mut hasher) = (self.store.rolled_up(), Xxh3::new());
        let lookback = self.limits.lookback.max(rolled_up.map_or(0, |(_, window)| window));
        let reach = self.query.dependence().reach.filter(|_| start <= end)?;
        let from = start.checked_sub(reach)?.checked_sub(lookback)?;
        for matchers in self.query.selectors() {
            let matchers = self.limits.scope.restrict(matchers);
            let selection = self.store.select(&matchers, from..=end, self.limits.bytes / 2).ok()?;
            hasher.update(format!("{rolled_up:?} {}", selection.is_rolled_up()).as_bytes());
            let read = selection.read(self.limits.bytes / 64, |labels, samples| {
                let about =
                    (Vec::from_iter(labels.iter()), samples.times.len(), &samples.histograms);
                hasher.update(format!("{about:?}").as_bytes());
                for summary in &samples.summaries {
                    hasher.update(format!("{summary:?}").as_bytes());
                }
                let floats =
                    samples.floats().map(|(time, value)| [time.to_le_bytes(), value.to_le_bytes()]);
                hasher.update(floats.collect::<Vec<_>>().as_flattened().as_flattened());
                let is_over =
                    self.limits.cancelled.load(Relaxed) || Instant::now() > self.limits.deadline;
                if is_over { Err(Error::Timeout) } else { Ok(()) }
            });
            read.ok().filter(|()| selection.is_complete())?;
        }
        Some(hasher.digest128())
    }
}

fn pack(series: &[Series]) -> Vec<u8> {
    let mut batch = Batch::default();
    for Series { labels, samples } in series {
        samples.floats().for_each(|(time, value)| batch.push_float(labels, time, value));
        for (time, histogram) in &samples.histograms {
            batch.push(labels.view(), *time, &Datum::Histogram(Box::new((**histogram).clone())));
        }
    }
    batch.pack()
}

fn unpack(packed: &[u8]) -> Option<Vec<Series>> {
    let mut all = Vec::<Series>::new();
    for entry in Batch::unpack(packed).ok()?.entries() {
        if all.last().is_none_or(|last| last.labels.view() != entry.labels) {
            all.push(Series { labels: entry.labels.to_labels(), samples: Samples::default() });
        }
        let samples = &mut all.last_mut()?.samples;
        match entry.datum {
            Datum::Float(value) => samples.push(entry.time, value),
            Datum::Histogram(found) => samples.histograms.push((entry.time, Arc::from(found))),
            Datum::Exemplar(_) | Datum::Metadata(_) => return None,
        }
    }
    Some(all)
}
