//! Visits the values of a document together with their declared types.

use serde_json::Value;

use super::{Key, Takes};
use crate::decode::child;

/// Calls `each` with the type, pointer and value of every key that is present. Lists are not descended into.
pub(super) fn visit(
    keys: &[Key],
    document: &mut Value,
    pointer: &str,
    each: &mut dyn FnMut(&Takes, &str, &mut Value),
) {
    for key in keys {
        let Some(value) = document.get_mut(key.name) else { continue };
        let pointer = child(pointer, key.name);
        match &key.takes {
            Takes::Object(keys) => visit(keys, value, &pointer, each),
            takes => each(takes, &pointer, value),
        }
    }
}
