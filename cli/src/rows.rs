//! Decodes responses into the API's types, and reads untyped JSON: check specs, audit entries and Prometheus results.

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{error::CliError, text::printable};

/// A resource as a node returns it.
pub(crate) type Resource = api_types::resources::ResourceView<'static>;

/// Decodes a response. Callers keep the JSON for `-o json` and `-o yaml`, which print unknown fields, too.
///
/// # Errors
/// A value has the wrong type.
pub fn decode<T: DeserializeOwned>(json: &Value) -> Result<T, CliError> {
    api_types::response::decode(json).map_err(|error| {
        CliError::Failed(format!(
            "cannot decode the response: {error}\n\
             check that --server is a Bellwether node, and use the `bellwether` binary of that node's version"
        ))
    })
}

/// Decodes each item of a list, and pairs it with its JSON.
///
/// # Errors
/// See [`decode`].
pub(crate) fn decode_each<T: DeserializeOwned>(
    list: Vec<Value>,
) -> Result<Vec<(T, Value)>, CliError> {
    list.into_iter().map(|json| Ok((decode(&json)?, json))).collect()
}

/// A response type with only the fields that a test needs.
#[cfg(test)]
pub(crate) fn fixture<T: DeserializeOwned>(json: &Value) -> T {
    decode(json).unwrap()
}

/// The lines of `-o name`.
pub(crate) fn names<T>(items: &[T], name: impl Fn(&T) -> &str) -> Vec<String> {
    items.iter().map(|item| name(item).to_owned()).collect()
}

/// Sanitises a text for a terminal; `-` if it is empty.
pub fn dash(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { printable(text) }
}

/// Like [`dash`], for an optional value.
pub fn or_dash(value: Option<impl ToString>) -> String {
    dash(&value.map(|value| value.to_string()).unwrap_or_default())
}

/// Returns the string at `key`, or an empty string.
pub fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}

/// Formats a scalar for display; `-` if it is null.
pub fn format_scalar(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => dash(text),
        other => printable(&other.to_string()),
    }
}

/// Returns the item of a list that has this text at `key`. `noun` is the command that lists them.
pub(crate) fn find<'a>(
    list: &'a Value,
    key: &str,
    wanted: &str,
    noun: &str,
) -> Result<&'a Value, CliError> {
    items(list).iter().find(|item| item[key] == wanted).ok_or_else(|| {
        CliError::Failed(format!("there is no {noun} {wanted}; see `bellwether {noun} list`"))
    })
}

/// The items of a list, or of the first list within an object.
pub fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Object(map) => map.values().find_map(Value::as_array).map_or(&[], Vec::as_slice),
        _ => &[],
    }
}
