//! Labels and annotations of health alerts.

use std::collections::BTreeSet;

use alerts::{
    Alert, HEALTH_ALERT_NAME, Labels, Level, NAME, OutageFaults, Related, describe_ending,
    human_duration, labels,
};
use model::{
    HealthStatus, Resource, ResourceSpec, ResourceType, Severity, WallTime,
    facts::SubjectRole,
    fault::{Ending, OpenFault},
    machine::view_title,
    metrics::item_name,
    outcome::{MAX_REASON, sanitize},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::causes::DependencyEffect;
use crate::{Settings, display};

/// The annotation with the resource's display name. As a label, it would change the alert's fingerprint.
const RESOURCE_NAME: &str = "resource_name";
/// The annotation with the name of the resource's machine, if that has several views.
const MACHINE: &str = "machine";

/// `level` is the severity of the outage, or `None` for the alert that the resource cannot be checked.
pub(super) fn labels_of(
    spec: &ResourceSpec,
    status: HealthStatus,
    level: Option<Level>,
    has_instance: bool,
    settings: &Settings,
) -> Labels {
    let id = spec.id.as_str();
    let mut all = labels([
        ("severity", if level == Some(Level::CRITICAL) { "critical" } else { "warning" }),
        ("instance", if has_instance { id } else { "" }),
        ("namespace", field_or_label(spec.namespace.as_deref(), spec, "namespace")),
        ("cluster_id", field_or_label(spec.cluster_id.as_deref(), spec, "cluster_id")),
        ("region", field_or_label(spec.region.as_deref(), spec, "region")),
    ]);
    all.extend(labels(
        spec.labels.iter().map(|(key, value)| (series::label_name(key), value.to_string())),
    ));
    all.extend(labels([
        (NAME, HEALTH_ALERT_NAME),
        ("resource_id", id),
        ("resource_type", spec.resource_type.as_str()),
        ("health_status", status.as_str()),
    ]));
    if level.is_none() {
        all.insert("severity".to_owned(), "unknown".to_owned());
        all.extend(settings.monitoring_labels.clone());
    }
    all
}

/// Falls back to the label because [`series::label_name`] renames a label that has a field's name, so routes would not
/// match it.
fn field_or_label<'a>(field: Option<&'a str>, spec: &'a ResourceSpec, name: &str) -> &'a str {
    field.or_else(|| Some(spec.labels.get(name)?)).unwrap_or_default()
}

/// Returns the other resources that the annotations name.
pub(super) fn related(row: &Resource, effect: &DependencyEffect) -> Related {
    let (count, named) = &effect.impact;
    let impact_note = match &effect.critical {
        _ if *count == 0 => String::new(),
        Some(critical) if row.status() == HealthStatus::Warning => {
            format!(" ({count} more affected; {critical} is down)")
        }
        _ => format!(" ({count} more affected)"),
    };
    Related {
        cause: effect.silent_cause.as_ref().map(|(id, _)| id.to_string()),
        affected: named.clone(),
        unlisted: count - named.len(),
        impact_note,
        duplicate: effect.duplicate.clone(),
    }
}

pub(super) fn annotations(row: &Resource, effect: &DependencyEffect) -> Labels {
    let spec = &row.spec;
    let reason = reason(row);
    let (count, _) = &effect.impact;
    let related = related(row, effect);
    let more = &related.impact_note;
    let explanation = match effect.diagnosis {
        None if reason.is_empty() => String::new(),
        None => format!(": {reason}"),
        Some(diagnosis) if reason.is_empty() => format!(": {diagnosis}"),
        Some(diagnosis) => format!(": {diagnosis}; {reason}"),
    };
    let name = display::name(row);
    let title = view_title(&name, effect.machine.as_deref());
    labels([
        ("summary", format!("{title} is {}{explanation}{more}", row.status())),
        (RESOURCE_NAME, name),
        (MACHINE, effect.machine.clone().unwrap_or_default()),
        ("reason", reason),
        ("target", display::target(&spec.check).unwrap_or_default()),
        ("description", spec.description.clone().unwrap_or_default()),
        ("cause", effect.silent_cause.clone().map(|(_, text)| text).unwrap_or_default()),
        ("consequences", if *count == 0 { String::new() } else { count.to_string() }),
        ("affected", related.render_affected(|_| false)),
        (
            "runbook_url",
            spec.labels.get("runbook_url").map(ToString::to_string).unwrap_or_default(),
        ),
    ])
}

/// Returns the reason. If that may be cut off, the latest fault comes first, because a new message is about that one.
fn reason(row: &Resource) -> String {
    let faults = row.faults();
    let mut reason = row.state.health.reason();
    let left_out = faults.iter().filter(|fault| is_behind_worst_subject(row, fault));
    for fault in left_out.filter(|fault| !is_reported_as_item(fault, &faults)) {
        reason = sanitize(&format!("{reason}; {}", fault.text));
    }
    if reason.len() + char::MAX.len_utf8() <= MAX_REASON {
        return reason;
    }
    match faults.iter().max_by_key(|fault| fault.since) {
        Some(latest) if faults.iter().any(|other| other.since < latest.since) => {
            format!("{}; {reason}…", latest.text)
        }
        _ => reason,
    }
}

/// Returns true for a fault that the resource's reason leaves out, because it names only the worst subject of a metric.
fn is_behind_worst_subject(row: &Resource, fault: &OpenFault) -> bool {
    let judged = row.judged();
    let mut others = judged.metrics.facts().subjects_of(&fault.code).skip(1);
    others.any(|one| one.role == SubjectRole::Measured && Some(&one.name) == fault.subject.as_ref())
}

/// Returns true if the fault's subject is at least as far beyond a threshold of its own, such as `disk_usage_percent:_var`.
fn is_reported_as_item(fault: &OpenFault, all: &[OpenFault]) -> bool {
    let Some(subject) = &fault.subject else { return false };
    let item = item_name(&fault.code, subject);
    all.iter().any(|other| other.code == item && other.severity >= fault.severity)
}

/// Returns the faults of an outage, once all nodes track them.
pub(super) fn faults(
    row: &Resource,
    effect: &DependencyEffect,
    has_instance: bool,
    settings: &Settings,
) -> Option<OutageFaults> {
    let level = Some(Level::WARNING);
    row.state.health.tracks_faults().then(|| OutageFaults {
        open: row.faults(),
        ended: row.ended_faults().to_vec(),
        resource_name: view_title(&display::name(row), effect.machine.as_deref()),
        warning_labels: labels_of(&row.spec, HealthStatus::Warning, level, has_instance, settings),
    })
}

/// Returns the annotations of an alert that ends, and true unless a measurement has ended it. `row` is `None` if the
/// resource was removed.
pub(super) fn ending(alert: &Alert, row: Option<&Resource>, now: WallTime) -> (Labels, bool) {
    let mut annotations = resolved_annotations(alert, row, row.is_none(), now);
    let Some(row) = row else { return (annotations, true) };
    let (began, _) = alert.times();
    let title = title_in(alert, &display::name(row));
    if !alert.is_outage() {
        let status = row.state.health.beneath();
        if status != HealthStatus::Healthy {
            let lasted = human_duration(now.since(began));
            let summary = format!("{title} is checked again after {lasted}, and is {status}");
            annotations.insert("summary".to_owned(), summary);
        }
        return (annotations, false);
    }
    // A fault that returned counts by its last ending.
    let mut seen = BTreeSet::new();
    let latest = row.ended_faults().iter().rev().filter(|ended| seen.insert(ended.fault.id()));
    let mut ended = latest.filter(|ended| ended.at >= began);
    let Some(ended) = ended.find(|ended| ended.how != Ending::Recovered) else {
        return (annotations, false);
    };
    let summary = format!(
        "the alert for {title} ends after {}; its fault {}: {}",
        human_duration(now.since(began)),
        describe_ending(ended.how),
        ended.fault.text,
    );
    annotations.extend(labels([("summary", summary.as_str()), ("ending", ended.how.as_str())]));
    (annotations, true)
}

/// Returns the annotations of an alert whose resource has recovered or was removed.
pub(super) fn resolved_annotations(
    alert: &Alert,
    row: Option<&Resource>,
    is_removed: bool,
    now: WallTime,
) -> Labels {
    let what = match alert.label("health_status") {
        _ if is_removed => "was removed from monitoring, still failing",
        "UNKNOWN" if alert.is_outage() => "is reporting again",
        "UNKNOWN" => "is checked again and healthy",
        _ if row.is_some_and(|row| was_down(alert, row)) => "is back up",
        _ => "is healthy again",
    };
    let lasted = human_duration(now.since(alert.times().0));
    // Version 0.3.0 does not store the name.
    let name =
        alert.annotations.get(RESOURCE_NAME).map_or(alert.label("resource_id"), String::as_str);
    let mut all = alert.annotations.clone();
    all.insert("summary".to_owned(), format!("{} {what} after {lasted}", title_in(alert, name)));
    all
}

/// Returns false for a job or another push check, for a volume, and if only a part of the resource or one of its limits was CRITICAL.
fn was_down(alert: &Alert, row: &Resource) -> bool {
    let is_pushed = row.spec.check.ttl().is_some();
    let is_volume = row.spec.resource_type == ResourceType::StorageVolume;
    if alert.level != Level::CRITICAL || is_pushed || is_volume {
        return false;
    }
    let (began, _) = alert.times();
    let ended = row.ended_faults().iter().filter(|ended| ended.at >= began);
    let faults: Vec<&OpenFault> = ended.map(|ended| &ended.fault).collect();
    let is_outage = |fault: &&OpenFault| {
        fault.severity == Severity::Critical && fault.subject.is_none() && fault.limit.is_none()
    };
    // Older rules do not record faults.
    faults.is_empty() || faults.iter().any(is_outage)
}

/// Returns a resource's name with the machine that its alert has named.
fn title_in(alert: &Alert, name: &str) -> String {
    view_title(name, alert.annotations.get(MACHINE).map(String::as_str))
}

/// Percent-encodes an id for use in a dashboard URL.
pub(super) fn path_segment(id: &str) -> impl std::fmt::Display {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b':').remove(b'-').remove(b'_').remove(b'.').remove(b'@');
    utf8_percent_encode(id, ESCAPED)
}
