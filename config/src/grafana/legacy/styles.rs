//! The parts of a field configuration that several old panels have in common.

use serde_json::{Value, json};

use crate::grafana::settings::{Settings, number};

/// Builds an override from a name or a `/pattern/`. A property whose value is null is left out.
pub(super) fn field_override(name: &str, properties: Vec<(&str, Value)>) -> Value {
    let id = if name.starts_with('/') { "byRegexp" } else { "byName" };
    let properties = properties.into_iter().filter(|(_, value)| !value.is_null());
    let properties: Vec<Value> =
        properties.map(|(id, value)| json!({"id": id, "value": value})).collect();
    json!({"matcher": {"id": id, "options": name}, "properties": properties})
}

/// Puts overrides before those that the panel already has.
pub(super) fn prepend_overrides(panel: &mut Settings, mut overrides: Vec<Value>) {
    overrides.extend(panel.list("fieldConfig.overrides"));
    panel.set("fieldConfig.overrides", overrides);
}

/// Reads `thresholds`, which is a list or a text such as `70,90`, and `colors`, which has one item more.
/// With `has_minimum`, the first of three or more thresholds is skipped.
pub(super) fn thresholds(settings: &mut Settings, has_minimum: bool) -> Value {
    let limits: Vec<Value> = match settings.take("thresholds") {
        Value::String(list) => list.split(',').map(Value::from).collect(),
        Value::Array(items) => items,
        _ => Vec::new(),
    };
    let skipped = usize::from(has_minimum && limits.len() >= 3);
    let limits = limits.iter().skip(skipped).filter_map(number);
    let limits = std::iter::once(None).chain(limits.map(Some));
    let steps = limits.zip(settings.list("colors"));
    let steps: Vec<Value> =
        steps.map(|(value, color)| json!({"value": value, "color": color})).collect();
    // Without a limit, the old panels show no colour.
    if steps.len() > 1 { json!({"mode": "absolute", "steps": steps}) } else { Value::Null }
}

/// Reads `valueMaps` or `rangeMaps`, whichever `mappingType` selects, as the mappings of Grafana 7.
pub(super) fn mappings(settings: &mut Settings) -> Value {
    let values = settings.list("valueMaps");
    let ranges = settings.list("rangeMaps");
    let (kind, mut selected) =
        if settings.take("mappingType") == 2 { (2, ranges) } else { (1, values) };
    for mapping in selected.iter_mut().filter(|mapping| mapping.is_object()) {
        mapping["type"] = kind.into();
    }
    settings.ignore(&["mappingTypes"]);
    if selected.is_empty() { Value::Null } else { selected.into() }
}
