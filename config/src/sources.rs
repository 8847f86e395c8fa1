//! Decodes `sources:`. Each item becomes the resource `source:NAME`, whose check is the source.

use std::collections::BTreeMap;

use model::{
    Kinds, ResourceId, ResourceType,
    decode::{Fields, Problem, Problems, child},
    kind::Kind,
};
use serde_json::{Map, Value, json};

use super::{
    omitted::{self, Omitted},
    resources::LocationFormatter,
};

/// The maximum number of sources in a configuration.
pub(crate) const MAX_SOURCES: usize = 1_000;
/// The resource keys that a source accepts next to its kind.
pub(crate) const RESOURCE_KEYS: [&str; 15] = [
    "description",
    "labels",
    "region",
    "probe_region",
    "probe_agent",
    "depends_on",
    "depends_on_any",
    "interval",
    "timeout",
    "failures",
    "successes",
    "confirm",
    "stale_after",
    "flapping",
    "thresholds",
];

/// Converts the sources to resources, each with its JSON pointer.
pub(crate) fn as_resources(
    root: &mut Fields<'_>,
    kinds: Kinds,
    omitted: Omitted<'_>,
    show: LocationFormatter<'_>,
    problems: &Problems,
) -> Vec<(String, Value)> {
    let mut items = root.list("sources", MAX_SOURCES);
    items.retain(|(pointer, value)| !omitted::reject(omitted, value, pointer, problems));
    if !items.is_empty() && kinds.sources().next().is_none() {
        let detail = "this build includes no sources; use a build with the default cargo features";
        root.problem("sources", detail);
        return Vec::new();
    }
    let (mut found, mut named) = (Vec::new(), BTreeMap::<String, String>::new());
    for (pointer, value) in items {
        let Some((name, resource)) = resource(value, &pointer, kinds, problems) else { continue };
        if let Some(first) = named.get(&name) {
            let first = show(first);
            let detail = format!(
                "a source named `{name}` is already declared in {first}; set a unique `name`"
            );
            problems.report(pointer, detail);
            continue;
        }
        named.insert(name, pointer.clone());
        found.push((pointer, resource));
    }
    found
}

/// Returns the name of a source and its resource declaration.
fn resource(
    value: &Value,
    pointer: &str,
    kinds: Kinds,
    problems: &Problems,
) -> Option<(String, Value)> {
    let before = problems.len();
    let mut fields = Fields::new(value, pointer, problems)?;
    let mut set = Vec::new();
    for kind in kinds.sources() {
        fields.raw(kind.name);
        // A kind without required keys may have a null value.
        set.extend(value.get(kind.name).map(|_| kind));
    }
    let beside =
        RESOURCE_KEYS.iter().filter_map(|key| Some(((*key).to_owned(), fields.raw(key)?.clone())));
    let mut resource: Map<String, Value> = beside.collect();
    fields.finish();
    let [kind] = set[..] else {
        if problems.len() == before {
            let names: Vec<&str> = kinds.sources().map(|kind| kind.name).collect();
            let names = names.join("` or `");
            problems.report(
                pointer,
                format!("expected one kind of source, `{names}`, found {}", set.len()),
            );
        }
        return None;
    };
    let (name, document) = document(kind, &value[kind.name], &child(pointer, kind.name), problems)?;
    let check = json!({ kind.name: document });
    resource.extend([
        ("id".to_owned(), json!(ResourceId::of_source(&name))),
        ("type".to_owned(), json!(ResourceType::Service)),
        ("name".to_owned(), json!(name)),
        ("check".to_owned(), check),
    ]);
    Some((name, Value::Object(resource)))
}

/// Returns the name of a source and its other settings.
fn document(
    kind: &Kind,
    written: &Value,
    pointer: &str,
    problems: &Problems,
) -> Option<(String, Value)> {
    let none = Value::Object(Map::new());
    let written = if written.is_null() { &none } else { written };
    let mut fields = Fields::new(written, pointer, problems)?;
    let name = fields.optional("name", crate::name).unwrap_or_else(|| kind.name.to_owned());
    let own = kind.keys.iter();
    let own = own.filter_map(|key| Some((key.name.to_owned(), fields.raw(key.name)?.clone())));
    let document = own.collect();
    fields.finish();
    Some((name, Value::Object(document)))
}

/// Returns the id of an item of `sources`.
pub fn declared_source_id(item: &Value) -> Option<ResourceId> {
    let is_kind = |(key, _): &(&String, &Value)| !RESOURCE_KEYS.contains(&key.as_str());
    let (kind, document) = item.as_object()?.iter().find(is_kind)?;
    Some(ResourceId::of_source(document["name"].as_str().unwrap_or(kind)))
}

/// Maps a problem in a source's generated `check` back to the pointer in the original document.
pub(crate) fn with_original_pointer(problem: Problem) -> Problem {
    let parts =
        problem.pointer.strip_prefix("/sources/").and_then(|rest| rest.split_once("/check/"));
    match parts.filter(|(item, _)| !item.contains('/')) {
        Some((item, rest)) => Problem { pointer: format!("/sources/{item}/{rest}"), ..problem },
        None => problem,
    }
}
