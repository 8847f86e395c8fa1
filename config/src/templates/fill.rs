//! Fills in the missing keys of a mapping from a template.

use serde_json::{Map, Value};

use crate::{
    location::{Children, LocationTree},
    yaml::weight,
};

/// The number of values that may still be created. YAML aliases use the same budget.
pub(super) struct Budget<'a>(pub(super) &'a mut usize);

impl Budget<'_> {
    /// Deducts the cost of copying `value`.
    pub(super) fn charge(&mut self, value: &Value) -> Result<(), String> {
        let left = self.0.checked_sub(count(value));
        *self.0 = left.ok_or("has too many values after templates are expanded")?;
        Ok(())
    }
}

fn count(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(count).sum::<usize>(),
        Value::Object(map) => 1 + map.values().map(count).sum::<usize>(),
        Value::String(text) => weight(text),
        _ => 1,
    }
}

/// Merges a template into a resource, recursively. The resource's own values win. Checks of different kinds are not
/// merged, and neither is `equals`, the value that a response body is compared with.
pub(super) fn fill(
    (own, locations): (&mut Value, &mut LocationTree),
    (base, from): (&Value, &LocationTree),
    budget: &mut Budget<'_>,
) -> Result<(), String> {
    let (Value::Object(own), Children::Map(child_locations)) = (own, &mut locations.children)
    else {
        return Ok(());
    };
    let (Value::Object(base), Children::Map(base_locations)) = (base, &from.children) else {
        return Ok(());
    };
    for (key, theirs) in base {
        let Some(location) = base_locations.get(key) else { continue };
        match (own.get_mut(key), child_locations.get_mut(key)) {
            (Some(mine), Some(locations)) => {
                let is_whole = key == "equals" || (key == "check" && !same_kind(mine, theirs));
                if !is_whole {
                    fill((mine, locations), (theirs, location), budget)?;
                }
            }
            _ => {
                budget.charge(theirs)?;
                own.insert(key.clone(), theirs.clone());
                child_locations.insert(key, location.clone());
            }
        }
    }
    Ok(())
}

/// Returns true if two checks are of the same kind. An empty `http:` only selects the kind.
fn same_kind(mine: &mut Value, theirs: &Value) -> bool {
    let (Value::Object(mine), Value::Object(theirs)) = (mine, theirs) else { return false };
    if mine.keys().all(|kind| theirs.contains_key(kind)) {
        mine.retain(|_, check| !check.is_null());
    }
    mine.keys().all(|kind| theirs.contains_key(kind))
}

/// Removes null entries from labels, thresholds and headers, which lets a resource unset an entry of its template.
/// Elsewhere null already counts as absent.
pub(super) fn remove_nulls(resource: &mut Value) {
    let forget = |map: Option<&mut Value>| {
        if let Some(Value::Object(map)) = map {
            map.retain(|_, value| !value.is_null());
        }
    };
    forget(resource.get_mut("labels"));
    forget(resource.get_mut("thresholds"));
    let checks = resource.get_mut("check").and_then(Value::as_object_mut);
    for check in checks.into_iter().flat_map(Map::values_mut) {
        forget(check.get_mut("headers"));
    }
}
