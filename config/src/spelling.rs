//! Restores the original text of unquoted numbers and booleans where a string is expected: the label `version: 1.10` is
//! not `1.1`. This runs after aliases are expanded, because an anchor can be defined anywhere.

use serde_json::Value;

use super::location::{Children, LocationTree, Tree};

/// The keys within `history`, `alerts` and `tracing` below which every scalar is text.
const TEXT_KEYS: [&str; 17] = [
    "annotations",
    "labels",
    "external_labels",
    "monitoring_labels",
    "source_labels",
    "regex",
    "replacement",
    "separator",
    "params",
    "headers",
    "http_headers",
    "names",
    "name",
    "username",
    "password",
    "credentials",
    "bearer_token",
];

/// Restores the spelling of label values, and of the values that are compared with labels or sent as text.
pub(crate) fn restore(mut tree: Tree) -> Tree {
    children(
        &mut tree.value,
        &mut tree.locations,
        &mut |section, value, locations| match section {
            "defaults" => resource(value, locations),
            "resources" | "sources" | "templates" => {
                children(value, locations, &mut |_, value, locations| resource(value, locations));
            }
            "history" | "alerts" | "tracing" => settings(value, locations, false),
            // The file of one object, such as a scrape job.
            "groups" | "rules" | "basic_auth" | "authorization" => {
                settings(value, locations, false);
            }
            key if key.ends_with("_configs") || TEXT_KEYS.contains(&key) => {
                settings(value, locations, TEXT_KEYS.contains(&key));
            }
            _ => {}
        },
    );
    tree
}

/// Labels of resources are strings only, so `tier: 1` is converted, too.
fn resource(value: &mut Value, locations: &mut LocationTree) {
    children(value, locations, &mut |key, labels, locations| {
        if key == "labels" {
            children(labels, locations, &mut |_, value, locations| {
                respell(value, locations);
                if value.is_number() || value.is_boolean() {
                    *value = value.to_string().into();
                }
            });
        }
    });
}

fn settings(value: &mut Value, locations: &mut LocationTree, is_text: bool) {
    if is_text {
        respell(value, locations);
    }
    children(value, locations, &mut |key, value, locations| {
        // `history.limits.labels` has counts.
        if is_text || key != "limits" {
            settings(value, locations, is_text || TEXT_KEYS.contains(&key));
        }
    });
}

fn respell(value: &mut Value, locations: &LocationTree) {
    if let Children::Spelled(text) = &locations.children {
        *value = Value::from(&**text);
    }
}

/// Visits the entries of a mapping, or the items of a list with an empty key.
fn children(
    value: &mut Value,
    locations: &mut LocationTree,
    visit: &mut dyn FnMut(&str, &mut Value, &mut LocationTree),
) {
    match (value, &mut locations.children) {
        (Value::Array(items), Children::List(child_locations)) => {
            items
                .iter_mut()
                .zip(child_locations)
                .for_each(|(item, locations)| visit("", item, locations));
        }
        (Value::Object(map), Children::Map(child_locations)) => {
            for (key, value) in map {
                if let Some(locations) = child_locations.get_mut(key) {
                    visit(key, value, locations);
                }
            }
        }
        _ => {}
    }
}
