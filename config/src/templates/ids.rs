//! Assigns ids to resources with the same type and name in different namespaces. The first in the file gets the usual
//! id; the others get their namespace in the id.

use std::collections::HashMap;

use model::{ResourceId, decode::Problem};
use serde_json::Value;

use crate::{
    place::{Inner, Place},
    resources::written_id,
};

/// Sets `id` on resources whose ids would collide. Returns a remark for each, because removing or reordering the
/// resources changes which one gets which id.
pub(super) fn tell_apart(
    resources: &mut [Value],
    places: &mut [Place],
    usual: Option<&str>,
) -> Vec<Problem> {
    let mut remarks = Vec::new();
    let mut first: HashMap<ResourceId, Option<String>> = HashMap::with_capacity(resources.len());
    for (n, (value, place)) in resources.iter_mut().zip(places).enumerate() {
        let Some(id) = written_id(value) else { continue };
        let namespace = value.get("namespace").and_then(Value::as_str).or(usual).map(str::to_owned);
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
        remarks.push(Problem { pointer: format!("/resources/{n}"), detail });
        if let (Value::Object(map), Inner::Map(places)) = (value, &mut place.inner) {
            map.insert("id".to_owned(), Value::from(id.as_str()));
            places.insert("id", Place::leaf(place.spot));
        }
        first.entry(id).or_insert(Some(own));
    }
    remarks
}
