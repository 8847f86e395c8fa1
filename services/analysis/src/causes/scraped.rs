//! Finds the scraped series of resources, and their results of `analysis.series`, by Prometheus's conventional labels.
//!
//! Invariant: the resources nearest to the symptom are read first, and a note names those that exceed the budget.

use std::{collections::HashMap, time::Instant};

use analysis::{HOUR, Point, causes::Metric};
use model::{ResourceSpec, ResourceType};
use promql::{Series, Steps};
use series::{Matcher, Operator};
use topology::Topology;

use super::{PART_TIMEOUT, series::Reader};
use crate::settings::ChosenSeries;

/// Maximum number of series in one request: about those of five node exporters.
const MAX_SERIES: usize = 5_000;
/// Length of the time before a period that shows the normal values.
const NORMAL_SPAN: i64 = HOUR;
/// Number of times at which an expression is evaluated.
const EXPRESSION_STEPS: i64 = 300;
/// Our own series, which are read separately, and those that describe the scrape or are no measurement.
const IGNORED: &str =
    "(bellwether|scrape|promhttp|go_gc|go_memstats)_.*|ALERTS.*|.*_(bucket|created|info)";
/// The endings of counters, whose rates are compared.
const COUNTER_SUFFIXES: [&str; 3] = ["_total", "_count", "_sum"];
/// Labels that only repeat which resource a series belongs to.
const TARGET_LABELS: [&str; 7] =
    ["__name__", "cluster", "instance", "job", "namespace", "pod", "resource_id"];

/// The series of each resource, by its position in the topology.
#[derive(Default)]
pub(super) struct Scraped(HashMap<usize, Vec<NamedSeries>>);

struct NamedSeries {
    name: String,
    points: Vec<Point>,
}

impl Scraped {
    pub(super) fn read(
        reader: &Reader<'_>,
        topology: &Topology,
        related: &[usize],
        chosen: &[ChosenSeries],
        notes: &mut Vec<String>,
    ) -> Self {
        // The rest of the request's time is for the resources' own metrics.
        let deadline = Instant::now() + PART_TIMEOUT / 2;
        let start = reader.period.from - NORMAL_SPAN;
        let end = reader.period.to;
        let step = (end - start) / EXPRESSION_STEPS;
        let steps = Steps { start: end - step * EXPRESSION_STEPS, end, step };
        let in_time = chosen.iter().take_while(|_| Instant::now() < deadline);
        let results: Vec<_> = in_time.map(|one| (one, reader.evaluate(&one.expr, steps))).collect();
        let mut scraped = Self::default();
        let mut budget = MAX_SERIES;
        let mut skipped = Vec::new();
        for at in related {
            let spec = &topology.rows[*at].spec;
            if Instant::now() >= deadline {
                skipped.push(&spec.id);
                continue;
            }
            let own = scraped.0.entry(*at).or_default();
            for matchers in selections(spec) {
                for (expression, all) in &results {
                    let is_own = |one: &&Series| {
                        matchers
                            .iter()
                            .all(|matcher| matcher.matches(one.labels.get(&matcher.name)))
                    };
                    own.extend(
                        all.iter()
                            .filter(is_own)
                            .map(|one| NamedSeries::new(&expression.name, one)),
                    );
                }
                match select(reader, &matchers, start, &mut budget) {
                    Some(all) => own.extend(all.iter().map(NamedSeries::of_exporter)),
                    None => skipped.push(&spec.id),
                }
            }
        }
        skipped.dedup();
        if let Some(first) = skipped.first() {
            notes.push(format!(
                "There are too many scraped series to compare those of {} of {} resources, such as {first}.",
                skipped.len(),
                related.len()
            ));
        }
        scraped
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.values().all(Vec::is_empty)
    }

    /// Returns the series of a resource that are far from their values before `onset`.
    pub(super) fn unusual(&self, at: usize, onset: i64) -> impl Iterator<Item = Metric> {
        let own = self.0.get(&at).into_iter().flatten();
        own.filter_map(move |one| Metric::split(&one.name, &one.points, onset).ok()?.among_many())
    }
}

impl NamedSeries {
    fn new(name: &str, series: &Series) -> Self {
        let own = series.labels.iter().filter(|(label, _)| !TARGET_LABELS.contains(label));
        let labels: Vec<String> = own.map(|(label, value)| format!("{label}={value:?}")).collect();
        let name = if labels.is_empty() {
            name.to_owned()
        } else {
            format!("{name}{{{}}}", labels.join(","))
        };
        Self { name, points: series.samples.floats().collect() }
    }

    fn of_exporter(series: &Series) -> Self {
        let metric = series.labels.name();
        let raw = Self::new(metric, series);
        if !COUNTER_SUFFIXES.iter().any(|suffix| metric.ends_with(suffix)) {
            return raw;
        }
        // The interval in which a counter was reset has no known rate.
        let pairs = raw.points.iter().zip(raw.points.iter().skip(1));
        let rising = pairs.filter(|((_, old), (_, new))| new >= old);
        let rates = rising
            .map(|(&(before, old), &(at, new))| (at, (new - old) * 1_000.0 / (at - before) as f64));
        Self { name: format!("rate({})", raw.name), points: rates.collect() }
    }
}

/// Reads the matching series and deducts them from the budget, or returns `None` if they exceed it.
fn select(
    reader: &Reader<'_>,
    matchers: &[Matcher],
    start: i64,
    budget: &mut usize,
) -> Option<Vec<Series>> {
    let texts: Vec<String> =
        matchers.iter().map(|one| format!("{}=~{:?}", one.name, one.value)).collect();
    let selector = format!(r#"{{{}, __name__!~"{IGNORED}"}}"#, texts.join(", "));
    // Only a series that existed at the onset has normal values.
    let counted = reader.evaluate(&format!("count({selector})"), Steps::at(reader.period.onset));
    let Some((_, count)) = counted.first().and_then(|one| one.samples.floats().next()) else {
        return Some(Vec::new());
    };
    *budget = budget.checked_sub(count as usize)?;
    Some(reader.samples(&selector, start))
}

/// Returns the alternative sets of matchers for a resource's series.
fn selections(spec: &ResourceSpec) -> Vec<Vec<Matcher>> {
    let name = regex::escape(&spec.name);
    let label = |key: &str| spec.labels.get(key).map(|value| regex::escape(value));
    // A series that lacks the label still matches.
    let or_absent = |own: Option<&str>| own.map_or(".*".to_owned(), |own| regex::escape(own) + "|");
    let located = |key: &'static str| {
        vec![
            (key, name.clone()),
            ("namespace", or_absent(spec.namespace.as_deref())),
            ("cluster", or_absent(spec.cluster_id.as_deref())),
        ]
    };
    let on_host = vec![("instance", format!("{name}(:[0-9]+)?"))];
    let mut all = match (label("instance"), spec.resource_type) {
        (_, ResourceType::KubernetesPod) => vec![located("pod")],
        (Some(instance), _) => {
            vec![vec![("instance", instance), ("job", label("job").unwrap_or(".*".to_owned()))]]
        }
        (None, ResourceType::Namespace) => Vec::new(),
        (None, ResourceType::Host | ResourceType::KubernetesNode) => vec![on_host],
        (None, _) => vec![on_host, located("job"), located("service")],
    };
    all.push(vec![("resource_id", regex::escape(spec.id.as_str()))]);
    let compile = |set: Vec<(&str, String)>| -> Option<Vec<Matcher>> {
        set.iter()
            .map(|(key, pattern)| Matcher::new(key, Operator::Matches, pattern).ok())
            .collect()
    };
    all.into_iter().filter_map(compile).collect()
}
