//! Feeds the metrics of resources to their models.

use std::{collections::BTreeSet, ops::Range};

use analysis::{DAY, Point, baseline};
use history::{ITEM, PREFIX};
use model::threshold::is_percentage;
use series::{Labels, Matcher, NAME, Operator, Samples, Store};

use crate::{
    capacity::{self, backfill::Backfill},
    models::{INACTIVE_AFTER, Key, Model, Models, Needs, STEP, WINDOW, key_of, metric_of},
    reader::{Interrupted, Reader},
    worker::Run,
};

/// Metrics that only count up or down, so that a restart or a renewal would be their only anomaly.
const MONOTONIC_SUFFIXES: [&str; 9] = [
    "uptime_seconds",
    "expiry_days",
    "age_seconds",
    "_rx_bytes",
    "_tx_bytes",
    "_rx_packets",
    "_tx_packets",
    "disk_read_bytes",
    "disk_write_bytes",
];

/// Creates models for new series, and removes those of inactive ones.
pub(crate) fn discover(models: &mut Models, run: &mut Run<'_>) -> Result<(), Interrupted> {
    let (store, active) = (run.reader.store, run.now - INACTIVE_AFTER..=i64::MAX);
    let caches = capacity::caches(store, &active);
    let names = store.label_values(NAME, &[], &active).into_iter();
    for name in names.filter(|name| name.strip_prefix(PREFIX).is_some_and(|rest| rest != "health"))
    {
        for (labels, span) in store.series_spans(vec![Matcher::equal(NAME, &name)], &active) {
            if !labels.get("resource_id").is_empty() {
                register(models, run, &caches, labels, (*span.start(), *span.end()));
            }
        }
        run.reader.pace()?;
    }
    models.retain(|_, model| model.last >= *active.start());
    Ok(())
}

fn register(
    models: &mut Models,
    run: &mut Run<'_>,
    caches: &BTreeSet<String>,
    labels: Labels,
    (first, last): (i64, i64),
) {
    let (key, metric) = (key_of(&labels), metric_of(&labels));
    let watched = run.inventory.watched.get(&key).copied();
    let is_cache = metric == "maxmemory_percent" && caches.contains(labels.get("resource_id"));
    let needs = Needs {
        detector: !MONOTONIC_SUFFIXES.iter().any(|suffix| metric.ends_with(suffix)),
        capacity: watched == Some(true) || capacity::kind_of_metric(&labels).is_some() && !is_cache,
    };
    let limit = run.inventory.limits.get(&key).copied().or(is_percentage(metric).then_some(100.0));
    let known = models.get(&key);
    let is_usable = |model: &Model| {
        model.needs() == needs && first >= model.first - STEP && model.next <= run.complete_until
    };
    if !known.is_some_and(is_usable) {
        let is_needed = needs.detector || needs.capacity || watched.is_some();
        if known.is_none() && !(is_needed && run.allowance.admit(needs, watched.is_some())) {
            return;
        }
        let first = known.map_or(first, |model| model.first.min(first));
        let mut model = Model::new(labels.clone(), needs, run.complete_until - WINDOW);
        model.first = first;
        if let Some(capacity) = &mut model.capacity {
            capacity.backfill = Backfill::new(run.now);
        }
        if let Some(known) = known {
            (model.labels, model.last) = (known.labels.clone(), known.last);
        }
        models.insert(key, model);
    }
    let Some(model) = models.get_mut(&key) else { return };
    // A resource whose labels have changed has several series for one metric.
    if last >= model.last {
        (model.labels, model.last) = (labels, last);
    }
    if let Some(capacity) = &mut model.capacity {
        capacity.set_limit(limit);
    }
}

/// Feeds the completed steps to the models that are current, or else to those that are warming up.
pub(crate) fn advance(
    models: &mut Models,
    run: &mut Run<'_>,
    current: bool,
) -> Result<(), Interrupted> {
    let is_due =
        |model: &Model| model.next < run.complete_until && model.is_current(run.now) == current;
    let order = |(key, model): (&Key, &Model)| {
        let next = if current { model.next } else { 0 };
        (!run.inventory.watched.contains_key(key), next, model.capacity.is_none(), *key)
    };
    let mut due: Vec<_> = models.iter().filter(|(_, model)| is_due(model)).map(order).collect();
    due.sort_unstable();
    for (.., key) in due {
        if let Some(model) = models.get_mut(&key) {
            let labels = &model.labels;
            let series =
                if current { vec![labels.clone()] } else { versions(run.reader.store, labels) };
            let range = model.next..run.complete_until;
            read_days(run.reader, &series, range, |points, end| {
                let sizes = capacity::sizes::read(run.reader, model, points, end)?;
                model.observe(points, &sizes, &mut run.found);
                model.next = end;
                Ok(())
            })?;
        }
        if run.is_over() {
            break;
        }
    }
    Ok(())
}

/// Returns all series of a resource's metric, under its current and former labels.
pub(crate) fn versions(store: &Store, labels: &Labels) -> Vec<Labels> {
    let same = [NAME, "resource_id"].map(|name| Matcher::equal(name, labels.get(name)));
    let mut found = store.series(&[same.to_vec()], &(i64::MIN..=i64::MAX), usize::MAX);
    found.retain(|other| other.get(ITEM) == labels.get(ITEM));
    found
}

/// Calls `each` with the merged samples of some series and the end of the part, a day at a time.
fn read_days(
    reader: &Reader<'_>,
    series: &[Labels],
    range: Range<i64>,
    mut each: impl FnMut(&[Point], i64) -> Result<(), Interrupted>,
) -> Result<(), Interrupted> {
    let mut points = Vec::new();
    for day in days(range) {
        points.clear();
        reader.read_exact(series, day.start..=day.end - 1, |_, samples| {
            points.extend(samples.floats());
        })?;
        if series.len() > 1 {
            points.sort_by_key(|(time, _)| *time);
        }
        each(&points, day.end)?;
    }
    Ok(())
}

/// Splits a range at midnight, where blocks end too.
pub(crate) fn days(range: Range<i64>) -> impl Iterator<Item = Range<i64>> {
    let days = range.start.div_euclid(DAY)..=(range.end - 1).div_euclid(DAY);
    days.map(move |day| (day * DAY).max(range.start)..((day + 1) * DAY).min(range.end))
}

/// Returns the selector for the times at which a resource was down or in maintenance.
pub(crate) fn abnormal_health(id: &str) -> Vec<Matcher> {
    let status = Matcher::new("health_status", Operator::Matches, "CRITICAL|MAINTENANCE");
    let series = [(NAME, "bellwether_resource_health"), ("resource_id", id)];
    series.map(|(name, value)| Matcher::equal(name, value)).into_iter().chain(status).collect()
}

/// Removes the steps in which a series of [`abnormal_health`] has samples.
pub(crate) fn remove_abnormal(means: &mut Vec<Point>, health: &Samples) {
    let times = health.floats().filter(|(_, value)| !value.is_nan());
    let mut steps: Vec<_> = times.map(|(time, _)| time.div_euclid(STEP)).collect();
    steps.dedup();
    means.retain(|(time, _)| steps.binary_search(&time.div_euclid(STEP)).is_err());
}

/// Fits the baseline of a resource's metric, without its outages and maintenance.
pub(crate) fn fit(model: &mut Model, run: &Run<'_>) -> Result<(), Interrupted> {
    let (range, mut means) = (run.complete_until - WINDOW..run.complete_until, Vec::new());
    let series = versions(run.reader.store, &model.labels);
    read_days(run.reader, &series, range.clone(), |points, _| {
        means.extend(baseline::means(points.iter().copied(), STEP));
        Ok(())
    })?;
    let abnormal = abnormal_health(model.labels.get("resource_id"));
    run.reader.read(&abnormal, range.start..=range.end, |_, health| {
        remove_abnormal(&mut means, health);
    })?;
    model.fit(&means, &run.settings.zone, run.now);
    Ok(())
}
