//! Admission control, applied by the node that receives the samples. Replicas then accept everything in the log.
//!
//! Invariant: a rejection affects one sample or one new series. The rest of the request is accepted.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    ops::RangeInclusive,
};

use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    Batch, Datum, DroppedSeries, Entry, Keyframe, LabelsRef, NAME, OWNER, Scope, Store, index,
    store::Inner,
};

const MAX_LABELS: usize = 128;
const MAX_NAME_BYTES: usize = 1_024;
const MAX_VALUE_BYTES: usize = 4_096;
/// Batches are split at this size, to keep log entries small.
pub const BATCH_SPLIT_BYTES: usize = 512 << 10;
/// A series is active for this many milliseconds after its last sample.
pub(crate) const ACTIVE_WINDOW_MS: i64 = 3_600_000;
/// The series that tells whether a target can be scraped. It has a memory budget of its own.
pub(crate) const UP: &str = "up";
/// Assumed memory use of an existing [`UP`] series.
const UP_BYTES: usize = 256;
/// Interval in milliseconds at which the memory of inactive series is measured again.
const MEASURE_INTERVAL_MS: u64 = 1_000;
/// Interval in milliseconds at which a metric's label values are recounted.
const RECOUNT_INTERVAL_MS: i64 = 60_000;
/// Maximum number of distinct rejection reasons reported.
const MAX_REASONS: usize = 5;

/// Admission limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Maximum age of a sample, in milliseconds.
    pub max_age: i64,
    /// Maximum distance of a sample into the future, in milliseconds.
    pub max_future: i64,
    /// Memory limit in bytes for the labels and locations of series.
    pub series_bytes: usize,
    /// Maximum number of values of a label within one metric.
    pub label_values: usize,
    /// Overrides of `label_values`, by label name.
    pub labels: BTreeMap<String, usize>,
}

impl Limits {
    /// Returns the memory by which active series may exceed `series_bytes`, until inactive ones have been evicted.
    #[must_use]
    pub fn overdraft(&self) -> usize {
        self.series_bytes / 6
    }
}

/// Memory that the new series of one batch may use.
struct Budget {
    /// Memory in use, including the series admitted so far.
    used: usize,
    /// Memory left for [`UP`] series.
    up: usize,
}

/// Result of admitting a batch.
#[derive(Debug, Default)]
pub struct Admission {
    /// Accepted entries, split into batches.
    pub accepted: Vec<Batch>,
    /// Number of accepted floats.
    pub samples: u64,
    /// Number of accepted histograms.
    pub histograms: u64,
    /// Number of accepted exemplars.
    pub exemplars: u64,
    /// Number of rejected entries.
    pub rejected: u64,
    /// Rejection reasons, each with an example series.
    pub reasons: Vec<(String, String)>,
}

impl Admission {
    /// Records rejected entries.
    pub fn reject(&mut self, count: u64, reason: &str, series: impl FnOnce() -> String) {
        self.rejected += count;
        if self.reasons.len() < MAX_REASONS && self.reasons.iter().all(|(known, _)| known != reason)
        {
            self.reasons.push((reason.to_owned(), series().chars().take(200).collect()));
        }
    }

    /// Describes the rejections, or returns `None` if everything was accepted.
    #[must_use]
    pub fn rejection_message(&self) -> Option<String> {
        let reasons: Vec<_> = self
            .reasons
            .iter()
            .map(|(reason, series)| format!("{reason} (such as {series})"))
            .collect();
        (!reasons.is_empty()).then(|| {
            format!("{} rejected, the rest is stored: {}", self.rejected, reasons.join("; "))
        })
    }

    /// Adds an entry. If it starts a new batch, that has room for `capacity` bytes.
    fn accept(&mut self, entry: &Entry<'_>, capacity: usize) {
        match entry.datum {
            Datum::Float(_) => self.samples += 1,
            Datum::Histogram(_) => self.histograms += 1,
            Datum::Exemplar(_) => self.exemplars += 1,
            Datum::Metadata(_) => {}
        }
        if self.accepted.last().is_none_or(|batch| batch.size() >= BATCH_SPLIT_BYTES) {
            self.accepted.push(Batch::with_capacity(capacity));
        }
        let last = self.accepted.len() - 1;
        self.accepted[last].push(entry.labels, entry.time, &entry.datum);
    }
}

/// Validates samples and enforces cardinality limits.
#[derive(Debug)]
pub struct AdmissionController {
    limits: Limits,
    cardinality: Mutex<LabelCardinality>,
    /// The time of the last measurement, and the memory of inactive series.
    inactive: Mutex<Option<(i64, usize)>>,
    /// The new series that it has rejected.
    pub dropped: DroppedSeries,
}

/// Label values by metric, for metrics that recently had new series.
#[derive(Debug, Default)]
struct LabelCardinality {
    since: i64,
    metrics: HashMap<String, HashMap<String, HashSet<u64>>>,
}

impl AdmissionController {
    /// Creates a controller with these limits.
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self {
            limits,
            cardinality: Mutex::default(),
            inactive: Mutex::default(),
            dropped: DroppedSeries::default(),
        }
    }

    /// Returns the limits.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    fn window(&self, now: i64) -> RangeInclusive<i64> {
        now.saturating_sub(self.limits.max_age)..=now.saturating_add(self.limits.max_future)
    }

    /// True if these values are all for existing series, and [`Self::admit`] would accept them. Reads no labels.
    #[must_use]
    pub fn admits_all(
        &self,
        store: &Store,
        keyframe: &Keyframe,
        (time, values): (i64, &[Option<f64>]),
        now: i64,
    ) -> bool {
        let inner = store.inner.read();
        self.window(now).contains(&time)
            && keyframe.samples(&inner.index, values).is_some_and(|mut samples| {
                !samples.any(|(id, value)| inner.head.conflicts(id, time, value))
            })
    }

    /// Splits a batch into accepted and rejected entries.
    pub fn admit(&self, store: &Store, batch: &Batch, now: i64, admission: &mut Admission) {
        let window = self.window(now);
        let inner = store.inner.read();
        let ups = inner.index.postings_for(NAME, UP).map_or(0, |ids| ids.len() as usize);
        let up = (self.limits.series_bytes / 4).saturating_sub(ups * UP_BYTES);
        let mut budget = Budget { used: inner.series_bytes(), up };
        let mut last: Option<(LabelsRef<'_>, Result<Option<u32>, String>)> = None;
        let mut previous = None;
        for entry in batch.entries() {
            let verdict = validate_entry(&entry, &window).map_err(str::to_owned).and_then(|()| {
                if matches!(entry.datum, Datum::Metadata(_) | Datum::Exemplar(_)) {
                    return validate_labels(entry.labels).map_err(str::to_owned);
                }
                last.take_if(|(labels, _)| *labels != entry.labels);
                let (_, series) = last.get_or_insert_with(|| {
                    previous = inner.index.find_after(previous, entry.labels);
                    let admitted = previous.map_or_else(
                        || self.new_series(&inner, &entry, now, &mut budget),
                        |_| Ok(()),
                    );
                    if let Err(reason) = &admitted {
                        self.dropped.record(&Scope::ALL, entry.labels, reason, now);
                    }
                    (entry.labels, admitted.map(|()| previous))
                });
                match (series.clone()?, &entry.datum) {
                    (Some(id), Datum::Float(value))
                        if inner.head.conflicts(id, entry.time, *value) =>
                    {
                        Err("the series has another value at this time".to_owned())
                    }
                    _ => Ok(()),
                }
            });
            match verdict {
                Ok(()) => admission.accept(&entry, batch.size().min(BATCH_SPLIT_BYTES)),
                Err(reason) => admission.reject(1, &reason, || entry.labels.to_string()),
            }
        }
    }

    /// Accepts any valid entry, for a store that enforces its own limits on series.
    pub fn admit_without_limits(&self, entry: &Entry<'_>, now: i64, admission: &mut Admission) {
        match validate_entry(entry, &self.window(now)).and(validate_labels(entry.labels)) {
            Ok(()) => admission.accept(entry, 0),
            Err(reason) => admission.reject(1, reason, || entry.labels.to_string()),
        }
    }

    /// Checks that a new series is within the limits.
    fn new_series(
        &self,
        inner: &Inner,
        &Entry { labels, time, .. }: &Entry<'_>,
        now: i64,
        budget: &mut Budget,
    ) -> Result<(), String> {
        validate_labels(labels)?;
        let size = index::size(labels);
        // Without its ownership record, a team would not see the `up` of its target.
        if [UP, OWNER].contains(&labels.get(NAME)) && size <= budget.up {
            budget.up -= size;
            return Ok(());
        }
        let excess = (budget.used + size).saturating_sub(self.limits.series_bytes);
        let is_active = time >= now - ACTIVE_WINDOW_MS;
        if excess > 0 && !(is_active && self.can_evict(inner, excess, now)) {
            return Err("there is no memory for new series: see `bellwether series top`, or raise history.memory".to_owned());
        }
        self.count(inner, labels, now)?;
        budget.used += size;
        Ok(())
    }

    /// True if evicting inactive series can make up for this many bytes above the limit.
    fn can_evict(&self, inner: &Inner, excess: usize, now: i64) -> bool {
        if excess > self.limits.overdraft() {
            return false;
        }
        let mut inactive = self.inactive.lock();
        inactive.take_if(|(at, _)| now.abs_diff(*at) > MEASURE_INTERVAL_MS);
        let measure = || inner.index.inactive(now - ACTIVE_WINDOW_MS).map(|(_, bytes)| bytes).sum();
        excess <= inactive.get_or_insert_with(|| (now, measure())).1
    }

    /// Counts the label values of a new series. Fails if one exceeds its limit.
    fn count(&self, inner: &Inner, labels: LabelsRef<'_>, now: i64) -> Result<(), String> {
        let mut cardinality = self.cardinality.lock();
        if now.abs_diff(cardinality.since) > RECOUNT_INTERVAL_MS.cast_unsigned() {
            *cardinality = LabelCardinality { since: now, metrics: HashMap::new() };
        }
        let metric = labels.get(NAME);
        let values_by_label = cardinality.metrics.entry(metric.to_owned()).or_insert_with(|| {
            let mut values_by_label = HashMap::new();
            let known = inner
                .index
                .postings_for(NAME, metric)
                .into_iter()
                .flatten()
                .map(|id| inner.index.get(id));
            known
                .filter(|known| known.last >= now - ACTIVE_WINDOW_MS)
                .for_each(|known| add_label_values(&mut values_by_label, known.labels.view()));
            values_by_label
        });
        for (name, value) in labels.iter() {
            let max = self.limits.labels.get(name).copied().unwrap_or(self.limits.label_values);
            if values_by_label
                .get(name)
                .is_some_and(|values| values.len() >= max && !values.contains(&hash(value)))
            {
                return Err(format!(
                    "label {name} of {metric} has reached its limit of {max} values: drop it, or raise history.limits"
                ));
            }
        }
        add_label_values(values_by_label, labels);
        Ok(())
    }
}

fn hash(value: &str) -> u64 {
    xxh3_64(value.as_bytes())
}

fn add_label_values(values_by_label: &mut HashMap<String, HashSet<u64>>, labels: LabelsRef<'_>) {
    for (name, value) in labels.iter().filter(|(name, _)| *name != NAME) {
        match values_by_label.get_mut(name) {
            Some(values) => drop(values.insert(hash(value))),
            None => drop(values_by_label.insert(name.to_owned(), HashSet::from([hash(value)]))),
        }
    }
}

fn validate_entry(entry: &Entry<'_>, window: &RangeInclusive<i64>) -> Result<(), &'static str> {
    match &entry.datum {
        Datum::Metadata(about)
            if about.kind.len() + about.help.len() + about.unit.len() > MAX_VALUE_BYTES =>
        {
            Err("the metadata are longer than 4,096 bytes")
        }
        Datum::Metadata(_) => Ok(()),
        _ if entry.time < *window.start() => Err("the sample is too old: see history.late"),
        _ if entry.time > *window.end() => {
            Err("the sample is too far in the future: check the sender's clock")
        }
        Datum::Histogram(histogram) => histogram.validation_error().map_or(Ok(()), Err),
        Datum::Exemplar(exemplar) if exemplar.labels.packed().len() > MAX_NAME_BYTES => {
            Err("the labels of an exemplar are longer than 1,024 bytes")
        }
        Datum::Exemplar(_) | Datum::Float(_) => Ok(()),
    }
}

fn validate_labels(labels: LabelsRef<'_>) -> Result<(), &'static str> {
    if labels.get(NAME).is_empty() {
        return Err("the series has no metric name");
    }
    labels.iter().enumerate().try_for_each(|(position, (name, value))| {
        match (name.len(), value.len()) {
            _ if position >= MAX_LABELS => Err("the series has more than 128 labels"),
            (0, _) => Err("a label has no name"),
            (name, _) if name > MAX_NAME_BYTES => {
                Err("the name of a label is longer than 1,024 bytes")
            }
            (_, value) if value > MAX_VALUE_BYTES => {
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

    fn admit(
        admission_controller: &AdmissionController,
        store: &Store,
        samples: &[(&str, &str, i64, f64)],
    ) -> Admission {
        let (mut batch, mut admission) = (Batch::default(), Admission::default());
        for (metric, user, time, value) in samples {
            batch.push_float(&Labels::of([(NAME, *metric), ("user", *user)]), *time, *value);
        }
        admission_controller.admit(store, &batch, NOW, &mut admission);
        admission.accepted.iter().for_each(|batch| store.append(batch));
        admission
    }

    fn gate(series_bytes: usize) -> AdmissionController {
        let labels = BTreeMap::from([("user".to_owned(), 2)]);
        AdmissionController::new(Limits {
            max_age: 1_000,
            max_future: 100,
            series_bytes,
            label_values: 100,
            labels,
        })
    }

    #[test]
    fn cardinality_explosion_affects_neither_other_metrics_nor_existing_series() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path()).unwrap();
        let first =
            admit(&gate(1 << 20), &store, &["a", "b", "c"].map(|user| ("hits", user, NOW, 1.0)));
        assert!(
            first
                .rejection_message()
                .unwrap()
                .contains("label user of hits has reached its limit of 2")
        );
        // A new controller, as on another node, counts the series in the store.
        let then = [("hits", "d", NOW, 1.0), ("hits", "a", NOW + 1, 1.0), ("other", "d", NOW, 1.0)];
        let then = admit(&gate(1 << 20), &store, &then);
        assert_eq!((first.samples, then.samples, then.rejected), (2, 2, 1));
        let full =
            admit(&gate(10), &store, &[("third", "a", NOW, 1.0), ("hits", "a", NOW + 2, 1.0)]);
        assert!(full.samples == 1 && full.rejection_message().unwrap().contains("history.memory"));
    }

    #[test]
    fn at_the_memory_limit_up_is_admitted_and_active_series_borrow_from_inactive_ones() {
        for (last, borrowed) in [(NOW, 0), (NOW - ACTIVE_WINDOW_MS - 1, 1)] {
            let directory = tempfile::tempdir().unwrap();
            let (store, mut batch) = (Store::open(directory.path()).unwrap(), Batch::default());
            (0..50).for_each(|id| {
                batch.push_float(&Labels::of([(NAME, &*format!("m{id}"))]), last, 1.0);
            });
            store.append(&batch);
            let full = gate(store.usage().series_bytes);
            assert_eq!(admit(&full, &store, &[("new", "a", NOW, 1.0)]).samples, borrowed);
            let ups = ["a", "b", "c"].map(|user| (UP, user, NOW, 1.0));
            assert_eq!(admit(&full, &store, &ups).samples, 3);
        }
    }

    #[test]
    fn each_bad_sample_is_rejected_with_its_reason() {
        let directory = tempfile::tempdir().unwrap();
        let (store, admission_controller, long) =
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
            let message = admit(&admission_controller, &store, &[sample])
                .rejection_message()
                .unwrap_or_default();
            assert!(
                message.contains(reason) && message.is_empty() == reason.is_empty(),
                "{message}"
            );
        }
    }
}
