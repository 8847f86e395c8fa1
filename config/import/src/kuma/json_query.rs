//! Converts a JSONata query and its comparison.
//!
//! Invariant: only a path to a single value is translated, because `equals` passes if any of several values matches.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Value, json};

use super::{http, monitor::Monitor};
use crate::draft::Draft;

/// One step of a path: a name, a name in backticks, or an index. A hyphen outside backticks is a subtraction.
static STEP: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:\.[A-Za-z_][A-Za-z0-9_]*|\.`(?<quoted>[^`]+)`|\[-?[0-9]+\])")
        .expect("the pattern is valid")
});

pub(super) fn convert(draft: &mut Draft, monitor: &Monitor<'_>) {
    http::request(draft, monitor);
    let row = monitor.row;
    let query = row.trimmed("json_path");
    let expected = row.text("expected_value").unwrap_or_default();
    // Version 1 has no other operator.
    let operator = row.text("json_path_operator").unwrap_or_else(|| "==".into());
    let condition = format!("the JSON query `{query} {operator} {expected}`");
    match (json_path(&query).as_deref(), operator == "==") {
        // The whole body need not be JSON.
        (Some("$"), true) => {
            let value = regex::escape(&expected);
            draft.check["body_regex"] = format!(r#"^\s*({value}|"{value}")\s*$"#).into();
        }
        (Some("$"), false) | (None, _) => draft.lost.push(format!("{condition}; any body passes")),
        (Some(path), true) => {
            draft.check["json_path"] = path.into();
            equals(draft, &expected);
        }
        (Some(path), false) => {
            draft.check["json_path"] = path.into();
            draft.lost.push(format!("{condition}; the value only has to exist"));
        }
    }
    if row.is_on("retry_only_on_status_code_failure") && row.positive("maxretries").is_some() {
        draft.lost.push("failing without retries if the JSON query fails".to_owned());
    }
}

/// Uptime Kuma compares text, so the type is inferred. JavaScript prints no number as `1.0`, so that is a string.
fn equals(draft: &mut Draft, expected: &str) {
    let is_number = expected.parse::<f64>().is_ok_and(|number| number.to_string() == expected);
    let typed = expected.parse::<Value>().ok().filter(|value| is_number || value.is_boolean());
    if typed.is_some() {
        draft
            .notes
            .push(format!("if the server sends {expected} as a string, put `equals` in quotes"));
    }
    draft.check["equals"] = typed.unwrap_or_else(|| expected.into());
}

fn json_path(query: &str) -> Option<String> {
    let steps = match query.strip_prefix('$') {
        Some(steps) => steps.to_owned(),
        None if query.is_empty() => String::new(),
        None => format!(".{query}"),
    };
    let mut rest = steps.as_str();
    let mut path = "$".to_owned();
    while !rest.is_empty() {
        let step = STEP.captures(rest)?;
        match step.name("quoted") {
            Some(name) => path += &format!("[{}]", json!(name.as_str())),
            None => path += &step[0],
        }
        rest = &rest[step[0].len()..];
    }
    Some(path)
}
