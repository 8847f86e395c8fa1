//! Visits the mappings of a document together with their declared keys, so that users' own names, such as those of
//! labels, are never taken for keys.

use model::{
    decode::child,
    kind::{Key, ValueType},
};
use serde_json::{Map, Value};

/// A mapping, with its declared keys and its JSON pointer.
pub(crate) struct Mapping<'a> {
    pub(crate) keys: &'static [Key],
    pub(crate) values: &'a mut Map<String, Value>,
    pub(crate) at: &'a str,
}

impl Mapping<'_> {
    pub(crate) fn declares(&self, name: &str) -> bool {
        self.keys.iter().any(|key| key.name == name)
    }

    /// Returns the keys `X` that are declared together with `X_file` and `X_secret`.
    pub(crate) fn credentials(&self) -> Vec<&'static str> {
        let with_file = self.keys.iter().filter_map(|key| key.name.strip_suffix("_file"));
        with_file.filter(|name| self.declares(&format!("{name}_secret"))).collect()
    }
}

/// Calls `visit` for each mapping before those within it, which get the state that it returns.
pub(crate) fn walk<S>(
    keys: &'static [Key],
    value: &mut Value,
    at: &str,
    state: &S,
    visit: &mut dyn FnMut(Mapping<'_>, &S) -> S,
) {
    let Value::Object(values) = value else { return };
    let inner = visit(Mapping { keys, values, at }, state);
    for key in keys {
        if let Some(value) = values.get_mut(key.name) {
            descend(&key.value_type, value, &child(at, key.name), &inner, visit);
        }
    }
}

/// Like [`walk`], without a state.
pub(crate) fn each_mapping(
    keys: &'static [Key],
    value: &mut Value,
    mut visit: impl FnMut(Mapping<'_>),
) {
    walk(keys, value, "", &(), &mut |mapping, ()| visit(mapping));
}

fn descend<S>(
    value_type: &ValueType,
    value: &mut Value,
    at: &str,
    state: &S,
    visit: &mut dyn FnMut(Mapping<'_>, &S) -> S,
) {
    match (*value_type, value) {
        (ValueType::Object(keys) | ValueType::Shorthand(keys), value) => {
            walk(keys, value, at, state, visit);
        }
        (ValueType::List(_, item), Value::Array(items)) => {
            for (index, value) in items.iter_mut().enumerate() {
                descend(item, value, &format!("{at}/{index}"), state, visit);
            }
        }
        (ValueType::Map(_, item), Value::Object(entries)) => {
            for (name, value) in entries {
                descend(item, value, &child(at, name), state, visit);
            }
        }
        _ => {}
    }
}

/// Returns true for a key whose value is the URL of a server.
pub(crate) fn is_url(key: &Key) -> bool {
    matches!(key.value_type, ValueType::Custom(custom) if (custom.schema)()["title"] == "URL")
}
