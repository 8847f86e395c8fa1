//! Restores the original text of unquoted numbers and booleans where a string is expected: the label `version: 1.10` is
//! not `1.1`. This runs after aliases are expanded, because an anchor can be defined anywhere.

use serde_json::Value;

use super::place::{Inner, Place, Tree};

/// The keys within `history` and `alerts` below which every scalar is text.
const TEXT_KEYS: [&str; 16] = [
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
    children(&mut tree.value, &mut tree.place, &mut |section, value, place| match section {
        "defaults" => resource(value, place),
        "resources" | "sources" | "templates" => {
            children(value, place, &mut |_, value, place| resource(value, place));
        }
        "history" | "alerts" => settings(value, place, false),
        _ => {}
    });
    tree
}

/// Labels of resources are strings only, so `tier: 1` is converted, too.
fn resource(value: &mut Value, place: &mut Place) {
    children(value, place, &mut |key, labels, place| {
        if key == "labels" {
            children(labels, place, &mut |_, value, place| {
                respell(value, place);
                if value.is_number() || value.is_boolean() {
                    *value = value.to_string().into();
                }
            });
        }
    });
}

fn settings(value: &mut Value, place: &mut Place, is_text: bool) {
    if is_text {
        respell(value, place);
    }
    children(value, place, &mut |key, value, place| {
        // `history.limits.labels` has counts.
        if is_text || key != "limits" {
            settings(value, place, is_text || TEXT_KEYS.contains(&key));
        }
    });
}

fn respell(value: &mut Value, place: &Place) {
    if let Inner::Spelled(text) = &place.inner {
        *value = Value::from(&**text);
    }
}

/// Visits the entries of a mapping, or the items of a list with an empty key.
fn children(
    value: &mut Value,
    place: &mut Place,
    visit: &mut dyn FnMut(&str, &mut Value, &mut Place),
) {
    match (value, &mut place.inner) {
        (Value::Array(items), Inner::List(places)) => {
            items.iter_mut().zip(places).for_each(|(item, place)| visit("", item, place));
        }
        (Value::Object(map), Inner::Map(places)) => {
            for (key, value) in map {
                if let Some(place) = places.get_mut(key) {
                    visit(key, value, place);
                }
            }
        }
        _ => {}
    }
}
