//! Assigns ids to resources with the same type and name in different namespaces. The first in the file gets the usual
//! id; the others get their namespace in the id.

use std::collections::HashMap;

use model::{ResourceId, decode::Problem};
use serde_json::Value;

use crate::{
    location::{Children, LocationTree},
    resources::declared_id,
};

/// Sets `id` on resources whose ids would collide. Returns a remark for each, because removing or reordering the
/// resources changes which one gets which id.
pub(super) fn disambiguate(
    resources: &mut [Value],
    child_locations: &mut [LocationTree],
    default_namespace: Option<&str>,
) -> Vec<Problem> {
    let mut notes = Vec::new();
    let mut first: HashMap<ResourceId, Option<String>> = HashMap::with_capacity(resources.len());
    for (n, (value, locations)) in resources.iter_mut().zip(child_locations).enumerate() {
        let Some(id) = declared_id(value) else { continue };
        let namespace =
            value.get("namespace").and_then(Value::as_str).or(default_namespace).map(str::to_owned);
        let is_declared = value.get("id").is_some_and(|id| !id.is_null());
        let Some(known) = first.get(&id) else {
            first.insert(id, namespace);
            continue;
        };
        let Some(own) = namespace.filter(|own| !is_declared && known.as_ref() != Some(own)) else {
            continue;
        };
        let Some((kind, name)) = id.as_str().split_once(':') else { continue };
        let taken = &id;
        let id = ResourceId::from_natural(&format!("{kind}:{own}:{name}"));
        let detail = format!(
            "gets the id `{id}`, because another resource has `{taken}`; write `id: {id}` to keep it even if the other one is removed"
        );
        notes.push(Problem::new(format!("/resources/{n}"), detail));
        if let (Value::Object(map), Children::Map(child_locations)) =
            (value, &mut locations.children)
        {
            map.insert("id".to_owned(), Value::from(id.as_str()));
            child_locations.insert("id", LocationTree::leaf(locations.location));
        }
        first.entry(id).or_insert(Some(own));
    }
    notes
}
