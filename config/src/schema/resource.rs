//! The part of the schema that describes resources and their defaults.

use model::{Kinds, ResourceType};
use serde_json::{Value, json};

use super::{count, duration, object, text};
use crate::sources::BESIDE;

/// The `defaults:` section.
pub(super) fn defaults() -> Value {
    let mut properties = timing();
    let own = json!({
        "labels": labels("Labels; a resource may add others, or other values."),
        "namespace": text("The namespace.", 100),
        "thresholds": thresholds("Limits by metric, for those checks that have the metric."),
    });
    extend(&mut properties, own);
    object("Values for resources that have none of their own.", &[], properties)
}

/// One entry of `templates:`: anything that a resource can have.
pub(super) fn template(kinds: Kinds) -> Value {
    let mut template = resource(kinds);
    let map = template.as_object_mut().expect("a schema of an object is one");
    map.remove("required");
    map.remove("anyOf");
    template["description"] = json!("Part of a resource or source.");
    for kind in kinds.sources() {
        template["properties"][kind.name] = kind.schema();
    }
    template
}

/// One item of `resources:`.
pub(super) fn resource(kinds: Kinds) -> Value {
    let types: Vec<&str> = ResourceType::declared().map(ResourceType::as_str).collect();
    let mut properties = timing();
    let own = json!({
        "id": {"description": "Its id; made of type and name if absent.", "type": "string",
            "pattern": "^[A-Za-z0-9._:@-]{1,200}$"},
        "type": {"description": "What kind of thing it is, in any case.", "type": "string",
            "examples": types},
        "name": text("A name for people.", 200),
        "description": {"description": "What people should know about it, in any language.",
            "type": ["string", "null"], "maxLength": 2000},
        "namespace": text("A Kubernetes namespace, or any other grouping.", 100),
        "cluster_id": text("The cluster that it is part of.", 100),
        "region": text("Where it is; the node's region if absent.", 100),
        "probe_region": text("Where it is checked from: a node of this region makes its checks, by the rules for the API's. \
            If absent, any node does.", 100),
        "labels": labels("Labels for selectors."),
        "depends_on": {"description": "What it cannot work without: while one of these is CRITICAL or in MAINTENANCE, nobody is to be paged for this one. Cycles are refused.",
            "type": ["array", "null"], "maxItems": 64, "items": {"type": "string"}},
        "stale_after": duration("UNKNOWN if there is no result for so long: at least `interval` and `timeout` together, or the `ttl` of a push; if absent, 3 intervals or the `ttl`."),
        "thresholds": thresholds("Limits by metric; `false` switches one of the defaults off."),
        "check": check(kinds),
        "use": {"description": "The template that fills in what is absent here, or a list of them, of which the last \
                has precedence.", "type": ["string", "array", "null"], "items": {"type": "string"}},
    });
    extend(&mut properties, own);
    for (key, names) in kinds.targets() {
        let about = format!("In short for `{key}` of a check of `{}`.", names.join("` or `"));
        properties[key] = text(&about, 2_000);
    }
    let mut resource = object("Something that is watched.", &["name"], properties);
    let targets = kinds.targets().into_iter().map(|(key, _)| json!({"required": ["type", key]}));
    let others = [json!({"required": ["type", "check"]}), json!({"required": ["use"]})];
    resource["anyOf"] = others.into_iter().chain(targets).collect();
    resource
}

/// What a source can have of this beside its kind.
pub(super) fn beside_sources(kinds: Kinds) -> Value {
    let mut resource = resource(kinds);
    let keys = BESIDE.into_iter().chain(["use"]);
    keys.map(|key| (key.to_owned(), resource["properties"][key].take())).collect()
}

/// Sources stand in a list of their own.
fn check(kinds: Kinds) -> Value {
    let mut check = kinds.schema();
    let properties = check["properties"].as_object_mut().into_iter();
    properties.for_each(|all| all.retain(|name, _| kinds.sources().all(|kind| kind.name != name)));
    check
}

fn extend(properties: &mut Value, more: Value) {
    if let (Value::Object(all), Value::Object(more)) = (properties, more) {
        all.extend(more);
    }
}

fn labels(description: &str) -> Value {
    json!({"description": description, "type": ["object", "null"], "maxProperties": 64,
        "propertyNames": {"minLength": 1, "maxLength": 512},
        "additionalProperties": {"type": ["string", "number", "boolean"], "maxLength": 1024}})
}

fn thresholds(description: &str) -> Value {
    json!({"description": description, "type": ["object", "null"], "maxProperties": 64,
        "additionalProperties": {"anyOf": [{"const": false}, threshold()]}})
}

fn timing() -> Value {
    json!({
        "interval": duration("How often to check; 10s if absent, 100ms to 1d."),
        "timeout": duration("How long one check may take; 3s if absent, never above interval."),
        "failures": count("Failed checks in a row before the health gets worse; 2 if absent.", 1_000),
        "successes": count("Passed checks in a row before it recovers; 1 if absent.", 1_000),
        "flapping": flapping(),
    })
}

fn flapping() -> Value {
    let rule = object(
        "After so many changes of health within a window, the worst of them holds until the health is stable.",
        &["changes", "window"],
        json!({
            "changes": {"type": "integer", "minimum": 2, "maximum": 100},
            "window": duration("The length of the window."),
        }),
    );
    json!({"description": "When a resource counts as flapping; `false` switches a default off.",
        "anyOf": [{"const": false}, {"type": "null"}, rule]})
}

fn threshold() -> Value {
    let mut threshold = object(
        "Limits on one metric; `warning`, `critical` or both.",
        &[],
        json!({
            "warning": {"description": "Beyond this it is WARNING.", "type": "number"},
            "critical": {"description": "Beyond this it is CRITICAL.", "type": "number"},
            "direction": {"description": "Which side of the limits is bad; above if absent.",
                "enum": ["above", "below"]},
            "hysteresis": {"description": "How far a value must come back before a level is left.",
                "type": "number", "minimum": 0},
            "for": duration("How long a value must violate before a level is entered."),
        }),
    );
    threshold["type"] = json!("object");
    threshold["minProperties"] = json!(1);
    threshold
}
