//! Wildcards in texts, and paths in JSON values.

use anyhow::{Context, Result};
use serde_json::Value;

/// `PATH = PATTERN`: some value at the path matches the pattern, when written as JSON.
pub(crate) struct Condition {
    path: String,
    pattern: String,
}

impl Condition {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let (path, pattern) = text.split_once(" = ").context("expected `PATH = PATTERN`")?;
        Ok(Self { path: path.to_owned(), pattern: pattern.to_owned() })
    }

    pub(crate) fn holds(&self, value: &Value) -> bool {
        select(value, &self.path).iter().any(|found| matches(&self.pattern, &found.to_string()))
    }
}

/// Matches a whole text against a pattern in which `*` stands for any text.
pub(crate) fn matches(pattern: &str, text: &str) -> bool {
    let Some((prefix, pattern)) = pattern.split_once('*') else { return pattern == text };
    let Some(rest) = text.strip_prefix(prefix) else { return false };
    (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|end| matches(pattern, end))
}

/// Returns the values at a path.
pub(crate) fn select(value: &Value, path: &str) -> Vec<Value> {
    let mut found = Vec::new();
    visit(&mut value.clone(), path, &mut |value| found.push(value.take()));
    found
}

/// Visits the values at a path such as `body.*.id`. The segment `**` stands for any number of segments.
pub(crate) fn visit(value: &mut Value, path: &str, visitor: &mut dyn FnMut(&mut Value)) {
    if path.is_empty() {
        return visitor(value);
    }
    let (segment, rest) = split(path);
    if segment == "**" {
        visit(value, rest, visitor);
    }
    for (key, child) in children(value) {
        if segment == "**" {
            visit(child, path, visitor);
        } else if matches(segment, &key) {
            visit(child, rest, visitor);
        }
    }
}

/// Splits off the first segment of a path.
pub(crate) fn split(path: &str) -> (&str, &str) {
    path.split_once('.').unwrap_or((path, ""))
}

/// Returns the fields of an object with their names, or the items of a list with their indexes.
pub(crate) fn children(value: &mut Value) -> Vec<(String, &mut Value)> {
    match value {
        Value::Object(fields) => {
            fields.iter_mut().map(|(key, field)| (key.clone(), field)).collect()
        }
        Value::Array(items) => {
            items.iter_mut().enumerate().map(|(index, item)| (index.to_string(), item)).collect()
        }
        _ => Vec::new(),
    }
}
