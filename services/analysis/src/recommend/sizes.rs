//! Recommends the size of hosts, and the limits of Docker and Podman containers, from the metrics of their resources.
//!
//! Invariant: a percentage is converted with the size of its own time, so a resize does not distort the usage.

use analysis::{
    Point,
    rightsizing::{Change, MIB, Size},
};
use history::series_name;
use model::{Resource, ResourceType};
use series::{Matcher, NAME};

use super::{
    MAX_SILENCE, QuantityChange, Recommendation, Scan, finite,
    requests::{NOT_ENOUGH_DATA, period, usage},
    workloads::HISTORY,
};
use crate::reader::Interrupted;

pub(super) fn recommend(scan: &Scan<'_>) -> Result<Vec<Recommendation>, Interrupted> {
    let mut all = Vec::new();
    for resource in scan.resources {
        all.extend(measure(scan, resource)?.and_then(|size| describe(resource, &size)));
    }
    Ok(all)
}

/// Returns `None` for a resource that reports no size.
fn measure(scan: &Scan<'_>, resource: &Resource) -> Result<Option<Size>, Interrupted> {
    let [cpu, memory] = match resource.spec.resource_type {
        ResourceType::Host => ["cpu_count", "memory_total_bytes"],
        ResourceType::Container => ["cpu_cores", "memory_limit_bytes"],
        _ => return Ok(None),
    };
    let metrics = &resource.state.metrics;
    let Some(bytes) = metrics.get(memory) else { return Ok(None) };
    // Whole mebibytes keep the plan of an action readable.
    let bytes = (bytes / MIB).floor() * MIB;
    let mut size = Size {
        is_host: resource.spec.resource_type == ResourceType::Host,
        cpu: metrics.get(cpu).filter(|_| metrics.get("cpu_unlimited").is_none()),
        memory: metrics.get("memory_unlimited").is_none().then_some(bytes),
        ..Size::default()
    };
    let read = |metric| read(scan, resource, metric);
    size.usage.add_memory(read("memory_used_bytes")?);
    let cores = read(cpu)?;
    for pair in read("cpu_usage_percent")?.windows(2) {
        let (time, percent) = pair[1];
        if let Some(cores) = value_at(&cores, time) {
            size.usage.add_cores(time, time - pair[0].0, cores * percent / 100.0);
        }
    }
    let mut kills = read(if size.is_host { "oom_kills" } else { "oom_killed" })?;
    kills.retain(|(_, count)| *count > 0.0);
    let has_restarted = read("restarts")?.windows(2).any(|pair| pair[1].1 > pair[0].1);
    size.has_crashed = has_restarted || !kills.is_empty();
    // A host also counts the kills at the limits of its containers, which more memory would not prevent.
    if !size.is_host && !kills.is_empty() {
        let limits = read(memory)?;
        // A kill is reported for an hour, in which the limit may have been raised.
        let reports = kills.chunk_by(|one, next| next.0 - one.0 <= MAX_SILENCE);
        size.oom_limit =
            reports.filter_map(|report| value_at(&limits, report[0].0)).reduce(f64::max);
    }
    Ok(Some(size))
}

/// Returns the samples of a metric in order of time, under the resource's current and former labels.
fn read(scan: &Scan<'_>, resource: &Resource, metric: &str) -> Result<Vec<Point>, Interrupted> {
    let matchers = [
        Matcher::equal(NAME, &series_name(metric).0),
        Matcher::equal("resource_id", resource.id().as_str()),
    ];
    let mut points = Vec::new();
    let range = scan.now - HISTORY..=scan.now;
    scan.reader.read(&matchers, range, |_, samples| points.extend(finite(samples)))?;
    points.sort_by_key(|(time, _)| *time);
    Ok(points)
}

/// Returns the last value up to a time, or else the first.
fn value_at(points: &[Point], time: i64) -> Option<f64> {
    let later = points.partition_point(|point| point.0 <= time);
    points.get(later.saturating_sub(1)).map(|(_, value)| *value)
}

/// Returns `None` if the size fits.
fn describe(resource: &Resource, size: &Size) -> Option<Recommendation> {
    let changes = size.changes();
    let (finding, summary) = classify(size, &changes)?;
    let mut evidence = vec![format!("Usage: {}.", usage(&size.usage))];
    let hours = size.usage.hours();
    evidence.extend((hours > 1).then(|| format!("Measured {}.", period(hours))));
    if size.has_crashed {
        evidence
            .push("A process was OOM-killed or has crashed, so memory is not lowered.".to_owned());
    }
    let action = match finding {
        NOT_ENOUGH_DATA => "Wait until there are 24 hours of usage.",
        _ if size.is_host => {
            "Resize the machine, or move load. Add memory for the page cache if it serves files or a database."
        }
        _ => "Change the limits with `docker update`, and in the file that defines the container.",
    };
    Some(Recommendation {
        kind: "size".to_owned(),
        finding: finding.to_owned(),
        is_warning: finding == "too_low",
        resource_id: Some(resource.id().clone()),
        subject: resource.id().to_string(),
        summary: summary.to_owned(),
        evidence,
        action: action.to_owned(),
        changes: changes.iter().map(|change| QuantityChange::of("", change)).collect(),
        ..Recommendation::default()
    })
}

fn classify(size: &Size, changes: &[Change]) -> Option<(&'static str, &'static str)> {
    if changes.iter().any(|one| one.current.is_some() && one.is_increase()) {
        Some(("too_low", "it needs more CPU or memory"))
    } else if changes.iter().any(|one| one.current.is_some()) {
        Some(("too_high", "it has far more CPU or memory than it uses"))
    } else if !changes.is_empty() {
        Some(("no_limit", "it has no memory limit"))
    } else {
        let is_unknown = size.usage.cpu().is_err() || size.usage.memory().is_err();
        is_unknown.then_some((NOT_ENOUGH_DATA, "not enough data"))
    }
}
