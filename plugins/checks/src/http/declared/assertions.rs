//! The `assert` list of `http` checks, as it is written.

use std::collections::{BTreeMap, BTreeSet};

use hyper::header::HeaderName;
use model::{
    decode::{number, text},
    kind::{Absent, CustomType, Key, KeyProblems, ValueType},
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::path;

/// Leaves room for the check's own metrics within [`model::metrics::MAX_EXTRA`].
pub(super) const MAX_ASSERTIONS: usize = 32;
const MAX_METRIC_NAME_BYTES: usize = 60;
const SUBJECTS: [&str; 3] = ["body", "header", "json"];

const CONTAINS: Key = Key::new("contains", ValueType::Text(1_000), "Text that it must contain.");
const NOT_CONTAINS: Key =
    Key::new("not_contains", ValueType::Text(1_000), "Text that it must not contain.");
const MATCHES: Key =
    Key::new("matches", ValueType::Custom(&PATTERN), "A regular expression that it must match.");
const NOT_MATCHES: Key = Key::new(
    "not_matches",
    ValueType::Custom(&PATTERN),
    "A regular expression that it must not match.",
);

pub(super) const KEYS: &[Key] = &[
    Key::new(
        "body",
        ValueType::Object(&[CONTAINS, NOT_CONTAINS, MATCHES, NOT_MATCHES]),
        "Conditions on the text of the body.",
    ),
    Key::new("header", ValueType::Custom(&HEADER), "The name of a response header."),
    Key::new("json", ValueType::Custom(&PATH), "A JSONPath (RFC 9535) into the body."),
    Key::new("equals", ValueType::Any, "A value that it must equal."),
    Key::new("not_equals", ValueType::Any, "A value that it must not equal."),
    CONTAINS,
    NOT_CONTAINS,
    MATCHES,
    NOT_MATCHES,
    Key::new("below", ValueType::Custom(&LIMIT), "It must be less than this number."),
    Key::new("at_most", ValueType::Custom(&LIMIT), "It must not be greater than this number."),
    Key::new("above", ValueType::Custom(&LIMIT), "It must be greater than this number."),
    Key::new("at_least", ValueType::Custom(&LIMIT), "It must not be less than this number."),
    Key::new("exists", ValueType::Bool, "True if it must be present, false if it must be absent."),
    Key::new("optional", ValueType::Bool, "True if the assertion passes while it is absent.")
        .or(Absent::Implied("false")),
    Key::new(
        "metric",
        ValueType::Custom(&METRIC),
        "Records its number as the metric `value:NAME`.",
    ),
];

pub(super) const PATTERN: CustomType = CustomType {
    read: |value| {
        let pattern = text(1_000)(value)?;
        let compiled = regex::RegexBuilder::new(&pattern).size_limit(1 << 20).build();
        compiled.map(|_| pattern.into()).map_err(|error| format!("is not a valid pattern: {error}"))
    },
    schema: || json!({"type": "string", "minLength": 1, "maxLength": 1_000}),
};

pub(super) const PATH: CustomType = CustomType {
    read: |value| {
        let written = text(500)(value)?;
        path::parse(&written).map(|_| written.into())
    },
    schema: || json!({"type": "string", "minLength": 1, "maxLength": 500}),
};

const HEADER: CustomType = CustomType {
    read: |value| {
        let name = text(100)(value)?;
        let parsed = HeaderName::from_bytes(name.as_bytes());
        parsed.map(|_| name.into()).map_err(|_| "is not a header name (RFC 9110)".to_owned())
    },
    schema: || json!({"type": "string", "minLength": 1, "maxLength": 100}),
};

const LIMIT: CustomType = CustomType {
    read: |value| number(value).map(|_| value.clone()),
    schema: || json!({"type": "number"}),
};

const METRIC: CustomType = CustomType {
    read: |value| {
        let name = text(MAX_METRIC_NAME_BYTES)(value)?;
        if !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            return Err("expected letters, digits and underscores, such as queue_depth".to_owned());
        }
        Ok(name.into())
    },
    schema: || json!({"type": "string", "pattern": "^[A-Za-z0-9_]+$", "maxLength": MAX_METRIC_NAME_BYTES}),
};

/// One assertion. A key of a later version is no [`Operator`], so the check cannot run without it.
#[derive(Clone, Default, Deserialize)]
pub(in crate::http) struct AssertionKeys {
    /// The key of the check that abbreviates it, unless it is an item of `assert`.
    #[serde(skip)]
    pub(super) shorthand: Option<&'static str>,
    #[serde(default)]
    pub(in crate::http) body: BTreeMap<Operator, Value>,
    pub(in crate::http) header: Option<String>,
    pub(in crate::http) json: Option<String>,
    pub(in crate::http) exists: Option<bool>,
    #[serde(default)]
    pub(in crate::http) optional: bool,
    pub(in crate::http) metric: Option<String>,
    #[serde(flatten)]
    pub(in crate::http) operators: BTreeMap<Operator, Value>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::http) enum Operator {
    Equals,
    NotEquals,
    Contains,
    NotContains,
    Matches,
    NotMatches,
    Below,
    AtMost,
    Above,
    AtLeast,
}

impl AssertionKeys {
    /// Expands `body_contains` or `body_regex`.
    pub(super) fn on_body(shorthand: &'static str, operator: Operator, text: String) -> Self {
        let body = BTreeMap::from([(operator, Value::String(text))]);
        Self { shorthand: Some(shorthand), body, ..Self::default() }
    }

    /// Expands `json_path` and `equals`.
    pub(super) fn on_json(path: String, equals: Option<Value>) -> Self {
        let operators = equals.map(|value| (Operator::Equals, value)).into_iter().collect();
        Self { shorthand: Some("json_path"), json: Some(path), operators, ..Self::default() }
    }
}

/// Rejects assertions that have no single subject, or a key without an effect.
pub(super) fn validate(assertions: &[Value], found: &mut KeyProblems) {
    let mut metrics = BTreeSet::new();
    for (index, assertion) in assertions.iter().enumerate() {
        let Some(keys) = assertion.as_object() else { continue };
        if let Some(problem) = conflict(keys) {
            found.add(&format!("assert/{index}"), problem);
        }
        if let Some(name) = assertion["metric"].as_str()
            && !metrics.insert(name)
        {
            found.within_item("assert", index, |found| {
                found.add("metric", format!("another assertion already records `{name}`"));
            });
        }
    }
}

fn conflict(keys: &Map<String, Value>) -> Option<&'static str> {
    let has = |key: &str| keys.contains_key(key);
    if SUBJECTS.into_iter().filter(|subject| has(subject)).count() != 1 {
        return Some("set exactly one of `body`, `header` and `json`");
    }
    if has("body") {
        return (keys.len() > 1).then_some(
            "`body` has its conditions inside it, such as `body: { not_contains: error }`",
        );
    }
    // A null counts as absent, so `not_equals: null` ends here instead of always passing.
    if keys.len() - usize::from(has("optional")) == 1 {
        return Some(
            "has no condition; add one such as `equals` or `exists: true`. To compare with null, use \
             `matches` or `not_matches` with ^null$",
        );
    }
    if keys.get("exists") == Some(&Value::Bool(false)) && keys.len() > 2 {
        return Some("`exists: false` cannot be combined with other conditions");
    }
    (has("exists") && has("optional")).then_some("set `exists` or `optional`, not both")
}
