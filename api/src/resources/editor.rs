//! The endpoints behind the dashboard's check editor and `bellwether add`. None of them changes a resource: clients save
//! with a conditional `PUT …/resources/{id}`.

pub(crate) mod export;
pub(crate) mod exporter;
pub(crate) mod forms;
pub(crate) mod guess;
pub(crate) mod test_run;

use std::collections::BTreeMap;

use model::{
    ResourceId, ResourceSpec,
    decode::{Problems, child},
};
use serde_json::{Map, Value, json};

use super::{admission, declaration};
use crate::{error::ApiError, state::ApiState};

/// Decodes a declaration that need not have an id yet.
fn read_draft(api: &ApiState, body: &Value) -> Result<ResourceSpec, ApiError> {
    declaration::read(api, &draft_id(api, body), body)
}

/// Decodes the keys at `pointer` that describe a resource apart from its check, with the defaults and the labels of the
/// caller's scope.
pub(crate) fn read_description(
    api: &ApiState,
    mut keys: Map<String, Value>,
    pointer: &str,
    problems: &Problems,
) -> Option<ResourceSpec> {
    if let Value::Object(labels) = keys.entry("labels").or_insert_with(|| json!({})) {
        for (key, value) in scope_labels(api) {
            labels.entry(key).or_insert(Value::String(value));
        }
    }
    // The decoder requires a check, and this kind needs no target.
    keys.insert("check".to_owned(), json!({"push": {"ttl": "1d"}}));
    let body = Value::Object(keys);
    let id = draft_id(api, &body);
    let context = (api.hooks().declarations)();
    let spec = declaration::read_one((&context, api.kinds()), body, pointer, Some(&id), problems)?;
    if let Err(detail) = admission::labels::check_own(api.caller().scope(), &spec) {
        problems.report(child(pointer, "labels"), detail);
        return None;
    }
    Some(spec)
}

fn draft_id(api: &ApiState, body: &Value) -> ResourceId {
    let text = |key: &str| body[key].as_str();
    let name = text("name").unwrap_or_default();
    let is_source = api.kinds().sources().any(|kind| body["check"].get(kind.name).is_some());
    match text("id").or_else(|| text("resource_id")) {
        Some(id) => ResourceId::from_natural(id),
        None if is_source => ResourceId::of_source(name),
        None => readable_id(text("type").unwrap_or_default(), name),
    }
}

/// Returns `type:name`, avoiding where possible the hash that the default id has for a name such as `My shop`.
fn readable_id(resource_type: &str, name: &str) -> ResourceId {
    let prefix = resource_type.to_lowercase();
    let id = |name: &str| format!("{prefix}:{name}");
    let words = name.split(|c: char| !c.is_alphanumeric() && c != '.');
    let slug = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    let ascii = || id(&url::Host::parse(&slug).ok()?.to_string()).parse().ok();
    id(name).parse().ok().or_else(ascii).unwrap_or_else(|| ResourceId::from_natural(&id(name)))
}

/// Returns the labels that put a new resource into the caller's scope, as far as its selector determines them.
fn scope_labels(api: &ApiState) -> BTreeMap<String, String> {
    let pairs = api.caller().scope().selector().equalities();
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}
