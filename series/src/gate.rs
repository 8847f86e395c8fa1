//! Admission control, applied by the node that receives the samples. Replicas then accept everything in the log.
//!
//! Invariant: a rejection affects one sample or one new series. The rest of the request is accepted.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    ops::RangeInclusive,
};

use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64;

use crate::{Batch, Datum, Entry, LabelsRef, NAME, Store, index, store::Inner};

const MOST_LABELS: usize = 128;
const LONGEST_NAME: usize = 1_024;
const LONGEST_VALUE: usize = 4_096;
/// Batches are split at this size, to keep log entries small.
const PORTION: usize = 512 << 10;
/// A series counts against a label's limit for this many milliseconds after its last sample.
const ACTIVE: i64 = 3_600_000;
/// Interval in milliseconds at which a metric's label values are recounted.
const RECOUNT: i64 = 60_000;
/// Maximum number of distinct rejection reasons reported.
const REASONS: usize = 5;

/// Admission limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Maximum age of a sample, in milliseconds.
    pub late: i64,
    /// Maximum distance of a sample into the future, in milliseconds.
    pub early: i64,
    /// Memory limit in bytes for the labels and locations of series.
    pub series_bytes: usize,
    /// Maximum number of values of a label within one metric.
    pub label_values: usize,
    /// Overrides of `label_values`, by label name.
    pub labels: BTreeMap<String, usize>,
}

/// Result of admitting a batch.
#[derive(Debug, Default)]
pub struct Admission {
    /// Accepted entries, split into batches.
    pub taken: Vec<Batch>,
    /// Number of accepted floats.
    pub samples: u64,
    /// Number of accepted histograms.
    pub histograms: u64,
    /// Number of accepted exemplars.
    pub exemplars: u64,
    /// Number of rejected entries.
    pub refused: u64,
    /// Rejection reasons, each with an example series.
    pub reasons: Vec<(String, String)>,
}

impl Admission {
    /// Records rejected entries.
    pub fn refuse(&mut self, count: u64, why: &str, series: impl FnOnce() -> String) {
        self.refused += count;
        if self.reasons.len() < REASONS && self.reasons.iter().all(|(known, _)| known != why) {
            self.reasons.push((why.to_owned(), series().chars().take(200).collect()));
        }
    }

    /// Describes the rejections, or returns `None` if everything was accepted.
    #[must_use]
    pub fn complaint(&self) -> Option<String> {
        let reasons: Vec<_> =
            self.reasons.iter().map(|(why, series)| format!("{why} (such as {series})")).collect();
        (!reasons.is_empty()).then(|| {
            format!("{} rejected, the rest is stored: {}", self.refused, reasons.join("; "))
        })
    }

    fn take(&mut self, entry: &Entry<'_>) {
        match entry.datum {
            Datum::Float(_) => self.samples += 1,
            Datum::Histogram(_) => self.histograms += 1,
            Datum::Exemplar(_) => self.exemplars += 1,
            Datum::Metadata(_) => {}
        }
        if self.taken.last().is_none_or(|batch| batch.size() >= PORTION) {
            self.taken.push(Batch::default());
        }
        let last = self.taken.len() - 1;
        self.taken[last].push(entry.labels, entry.time, &entry.datum);
    }
}

/// Validates samples and enforces cardinality limits.
#[derive(Debug)]
pub struct Gate {
    limits: Limits,
    censuses: Mutex<Censuses>,
}

/// Label values by metric, for metrics that recently had new series.
#[derive(Debug, Default)]
struct Censuses {
    since: i64,
    metrics: HashMap<String, HashMap<String, HashSet<u64>>>,
}

impl Gate {
    /// Creates a controller with these limits.
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self { limits, censuses: Mutex::default() }
    }

    /// Splits a batch into accepted and rejected entries.
    pub fn admit(&self, store: &Store, batch: &Batch, now: i64, admission: &mut Admission) {
        let window = now.saturating_sub(self.limits.late)..=now.saturating_add(self.limits.early);
        let inner = store.inner.read();
        let mut room = self.limits.series_bytes.saturating_sub(inner.series_bytes());
        let mut last: Option<(LabelsRef<'_>, Result<Option<u32>, String>)> = None;
        for entry in batch.entries() {
            let verdict = fault(&entry, &window).map_err(str::to_owned).and_then(|()| {
                if matches!(entry.datum, Datum::Metadata(_) | Datum::Exemplar(_)) {
                    return well_formed(entry.labels).map_err(str::to_owned);
                }
                last.take_if(|(labels, _)| *labels != entry.labels);
                let (_, series) = last.get_or_insert_with(|| {
                    (entry.labels, self.series(&inner, entry.labels, now, &mut room))
                });
                match (series.clone()?.and_then(|id| inner.head.last(id)), &entry.datum) {
                    (Some((time, bits)), Datum::Float(value))
                        if time == entry.time && bits != value.to_bits() =>
                    {
                        Err("the series has another value at this time".to_owned())
                    }
                    _ => Ok(()),
                }
            });
            match verdict {
                Ok(()) => admission.take(&entry),
                Err(why) => admission.refuse(1, &why, || entry.labels.to_string()),
            }
        }
    }

    /// Returns the id of a series, or `None` if it is new and within the limits.
    fn series(
        &self,
        inner: &Inner,
        labels: LabelsRef<'_>,
        now: i64,
        room: &mut usize,
    ) -> Result<Option<u32>, String> {
        if let Some(id) = inner.index.find(labels) {
            return Ok(Some(id));
        }
        well_formed(labels)?;
        let left = room.checked_sub(index::size(labels));
        let left = left.ok_or("there is no memory for new series: see `bellwether series top`, or raise history.memory")?;
        self.count(inner, labels, now)?;
        *room = left;
        Ok(None)
    }

    /// Counts the label values of a new series. Fails if one exceeds its limit.
    fn count(&self, inner: &Inner, labels: LabelsRef<'_>, now: i64) -> Result<(), String> {
        let mut censuses = self.censuses.lock();
        if now.abs_diff(censuses.since) > RECOUNT.cast_unsigned() {
            *censuses = Censuses { since: now, metrics: HashMap::new() };
        }
        let metric = labels.get(NAME);
        let census = censuses.metrics.entry(metric.to_owned()).or_insert_with(|| {
            let mut census = HashMap::new();
            let known =
                inner.index.with(NAME, metric).into_iter().flatten().map(|id| inner.index.get(id));
            known
                .filter(|known| known.last >= now - ACTIVE)
                .for_each(|known| note(&mut census, known.labels.lend()));
            census
        });
        for (name, value) in labels.iter() {
            let most = self.limits.labels.get(name).copied().unwrap_or(self.limits.label_values);
            if census
                .get(name)
                .is_some_and(|values| values.len() >= most && !values.contains(&hash(value)))
            {
                return Err(format!(
                    "label {name} of {metric} has reached its limit of {most} values: drop it, or raise history.limits"
                ));
            }
        }
        note(census, labels);
        Ok(())
    }
}

fn hash(value: &str) -> u64 {
    xxh3_64(value.as_bytes())
}

fn note(census: &mut HashMap<String, HashSet<u64>>, labels: LabelsRef<'_>) {
    for (name, value) in labels.iter().filter(|(name, _)| *name != NAME) {
        match census.get_mut(name) {
            Some(values) => drop(values.insert(hash(value))),
            None => drop(census.insert(name.to_owned(), HashSet::from([hash(value)]))),
        }
    }
}

fn fault(entry: &Entry<'_>, window: &RangeInclusive<i64>) -> Result<(), &'static str> {
    match &entry.datum {
        Datum::Metadata(about)
            if about.kind.len() + about.help.len() + about.unit.len() > LONGEST_VALUE =>
        {
            Err("the metadata are longer than 4,096 bytes")
        }
        Datum::Metadata(_) => Ok(()),
        _ if entry.time < *window.start() => Err("the sample is too old: see history.late"),
        _ if entry.time > *window.end() => {
            Err("the sample is too far in the future: check the sender's clock")
        }
        Datum::Histogram(histogram) => histogram.fault().map_or(Ok(()), Err),
        Datum::Exemplar(exemplar) if exemplar.labels.packed().len() > LONGEST_NAME => {
            Err("the labels of an exemplar are longer than 1,024 bytes")
        }
        Datum::Exemplar(_) | Datum::Float(_) => Ok(()),
    }
}

fn well_formed(labels: LabelsRef<'_>) -> Result<(), &'static str> {
    if labels.get(NAME).is_empty() {
        return Err("the series has no metric name");
    }
    labels.iter().enumerate().try_for_each(|(place, (name, value))| {
        match (name.len(), value.len()) {
            _ if place >= MOST_LABELS => Err("the series has more than 128 labels"),
            (0, _) => Err("a label has no name"),
            (name, _) if name > LONGEST_NAME => {
                Err("the name of a label is longer than 1,024 bytes")
            }
            (_, value) if value > LONGEST_VALUE => {
                Err("the value of a label is longer than 4,096 bytes")
            }
            _ => Ok(()),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Labels;

    const NOW: i64 = 10_000_000;

    fn admit(gate: &Gate, store: &Store, samples: &[(&str, &str, i64, f64)]) -> Admission {
        let (mut batch, mut admission) = (Batch::default(), Admission::default());
        for (metric, user, time, value) in samples {
            batch.push_float(&Labels::of([(NAME, *metric), ("user", *user)]), *time, *value);
        }
        gate.admit(store, &batch, NOW, &mut admission);
        admission.taken.iter().for_each(|batch| store.append(batch));
        admission
    }

    fn gate(series_bytes: usize) -> Gate {
        let labels = BTreeMap::from([("user".to_owned(), 2)]);
        Gate::new(Limits { late: 1_000, early: 100, series_bytes, label_values: 100, labels })
    }

    #[test]
    fn an_explosion_harms_neither_other_metrics_nor_known_series() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path()).unwrap();
        let first =
            admit(&gate(1 << 20), &store, &["a", "b", "c"].map(|user| ("hits", user, NOW, 1.0)));
        assert!(
            first.complaint().unwrap().contains("label user of hits has reached its limit of 2")
        );
        // A new controller, as on another node, counts the series in the store.
        let then = [("hits", "d", NOW, 1.0), ("hits", "a", NOW + 1, 1.0), ("other", "d", NOW, 1.0)];
        let then = admit(&gate(1 << 20), &store, &then);
        assert_eq!((first.samples, then.samples, then.refused), (2, 2, 1));
        let full =
            admit(&gate(10), &store, &[("third", "a", NOW, 1.0), ("hits", "a", NOW + 2, 1.0)]);
        assert!(full.samples == 1 && full.complaint().unwrap().contains("history.memory"));
    }

    #[test]
    fn each_bad_sample_is_refused_with_its_reason() {
        let directory = tempfile::tempdir().unwrap();
        let (store, gate, long) =
            (Store::open(directory.path()).unwrap(), gate(1 << 20), "x".repeat(5_000));
        for (sample, reason) in [
            (("m", "a", NOW, f64::NAN), ""),
            (("m", "a", NOW, f64::NAN), ""),
            (("m", "a", NOW - 5, 1.0), ""),
            (("m", "a", NOW - 5, 2.0), "another value"),
            (("m", "a", NOW - 1_001, 1.0), "too old"),
            (("m", "a", NOW + 101, 1.0), "future"),
            (("", "a", NOW, 1.0), "no metric name"),
            (("m", &*long, NOW, 1.0), "longer than 4,096"),
        ] {
            let complaint = admit(&gate, &store, &[sample]).complaint().unwrap_or_default();
            assert!(
                complaint.contains(reason) && complaint.is_empty() == reason.is_empty(),
                "{complaint}"
            );
        }
    }
}
