//! The empty strings that Alertmanager reads as "not set". Its status page and templated files have them.

use model::kind::Key;
use serde_json::{Map, Value};

use crate::{GLOBAL, RECEIVER};

/// Removes those strings from `global` and the receivers of a file in Alertmanager's format.
///
/// Empty templates stay, because they disable a text. No list item moves, so every problem keeps its line.
pub fn remove_empty_settings(file: &mut Value) {
    for (section, keys) in [("global", GLOBAL.as_slice()), ("receivers", RECEIVER.as_slice())] {
        if let Some(value) = file.get_mut(section) {
            remove(keys, value);
        }
    }
}

/// Follows only declared keys, so payloads and labels keep their values.
fn remove(keys: &[Key], value: &mut Value) {
    match value {
        Value::Array(items) => {
            for item in items {
                remove(keys, item);
            }
        }
        Value::Object(map) if !keys.is_empty() => {
            let empty = map.iter().filter(|(_, value)| value.as_str() == Some(""));
            let unset: Vec<String> =
                empty.map(|(name, _)| name.clone()).filter(|name| is_unset(name, map)).collect();
            map.retain(|name, _| !unset.contains(name));
            for key in keys {
                if let Some(nested) = map.get_mut(key.name) {
                    remove(key.value_type.keys(), nested);
                }
            }
        }
        _ => {}
    }
}

/// True if an empty value of this key is the same as none: a file, a reference, a proxy, or a value that is in a file.
fn is_unset(name: &str, siblings: &Map<String, Value>) -> bool {
    let file = siblings.get(&format!("{name}_file")).and_then(Value::as_str);
    name.ends_with("_file")
        || name.ends_with("_ref")
        || name == "proxy_url"
        || file.is_some_and(|file| !file.is_empty())
}
