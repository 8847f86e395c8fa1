//! Visits the values of a document together with their declared types.

use serde_json::Value;

use super::{Key, ValueType};
use crate::decode::child;

/// Calls `each` with the type, pointer and value of every key that is present. Lists are not descended into.
pub(super) fn visit(
    keys: &[Key],
    document: &mut Value,
    pointer: &str,
    each: &mut dyn FnMut(&ValueType, &str, &mut Value),
) {
    for key in keys {
        let Some(value) = document.get_mut(key.name) else { continue };
        let pointer = child(pointer, key.name);
        match &key.value_type {
            ValueType::Object(keys) => visit(keys, value, &pointer, each),
            ValueType::List(_, ValueType::Object(keys)) => {
                for (n, item) in value.as_array_mut().into_iter().flatten().enumerate() {
                    visit(keys, item, &format!("{pointer}/{n}"), each);
                }
            }
            value_type => each(value_type, &pointer, value),
        }
    }
}
