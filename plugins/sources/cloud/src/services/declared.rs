//! The keys of `services` that all providers share. Each provider adds those that say where a service is.

use model::{
    Millis,
    kind::{Absent, CustomType, Key, KeyProblems, ValueType},
    metrics::MAX_NAME,
};
use serde_json::{Map, Value};

use crate::{
    declared::{THRESHOLDS, string_schema, url_safe_name},
    json::items,
    names,
};

/// With `MAX_METRICS` each and ten calls per second, a round takes less than the default five minutes.
pub const MAX_SERVICES: usize = 200;
const MAX_METRICS: usize = 10;
/// CloudWatch's limit, the highest of the three providers.
const MAX_DIMENSIONS: usize = 30;
/// Leaves room for the source's labels and the built-in ones.
const MAX_LABELS: usize = model::spec::MAX_LABELS / 2;
/// Metrics that have another type or schedule.
const RESERVED: [&str; 3] = [names::CPU_PEAK, "pod_count", "ready_replicas"];

/// The description of `services`.
pub const ABOUT: &str = "Managed services, such as queues. Each is a resource with the provider's metrics that it \
                         lists, which count toward `metrics.usd_per_day`.";
/// `name`.
pub const NAME: Key = Key::new(
    "name",
    ValueType::Custom(&CustomType {
        read: |value| url_safe_name(value, "-_.", "a name of letters, digits, `-`, `_` and `.`"),
        schema: string_schema,
    }),
    "Name of the service; its resource id is `service:SOURCE:NAME`.",
)
.required();
/// `namespace`.
pub const NAMESPACE: Key =
    Key::new("namespace", ValueType::Text(255), "The provider's namespace of the metrics.");
/// `dimensions`.
pub const DIMENSIONS: Key = Key::new(
    "dimensions",
    ValueType::Map(MAX_DIMENSIONS, &ValueType::Text(1_024)),
    "The exact values that select the service's time series.",
);
/// `metrics`.
pub const METRICS: Key = Key::new(
    "metrics",
    ValueType::Map(MAX_METRICS, &ValueType::Object(METRIC)),
    "The metrics to read, by the name that the resource reports.",
)
.required();
const METRIC: &[Key] = &[
    Key::new("name", ValueType::Text(255), "The provider's name of the metric.").required(),
    Key::new(
        "statistic",
        ValueType::OneOf(
            "statistic",
            &["average", "minimum", "maximum", "rate", "p50", "p95", "p99"],
        ),
        "How data points are combined; `rate` is their sum per second.",
    )
    .or(Absent::Implied("\"average\"")),
    Key::new(
        "default",
        ValueType::Number(-1e15, 1e15),
        "The value if there is no data point. Without it, the service is then UNKNOWN.",
    ),
];
/// `window`.
pub const WINDOW: Key = Key::new(
    "window",
    ValueType::Duration(Millis::from_secs(600), Millis::from_secs(7 * 86_400)),
    "The minimum time that a value covers. Increase it for metrics that are published rarely or late.",
)
.or(Absent::Implied("\"10m\""));
/// `labels`.
pub const LABELS: Key = Key::new(
    "labels",
    ValueType::Map(MAX_LABELS, &ValueType::Text(256)),
    "Labels of the resource.",
);
/// `thresholds`.
pub const OWN_THRESHOLDS: Key =
    Key::new("thresholds", ValueType::Custom(&THRESHOLDS), "Thresholds on its metrics.");

/// Validates each service of a source.
pub fn validate_each(
    document: &Map<String, Value>,
    found: &mut KeyProblems,
    mut validate: impl FnMut(&Value, &mut KeyProblems),
) {
    for (index, service) in document.get("services").into_iter().flat_map(items).enumerate() {
        found.within_item("services", index, |found| validate(service, found));
    }
}

/// Iterates over the entries of a map.
pub fn entries(map: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map.as_object().into_iter().flatten()
}

pub(crate) fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
    let budget = document.get("metrics").and_then(|metrics| metrics["usd_per_day"].as_f64());
    if budget == Some(0.0) && document.contains_key("services") {
        found.add("services", "their metrics cannot be read while `metrics.usd_per_day` is 0");
    }
    let mut seen = Vec::new();
    validate_each(document, found, |service, found| {
        if seen.contains(&service["name"]) {
            found.add("name", format!("two services are named {}", service["name"]));
        }
        seen.push(service["name"].clone());
        for (name, _) in entries(&service["metrics"]) {
            let is_plain = name.starts_with(|c: char| c.is_ascii_lowercase())
                && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
            if !is_plain || name.len() > MAX_NAME {
                found.add("metrics", format!("{name:?} is not a name such as `queue_length`"));
            } else if RESERVED.contains(&name.as_str()) {
                found.add("metrics", format!("{name:?} is reserved; choose another name"));
            }
        }
        for (name, _) in entries(&service["thresholds"]) {
            if service["metrics"][name].is_null() {
                found.add("thresholds", format!("{name:?} is not one of the service's `metrics`"));
            }
        }
        if entries(&service["dimensions"]).any(|(_, value)| value == "*") {
            found.add("dimensions", "`*` is not supported; declare a service per value");
        }
    });
}
