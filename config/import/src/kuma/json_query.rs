//! Converts a JSONata query and its comparison.
//!
//! Invariant: only a path to a single value is translated, because `equals` passes if any of several values matches.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Value, json};

use super::{http, monitor::Monitor};
use crate::{assertion, draft::Draft};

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
    let converted = json_path(&query).and_then(|path| match path.as_str() {
        "$" => compare_body(draft, &operator, &expected),
        path => compare_value(draft, path, &operator, &expected),
    });
    if converted.is_none() {
        draft.lost.push(format!("the JSON query `{query} {operator} {expected}`; any body passes"));
    }
    if row.is_on("retry_only_on_status_code_failure") && row.positive("maxretries").is_some() {
        draft.lost.push("failing without retries if the JSON query fails".to_owned());
    }
}

/// The whole body need not be JSON.
fn compare_body(draft: &mut Draft, operator: &str, expected: &str) -> Option<()> {
    let value = regex::escape(expected);
    let pattern = format!(r#"^\s*({value}|"{value}")\s*$"#);
    let assertion = match operator {
        "==" => json!({"body": {"matches": pattern}}),
        "!=" => json!({"body": {"not_matches": pattern}}),
        "contains" if !expected.is_empty() => json!({"body": {"contains": expected}}),
        _ => assertion::numeric("$", operator, expected)?,
    };
    assertion::add(draft, assertion)
}

fn compare_value(draft: &mut Draft, path: &str, operator: &str, expected: &str) -> Option<()> {
    match operator {
        "==" => assertion::equals(draft, path, &typed(expected))?,
        "!=" => {
            // The pattern covers the value as a string, and null, on which Uptime Kuma always fails.
            let pattern = format!("^({}|null)$", regex::escape(expected));
            let assertion =
                json!({"json": path, "not_equals": typed(expected), "not_matches": pattern});
            assertion::add(draft, assertion)?;
        }
        "contains" if !expected.is_empty() => {
            assertion::add(draft, json!({"json": path, "contains": expected}))?;
        }
        _ => assertion::add(draft, assertion::numeric(path, operator, expected)?)?,
    }
    // No JSONPath matches both `{"a": {"b": 1}}` and `{"a": [{"b": 1}]}` without also matching deeper values.
    draft.notes.push(format!(
        "JSONata steps into lists by itself, but {path} does not; add [*] after each list, as in $.checks[*].status, \
         or run the import with --test"
    ));
    Some(())
}

/// Uptime Kuma compares text, so the type is inferred. JavaScript prints no number as `1.0`, so that is a string.
fn typed(expected: &str) -> Value {
    let is_number = expected.parse::<f64>().is_ok_and(|number| number.to_string() == expected);
    let typed = expected.parse::<Value>().ok().filter(|value| is_number || value.is_boolean());
    typed.unwrap_or_else(|| expected.into())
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
