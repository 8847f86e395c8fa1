//! Moves a resource's short target key (`url`, `address` or `host`) into its check.

use model::{
    Kinds,
    decode::{Problem, child, display_key},
};
use serde_json::{Map, Value};

use crate::{
    database_url::DatabaseUrl,
    location::{Children, LocationTree},
    location_map::LocationMap,
};

/// Returns the short keys that the resource or template already sets inside its check.
pub(super) fn keys_set_in_check(all: Kinds, value: &Value) -> Result<Vec<&'static str>, String> {
    let mut found = Vec::new();
    for (key, kinds) in all.targets() {
        let child_locations = kinds.iter().map(|kind| (kind, &value["check"][*kind][key]));
        let Some((kind, long)) = child_locations.into_iter().find(|(_, long)| !long.is_null())
        else {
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
pub(super) fn remove_keys(value: &mut Value, keys: &[&str]) {
    if let Value::Object(map) = value {
        keys.iter().for_each(|key| drop(map.remove(*key)));
    }
}

/// Moves the short keys into the check, and returns any errors.
pub(super) fn move_into_check(
    all: Kinds,
    value: &mut Value,
    locations: &mut LocationTree,
    pointer: &str,
) -> Vec<Problem> {
    let (Value::Object(map), Children::Map(child_locations)) = (value, &mut locations.children)
    else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for (key, kinds) in all.targets() {
        let Some(target) = map.remove(key).filter(|target| !target.is_null()) else { continue };
        let hint = database_hint(key, &target, map);
        problems.extend(hint.map(|hint| Problem::new(child(pointer, key), hint.into())));
        let location =
            child_locations.get(key).map_or(locations.location, |locations| locations.location);
        if map.get("check").is_none_or(Value::is_null) {
            map.insert("check".to_owned(), Value::Object(Map::new()));
            child_locations.insert("check", empty(location));
        }
        let check = map.get_mut("check").zip(child_locations.get_mut("check"));
        let Some((Value::Object(check), Children::Map(child_locations))) =
            check.map(|(check, locations)| (check, &mut locations.children))
        else {
            continue;
        };
        if check.is_empty() {
            check.insert(kinds[0].to_owned(), Value::Null);
            child_locations.insert(kinds[0], empty(location));
        }
        let Some(kind) = kinds.iter().find(|kind| check.contains_key(**kind)) else {
            let found: Vec<String> = check.keys().take(3).map(|kind| display_key(kind)).collect();
            let (wanted, found) = (alternatives(&kinds), found.join("`, `"));
            let mut detail =
                format!("belongs to a check of kind {wanted}, but this one is of kind `{found}`");
            if key == "host" && has_address(all, &found) {
                detail.push_str("; use `address`, such as `address: db.example:5432`");
            }
            problems.push(Problem::new(child(pointer, key), detail));
            continue;
        };
        let (Some(children), Some(locations)) =
            (check.get_mut(*kind), child_locations.get_mut(kind))
        else {
            continue;
        };
        if children.is_null() {
            (*children, locations.children) =
                (Value::Object(Map::new()), Children::Map(LocationMap::default()));
        }
        if let (Value::Object(children), Children::Map(child_locations)) =
            (children, &mut locations.children)
        {
            children.insert(key.to_owned(), target);
            child_locations.insert(key, LocationTree::leaf(location));
        }
    }
    problems
}

/// Explains the short keys of databases, which the error of the `tcp` or `http` check does not mention.
fn database_hint(key: &str, target: &Value, resource: &Map<String, Value>) -> Option<&'static str> {
    let resource_type = resource.get("type").and_then(Value::as_str).unwrap_or_default();
    let is_http = target.as_str().is_some_and(|url| url.starts_with("http"));
    match key {
        "address" if DatabaseUrl::of(target).is_some() => Some("is a URL; rename the key to `url`"),
        "url" if !is_http && resource_type.eq_ignore_ascii_case("DATABASE") => Some(
            "is not a postgres://, mysql:// or redis:// URL; to check the port of another database, use `address`",
        ),
        _ => None,
    }
}

/// Formats names as "`a`, `b` or `c`".
pub(crate) fn alternatives(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => {
            format!("`{}` or `{last}`", others.join("`, `"))
        }
        _ => format!("`{}`", names.concat()),
    }
}

fn has_address(all: Kinds, kind: &str) -> bool {
    all.targets().iter().any(|(key, kinds)| *key == "address" && kinds.contains(&kind))
}

fn empty(location: crate::location::Location) -> LocationTree {
    LocationTree { location, children: Children::Map(LocationMap::default()) }
}
