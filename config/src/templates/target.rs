//! Moves a resource's short target key (`url`, `address` or `host`) into its check.

use model::{
    Kinds,
    decode::{Problem, child, shown_key},
};
use serde_json::{Map, Value};

use crate::{
    place::{Inner, Place},
    places::Places,
};

/// Returns the short keys that the resource or template already sets inside its check.
pub(super) fn in_check(all: Kinds, value: &Value) -> Result<Vec<&'static str>, String> {
    let mut found = Vec::new();
    for (key, kinds) in all.targets() {
        let places = kinds.iter().map(|kind| (kind, &value["check"][*kind][key]));
        let Some((kind, long)) = places.into_iter().find(|(_, long)| !long.is_null()) else {
            continue;
        };
        match &value[key] {
            Value::Null => found.push(key),
            short if short == long => {}
            _ => {
                return Err(format!("`{key}` and `check.{kind}.{key}` differ; remove one of them"));
            }
        }
    }
    Ok(found)
}

/// Removes short keys that came from a template and would override a value in the check.
pub(super) fn forget(value: &mut Value, keys: &[&str]) {
    if let Value::Object(map) = value {
        keys.iter().for_each(|key| drop(map.remove(*key)));
    }
}

/// Moves the short keys into the check, and returns any errors.
pub(super) fn put(all: Kinds, value: &mut Value, place: &mut Place, pointer: &str) -> Vec<Problem> {
    let (Value::Object(map), Inner::Map(places)) = (value, &mut place.inner) else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for (key, kinds) in all.targets() {
        let Some(target) = map.remove(key).filter(|target| !target.is_null()) else { continue };
        let spot = places.get(key).map_or(place.spot, |place| place.spot);
        if map.get("check").is_none_or(Value::is_null) {
            map.insert("check".to_owned(), Value::Object(Map::new()));
            places.insert("check", empty(spot));
        }
        let check = map.get_mut("check").zip(places.get_mut("check"));
        let Some((Value::Object(check), Inner::Map(places))) =
            check.map(|(check, place)| (check, &mut place.inner))
        else {
            continue;
        };
        if check.is_empty() {
            check.insert(kinds[0].to_owned(), Value::Null);
            places.insert(kinds[0], empty(spot));
        }
        let Some(kind) = kinds.iter().find(|kind| check.contains_key(**kind)) else {
            let found: Vec<String> = check.keys().take(3).map(|kind| shown_key(kind)).collect();
            let (wanted, found) = (kinds.join("` or `"), found.join("`, `"));
            let detail =
                format!("belongs to a check of kind `{wanted}`, but this one is of kind `{found}`");
            problems.push(Problem { pointer: child(pointer, key), detail });
            continue;
        };
        let (Some(inner), Some(place)) = (check.get_mut(*kind), places.get_mut(kind)) else {
            continue;
        };
        if inner.is_null() {
            (*inner, place.inner) = (Value::Object(Map::new()), Inner::Map(Places::default()));
        }
        if let (Value::Object(inner), Inner::Map(places)) = (inner, &mut place.inner) {
            inner.insert(key.to_owned(), target);
            places.insert(key, Place::leaf(spot));
        }
    }
    problems
}

fn empty(spot: crate::place::Spot) -> Place {
    Place { spot, inner: Inner::Map(Places::default()) }
}
