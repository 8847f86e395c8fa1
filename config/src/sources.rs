//! Reads `sources:`: each item is the resource `source:NAME`, whose check is the source.

use std::collections::BTreeMap;

use model::{
    Kinds, ResourceId, ResourceType,
    decode::{Fields, Problem, Problems, child},
    kind::Kind,
};
use serde_json::{Map, Value, json};

use super::{
    omitted::{self, Omitted},
    resources::Shower,
};

/// The most sources of one configuration.
pub(crate) const MAX_SOURCES: usize = 1_000;
/// What may stand beside the kind of a source, as any resource can have it.
pub(crate) const BESIDE: [&str; 11] = [
    "description",
    "labels",
    "region",
    "depends_on",
    "interval",
    "timeout",
    "failures",
    "successes",
    "stale_after",
    "flapping",
    "thresholds",
];

/// The sources as resources, each with its pointer.
pub(crate) fn as_resources(
    root: &mut Fields<'_>,
    kinds: Kinds,
    omitted: Omitted<'_>,
    show: Shower<'_>,
    problems: &Problems,
) -> Vec<(String, Value)> {
    let mut items = root.list("sources", MAX_SOURCES);
    items.retain(|(pointer, value)| !omitted::reject(omitted, value, pointer, problems));
    if !items.is_empty() && kinds.sources().next().is_none() {
        let detail = "this build knows none; use one that has the usual cargo features";
        root.problem("sources", detail);
        return Vec::new();
    }
    let (mut found, mut named) = (Vec::new(), BTreeMap::<String, String>::new());
    for (pointer, value) in items {
        let Some((name, resource)) = resource(value, &pointer, kinds, problems) else { continue };
        if let Some(first) = named.get(&name) {
            let first = show(first);
            let detail = format!(
                "`{name}` is the name of another source in {first}; give one a `name` of its own"
            );
            problems.report(pointer, detail);
            continue;
        }
        named.insert(name, pointer.clone());
        found.push((pointer, resource));
    }
    found
}

/// A source's name, and the resource that it is.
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
        // One that needs no keys may have nothing behind it.
        set.extend(value.get(kind.name).map(|_| kind));
    }
    let beside =
        BESIDE.iter().filter_map(|key| Some(((*key).to_owned(), fields.raw(key)?.clone())));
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

/// A source's name, and what else stands with it.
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

/// The id of a source that stands in a document.
pub fn written_source_id(item: &Value) -> Option<ResourceId> {
    let is_kind = |(key, _): &(&String, &Value)| !BESIDE.contains(&key.as_str());
    let (kind, document) = item.as_object()?.iter().find(is_kind)?;
    Some(ResourceId::of_source(document["name"].as_str().unwrap_or(kind)))
}

/// A problem of the check that a source is, at the place where people wrote it.
pub(crate) fn as_written(problem: Problem) -> Problem {
    let parts =
        problem.pointer.strip_prefix("/sources/").and_then(|rest| rest.split_once("/check/"));
    match parts.filter(|(item, _)| !item.contains('/')) {
        Some((item, rest)) => Problem { pointer: format!("/sources/{item}/{rest}"), ..problem },
        None => problem,
    }
}
