//! The JSON Schema of the shared sections, for editors and pipelines.

mod resource;

use kit::sink::SinkKind;
use model::{
    Kinds,
    kind::schema::{DURATION, object},
};
use serde_json::{Value, json};

use crate::{
    resources::MAX_RESOURCES, sinks::MAX_SINKS, sources::MAX_SOURCES, templates::MAX_TEMPLATES,
};

/// Names of clusters, nodes, regions and zones.
const NAME: &str = "^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$";

/// The schema (draft 2020-12) of a whole file. `properties` has the program's own sections, and [`sinks`] if it uses
/// them. The other shared sections are added.
#[must_use]
pub fn document(description: &str, kinds: Kinds, mut properties: Value) -> Value {
    properties["defaults"] = resource::defaults();
    properties["templates"] = json!({"description": "Parts of resources, for those that `use` them.",
        "type": ["object", "null"], "maxProperties": MAX_TEMPLATES, "additionalProperties": resource::template(kinds)});
    properties["secrets"] = secrets();
    properties["resources"] = json!({"description": "What is watched.", "type": ["array", "null"],
        "maxItems": MAX_RESOURCES, "items": resource::resource(kinds)});
    properties["sources"] = sources(kinds);
    for section in kinds.sections() {
        properties[section.name] = section.schema();
    }
    let mut schema = object(description, &[], properties);
    schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    schema["title"] = json!("Bellwether configuration");
    // Keys such as `x-base` hold YAML anchors.
    schema["patternProperties"] = json!({"^x-": {}});
    schema
}

/// The schema of `sinks`.
#[must_use]
pub fn sinks(kinds: &[SinkKind]) -> Value {
    let names: Vec<&str> = kinds.iter().map(|kind| kind.name).collect();
    let names = names.join("` or `");
    let mut properties = json!({"name": text("Its name; that of its kind if absent.", 63)});
    for kind in kinds {
        properties[kind.name] = kind.schema();
    }
    let sink = object(&format!("Where events are sent: `{names}`."), &[], properties);
    json!({"description": "Where events are sent; a file in the data directory if absent.",
        "type": ["array", "null"], "maxItems": MAX_SINKS, "items": sink})
}

/// The list of sources, of the kinds that there are.
fn sources(kinds: Kinds) -> Value {
    let mut source = object("A source, of one kind.", &[], resource::beside_sources(kinds));
    for kind in kinds.sources() {
        let mut schema = kind.schema();
        schema["properties"]["name"] = name("Its name; that of its kind if absent.");
        source["properties"][kind.name] = schema;
    }
    json!({"description": "What finds resources, and says how they are.",
        "type": ["array", "null"], "maxItems": MAX_SOURCES, "items": source})
}

fn secrets() -> Value {
    let secret = object(
        "One secret.",
        &["file"],
        json!({
            "file": text("The file that holds it; a relative path starts at this file.", 1_000),
            "origins": {"description": "Where it may be sent, such as https://api.example.org, https://*.shop.example:8443 \
                    or proxy.example:3128 (any protocol); if absent, only where checks of this file send it.",
                "type": ["array", "null"], "maxItems": 100, "items": text("An origin.", 300)},
        }),
    );
    json!({"description": "Secrets by name.", "type": ["object", "null"], "maxProperties": 1_000,
        "additionalProperties": secret})
}

/// The schema of a text of 1 to `longest` characters.
#[must_use]
pub fn text(description: &str, longest: usize) -> Value {
    json!({"description": description, "type": "string", "minLength": 1, "maxLength": longest})
}

/// The schema of a [name](crate::name).
#[must_use]
pub fn name(description: &str) -> Value {
    json!({"description": description, "type": "string", "pattern": NAME, "maxLength": 63})
}

fn duration(description: &str) -> Value {
    json!({"description": description, "type": "string", "pattern": DURATION})
}

fn count(description: &str, most: u64) -> Value {
    json!({"description": description, "type": "integer", "minimum": 1, "maximum": most})
}
