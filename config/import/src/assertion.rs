//! Writes the assertions of an `http` check or a step.

use regex::Regex;
use serde_json::{Value, json};

use crate::draft::{Draft, Role, merge};

/// The limits of `assert`, and of a pattern in it.
const MAX_ASSERTIONS: usize = 32;
const MAX_PATTERN_BYTES: usize = 1_000;

/// Adds an item of `assert`, or returns `None` if the check has no room for it. The short keys are preferred, because
/// steps have no others, and agents of version 0.4.0 know them.
pub(crate) fn add(draft: &mut Draft, assertion: Value) -> Option<()> {
    if let Some((key, keys)) = shorthand(&assertion)
        && draft.check.get(key).is_none()
    {
        merge(&mut draft.check, &keys);
        return Some(());
    }
    let mut all = draft.check["assert"].as_array().cloned().unwrap_or_default();
    if draft.role == Role::Step || all.len() == MAX_ASSERTIONS {
        return None;
    }
    all.push(assertion);
    draft.check["assert"] = all.into();
    Some(())
}

/// Returns the main key and all keys of the short form, if the assertion has one.
fn shorthand(assertion: &Value) -> Option<(&'static str, Value)> {
    let (body, path) = (&assertion["body"], &assertion["json"]);
    if let Some(text) = body.get("contains") {
        Some(("body_contains", json!({"body_contains": text})))
    } else if let Some(pattern) = body.get("matches") {
        Some(("body_regex", json!({"body_regex": pattern})))
    } else if path.is_null() {
        None
    } else if let Some(value) = assertion.get("equals") {
        Some(("json_path", json!({"json_path": path, "equals": value})))
    } else {
        (assertion["exists"] == true).then(|| ("json_path", json!({"json_path": path})))
    }
}

/// Returns true if a check accepts the regular expression.
pub(crate) fn is_pattern(text: &str) -> bool {
    (1..=MAX_PATTERN_BYTES).contains(&text.len())
        && !text.contains(char::is_control)
        && Regex::new(text).is_ok()
}

/// Translates a comparison such as `<= 10`. Returns `None` for another operator, or if the limit is no number.
pub(crate) fn numeric(path: &str, operator: &str, limit: &str) -> Option<Value> {
    let key = match operator {
        "<" => "below",
        "<=" => "at_most",
        ">" => "above",
        ">=" => "at_least",
        _ => return None,
    };
    let limit = limit.trim().parse::<Value>().ok().filter(Value::is_number)?;
    Some(json!({"json": path, key: limit}))
}

/// Translates an equality of texts to one of typed values, and notes where the two differ.
pub(crate) fn equals(draft: &mut Draft, path: &str, value: &Value) -> Option<()> {
    add(draft, json!({"json": path, "equals": value}))?;
    if !value.is_string() {
        draft
            .notes
            .push(format!("if the server sends {value} as a string, put `equals` in quotes"));
    }
    Some(())
}
