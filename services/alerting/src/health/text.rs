//! Labels and annotations of health alerts.

use alerts::{Alert, HEALTH_ALERT_NAME, Labels, Level, NAME, human_duration, labels};
use model::{HealthStatus, Resource, ResourceSpec, WallTime};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::causes::DependencyEffect;
use crate::{Settings, display};

/// The annotation with the resource's display name. As a label, it would change the alert's fingerprint.
const RESOURCE_NAME: &str = "resource_name";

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

pub(super) fn annotations(row: &Resource, effect: &DependencyEffect) -> Labels {
    let (spec, reason, (count, named)) = (&row.spec, row.state.health.reason(), &effect.impact);
    let more = match &effect.critical {
        _ if *count == 0 => String::new(),
        Some(critical) if row.status() == HealthStatus::Warning => {
            format!(" ({count} more affected; {critical} is down)")
        }
        _ => format!(" ({count} more affected)"),
    };
    let unnamed = match count - named.len() {
        0 => String::new(),
        rest => format!(" and {rest} more"),
    };
    let because = if reason.is_empty() { "" } else { ": " };
    let name = display::name(row);
    labels([
        ("summary", format!("{name} is {}{because}{reason}{more}", row.status())),
        (RESOURCE_NAME, name),
        ("reason", reason),
        ("target", display::target(&spec.check).unwrap_or_default()),
        ("description", spec.description.clone().unwrap_or_default()),
        ("cause", effect.silent_cause.clone().unwrap_or_default()),
        ("consequences", if *count == 0 { String::new() } else { count.to_string() }),
        ("affected", named.join(", ") + &unnamed),
        (
            "runbook_url",
            spec.labels.get("runbook_url").map(ToString::to_string).unwrap_or_default(),
        ),
    ])
}

/// Returns the annotations of an alert whose resource has recovered or was removed.
pub(super) fn resolved_annotations(alert: &Alert, is_removed: bool, now: WallTime) -> Labels {
    let what = match alert.label("health_status") {
        _ if is_removed => "was removed from monitoring, still failing",
        "UNKNOWN" if alert.is_outage() => "is reporting again",
        "UNKNOWN" => "is checked again and healthy",
        _ if alert.level == Level::CRITICAL => "is back up",
        _ => "is healthy again",
    };
    let lasted = human_duration(now.since(alert.times().0));
    // Version 0.3.0 does not store the name.
    let name =
        alert.annotations.get(RESOURCE_NAME).map_or(alert.label("resource_id"), String::as_str);
    let mut all = alert.annotations.clone();
    all.insert("summary".to_owned(), format!("{name} {what} after {lasted}"));
    all
}

/// Percent-encodes an id for use in a dashboard URL.
pub(super) fn path_segment(id: &str) -> impl std::fmt::Display {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b':').remove(b'-').remove(b'_').remove(b'.').remove(b'@');
    utf8_percent_encode(id, ESCAPED)
}
