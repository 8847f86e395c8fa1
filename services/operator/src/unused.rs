//! Finds the parts of the Prometheus Operator's objects that have no effect.

use serde_json::Value;

use crate::{
    monitors,
    object::{Kind, Object},
};

const MAX_QUOTED_FIELDS: usize = 10;

/// The fields of a server's spec without which samples, labels, limits or alerts differ.
const SERVER_FIELDS: &[&str] = &[
    "additionalAlertManagerConfigs",
    "additionalAlertRelabelConfigs",
    "additionalScrapeConfigs",
    "alertmanagerConfiguration",
    "enforcedBodySizeLimit",
    "enforcedLabelLimit",
    "enforcedNamespaceLabel",
    "enforcedSampleLimit",
    "enforcedTargetLimit",
    "externalLabels",
    "ignoreNamespaceSelectors",
    "overrideHonorLabels",
    "overrideHonorTimestamps",
    "podTargetLabels",
    "remoteRead",
    "remoteWrite",
    "scrapeClasses",
];

/// Returns why an object of a kind that is never applied has no effect, and true if its owner is alerted.
pub(crate) fn of_unapplied(object: &Object) -> Option<(String, bool)> {
    let section = match object.kind {
        Kind::AlertmanagerConfig => {
            let reason = "its routes and receivers are not applied; move them to `alerts`";
            return Some((reason.to_owned(), true));
        }
        Kind::Alertmanager => "alerts",
        Kind::Prometheus | Kind::PrometheusAgent | Kind::ThanosRuler => "history",
        Kind::MaintenanceWindow
        | Kind::Check
        | Kind::PrometheusRule
        | Kind::ServiceMonitor
        | Kind::PodMonitor
        | Kind::Probe
        | Kind::ScrapeConfig => return None,
    };
    let set = SERVER_FIELDS.iter().filter(|name| is_set(&object.spec[**name]));
    let set: Vec<_> = set.map(|name| format!("spec.{name}")).collect();
    let reason = format!("it configures another server; Bellwether's settings are in `{section}`");
    // Every installation has such objects, and most only describe pods.
    Some(match describe(&set) {
        Some(fields) => (format!("{fields}, because {reason}"), true),
        None => (reason, false),
    })
}

/// Describes the fields of a valid monitor that its jobs do not use.
pub(crate) fn of_monitor(object: &Object) -> Option<String> {
    if !Kind::MONITORS.contains(&object.kind) {
        return None;
    }
    let known = monitors::known_fields();
    let mut found = Vec::new();
    for (at, part) in monitors::parts(object) {
        let pointers = unknown(part, "", &known).into_iter();
        found.extend(pointers.map(|pointer| format!("{at}{:.100}", pointer.replace('/', "."))));
    }
    describe(&found)
}

/// Returns the pointers of the set fields below `parent` that are not known.
fn unknown(value: &Value, parent: &str, known: &[String]) -> Vec<String> {
    let mut found = Vec::new();
    for (name, inner) in value.as_object().into_iter().flatten() {
        let pointer = format!("{parent}/{name}");
        if !is_set(inner) || known.contains(&pointer) {
            continue;
        }
        let prefix = format!("{pointer}/");
        if known.iter().any(|one| one.starts_with(&prefix)) {
            found.extend(unknown(inner, &pointer, known));
        } else {
            found.push(pointer);
        }
    }
    found
}

/// Charts often write a zero value for a field that is not set.
fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(number) => number.as_u64() != Some(0),
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => fields.values().any(is_set),
    }
}

fn describe(fields: &[String]) -> Option<String> {
    let quoted = fields[..fields.len().min(MAX_QUOTED_FIELDS)].join(", ");
    match fields.len() {
        0 => None,
        1 => Some(format!("{quoted} has no effect")),
        2..=MAX_QUOTED_FIELDS => Some(format!("{quoted} have no effect")),
        count => Some(format!("{quoted} and {} more have no effect", count - MAX_QUOTED_FIELDS)),
    }
}
