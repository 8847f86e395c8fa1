//! Replaces a database or service URL in a resource or template with the keys of its check. This precedes the merging of
//! templates, so those keys have the precedence of the place where the URL is written.
//!
//! Invariant: such a URL that remains in the document has been reported as an error.

use model::decode::{Problem, Problems, child, display_key};
use serde_json::{Map, Value, json};

use crate::{
    database_url::{DatabaseUrl, Translation},
    location::{Children, LocationTree, Tree},
    service_url,
};

/// Expands the URLs of all templates and resources, and returns the errors.
pub(super) fn expand(tree: &mut Tree, notes: &Problems) -> Vec<Problem> {
    let mut problems = Vec::new();
    for section in ["templates", "resources"] {
        let Some((entries, locations)) = entry(&mut tree.value, &mut tree.locations, section)
        else {
            continue;
        };
        for name in names_with_url(entries) {
            let Some((value, locations)) = entry(entries, locations, &name) else { continue };
            let pointer = child(&child(&child("", section), &name), "url");
            match expand_one(value, locations) {
                Ok(()) if section == "resources" && has_ambiguous_user(value) => {
                    notes.report(pointer, AMBIGUOUS_USER);
                }
                Ok(()) => {}
                Err(detail) => problems.push(Problem::new(pointer, detail)),
            }
        }
    }
    problems
}

const AMBIGUOUS_USER: &str = "the text before `@` is used as the user's name, but redis-cli reads it as a password; \
                              a password belongs in `password_file`";

/// Returns true if the resource's URL was rejected. Decoding the resource would only add misleading errors.
pub(crate) fn has_rejected_url(resource: &Value) -> bool {
    translate(&resource["url"]).is_some()
}

/// Returns the kind of check that a URL's scheme selects, and its keys.
fn translate(url: &Value) -> Option<(&'static str, Result<Translation, String>)> {
    DatabaseUrl::of(url)
        .map(|url| (url.kind, url.translate()))
        .or_else(|| service_url::translate(url))
}

/// Returns the keys or indexes of the entries that have a URL to expand.
fn names_with_url(entries: &Value) -> Vec<String> {
    let has_url = |entry: &Value| translate(&entry["url"]).is_some();
    let items = entries.as_array().into_iter().flatten().enumerate();
    let items = items.filter(|(_, item)| has_url(item)).map(|(n, _)| n.to_string());
    let named = entries.as_object().into_iter().flatten();
    items.chain(named.filter(|(_, item)| has_url(item)).map(|(name, _)| name.clone())).collect()
}

/// Returns an entry of a mapping or an item of a list, with its locations.
fn entry<'a>(
    value: &'a mut Value,
    locations: &'a mut LocationTree,
    name: &str,
) -> Option<(&'a mut Value, &'a mut LocationTree)> {
    match &mut locations.children {
        Children::Map(entries) => value.get_mut(name).zip(entries.get_mut(name)),
        Children::List(items) => {
            let n: usize = name.parse().ok()?;
            value.get_mut(n).zip(items.get_mut(n))
        }
        Children::Leaf | Children::Spelled(_) => None,
    }
}

fn expand_one(value: &mut Value, locations: &mut LocationTree) -> Result<(), String> {
    let Some((kind, found)) = translate(&value["url"]) else { return Ok(()) };
    let keys = check_keys(kind, found?, value)?;
    let from_url = json!({"check": {kind: keys}});
    let location = locations.find("/url").location;
    add_missing((value, locations), &from_url, &|value| LocationTree::uniform(value, location));
    // Unlike an absent key, null is not filled from a template.
    value["url"] = Value::Null;
    Ok(())
}

/// Returns the keys that the URL adds to the resource's check.
fn check_keys(
    kind: &str,
    mut found: Translation,
    resource: &Value,
) -> Result<Map<String, Value>, String> {
    let mut declared = resource["check"].as_object().into_iter().flat_map(Map::keys);
    if let Some(other) = declared.find(|other| *other != kind) {
        let other = display_key(other);
        return Err(format!(
            "belongs to a check of kind `{kind}`, but this one is of kind `{other}`"
        ));
    }
    if !resource["address"].is_null() {
        return Err("already has the host and port; remove `address`".to_owned());
    }
    let own = &resource["check"][kind];
    let differs = |(key, value): &(&String, &Value)| !own[key].is_null() && own[key] != **value;
    if let Some((key, _)) = found.keys.iter().find(differs) {
        return Err(format!("differs from `check.{kind}.{key}`; remove one of the two values"));
    }
    // As in libpq, `sslmode=require` verifies the certificate once there is a CA to verify it with.
    let is_set = |key: &str| found.keys.contains_key(key) || !own[key].is_null();
    if found.is_verification_optional && !["verify", "ca_file"].into_iter().any(is_set) {
        found.keys.insert("verify".to_owned(), false.into());
    }
    Ok(found.keys)
}

/// Adds the entries of `from` that are absent or null, recursively.
fn add_missing(
    (value, locations): (&mut Value, &mut LocationTree),
    from: &Value,
    locate: &dyn Fn(&Value) -> LocationTree,
) {
    let (Value::Object(map), Children::Map(child_locations)) = (value, &mut locations.children)
    else {
        return;
    };
    for (key, new) in from.as_object().into_iter().flatten() {
        let own = map.get_mut(key).filter(|own| !own.is_null());
        if let Some(own) = own.zip(child_locations.get_mut(key)) {
            add_missing(own, new, locate);
        } else {
            map.insert(key.clone(), new.clone());
            child_locations.insert(key, locate(new));
        }
    }
}

/// Returns true for `redis://NAME@host` without a password from anywhere.
fn has_ambiguous_user(resource: &Value) -> bool {
    let check = &resource["check"]["redis"];
    let sources = [&check["password_file"], &check["password_secret"], &resource["use"]];
    check["user"].as_str().is_some_and(|user| user != "default")
        && sources.into_iter().all(Value::is_null)
}
