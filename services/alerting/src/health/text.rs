//! Labels and annotations of health alerts.

use alerts::{Alert, HEALTH_ALERT_NAME, Labels, Level, NAME, human_duration, labels};
use model::{Resource, ResourceType, WallTime};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::causes::DependencyEffect;
use crate::Settings;

/// Keys that name the probe target in the various check kinds.
const TARGET_KEYS: [&str; 4] = ["url", "address", "host", "name"];

/// `level` is the severity of the outage, or `None` for the alert that the resource cannot be checked.
pub(super) fn labels_of(
    row: &Resource,
    level: Option<Level>,
    has_instance: bool,
    settings: &Settings,
) -> Labels {
    let (spec, id) = (&row.spec, row.id().as_str());
    let mut all = labels([
        ("severity", if level == Some(Level::CRITICAL) { "critical" } else { "warning" }),
        ("instance", if has_instance { id } else { "" }),
        ("namespace", field_or_label(spec.namespace.as_deref(), row, "namespace")),
        ("cluster_id", field_or_label(spec.cluster_id.as_deref(), row, "cluster_id")),
        ("region", field_or_label(spec.region.as_deref(), row, "region")),
    ]);
    all.extend(labels(
        spec.labels.iter().map(|(key, value)| (series::label_name(key), value.to_string())),
    ));
    all.extend(labels([
        (NAME, HEALTH_ALERT_NAME),
        ("resource_id", id),
        ("resource_type", spec.resource_type.as_str()),
        ("health_status", row.status().as_str()),
    ]));
    if level.is_none() {
        all.insert("severity".to_owned(), "unknown".to_owned());
        all.extend(settings.monitoring_labels.clone());
    }
    all
}

/// Falls back to the label because [`series::label_name`] renames a label that has a field's name, so routes would not
/// match it.
fn field_or_label<'a>(field: Option<&'a str>, row: &'a Resource, name: &str) -> &'a str {
    field.or_else(|| Some(row.spec.labels.get(name)?)).unwrap_or_default()
}

pub(super) fn annotations(row: &Resource, effect: &DependencyEffect) -> Labels {
    let (spec, reason, (count, named)) = (&row.spec, row.state.health.reason(), &effect.impact);
    let more = match &effect.critical {
        _ if *count == 0 => String::new(),
        Some(critical) if row.status() == model::HealthStatus::Warning => {
            format!(" ({count} more affected; {critical} is down)")
        }
        _ => format!(" ({count} more affected)"),
    };
    let unnamed = match count - named.len() {
        0 => String::new(),
        rest => format!(" and {rest} more"),
    };
    let document = spec.check.document();
    let target = TARGET_KEYS.iter().find_map(|key| document[key].as_str());
    let because = if reason.is_empty() { "" } else { ": " };
    // Their ids have an address or a serial number, while people know them by name.
    let needs_name =
        matches!(spec.resource_type, ResourceType::CloudInstance | ResourceType::NetworkDevice)
            && !spec.id.as_str().contains(&*spec.name);
    let name = if needs_name { format!(" ({})", spec.name) } else { String::new() };
    labels([
        ("summary", format!("{}{name} is {}{because}{reason}{more}", spec.id, row.status())),
        ("reason", reason),
        ("target", target.map(model::redact::url).unwrap_or_default()),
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
    let mut all = alert.annotations.clone();
    all.insert(
        "summary".to_owned(),
        format!("{} {what} after {lasted}", alert.label("resource_id")),
    );
    all
}

/// Percent-encodes an id for use in a dashboard URL.
pub(super) fn path_segment(id: &str) -> impl std::fmt::Display {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b':').remove(b'-').remove(b'_').remove(b'.').remove(b'@');
    utf8_percent_encode(id, ESCAPED)
}
