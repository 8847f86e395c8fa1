//! The conditions of an assertion. Each returns its mismatch as the rest of a sentence about the subject.
//!
//! Invariant: of several values, a positive condition needs one; a negative or numeric condition applies to all.

use std::time::Instant;

use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;

use crate::http::pattern::{DeadlineExceeded, Pattern};

/// Maximum compiled size of a pattern, the same as in validation.
const MAX_PATTERN: usize = 1 << 20;
/// Maximum characters of a value in a failure reason.
const MAX_VALUE_CHARS: usize = 60;

/// A condition on text.
pub(super) struct Search {
    text: String,
    finder: Finder,
    is_wanted: bool,
}

enum Finder {
    Substring(Regex),
    Pattern(Pattern),
}

impl Search {
    pub(super) fn substring(text: &str, is_wanted: bool) -> Result<Self, String> {
        let built = RegexBuilder::new(&regex::escape(text)).size_limit(MAX_PATTERN).build();
        let regex = built.map_err(|error| format!("cannot search for {text:?}: {error}"))?;
        Ok(Self { text: text.to_owned(), finder: Finder::Substring(regex), is_wanted })
    }

    pub(super) fn pattern(text: &str, is_wanted: bool) -> Result<Self, String> {
        let pattern = Pattern::new(text, MAX_PATTERN, true)?;
        Ok(Self { text: text.to_owned(), finder: Finder::Pattern(pattern), is_wanted })
    }

    pub(super) fn mismatch(
        &self,
        texts: impl Iterator<Item = impl AsRef<[u8]>>,
        until: Instant,
    ) -> Result<Option<String>, DeadlineExceeded> {
        let is_found = self.is_in_any(texts, until)?;
        let verb = match (&self.finder, is_found) {
            (Finder::Substring(_), true) => "contains",
            (Finder::Substring(_), false) => "does not contain",
            (Finder::Pattern(_), true) => "matches",
            (Finder::Pattern(_), false) => "does not match",
        };
        Ok((is_found != self.is_wanted).then(|| format!("{verb} {:?}", self.text)))
    }

    fn is_in_any(
        &self,
        texts: impl Iterator<Item = impl AsRef<[u8]>>,
        until: Instant,
    ) -> Result<bool, DeadlineExceeded> {
        for text in texts {
            let is_found = match &self.finder {
                Finder::Substring(regex) => regex.is_match(text.as_ref()),
                Finder::Pattern(pattern) => pattern.is_match(text.as_ref(), until)?,
            };
            if is_found {
                return Ok(true);
            }
            if Instant::now() >= until {
                return Err(DeadlineExceeded);
            }
        }
        Ok(false)
    }
}

/// A condition on values.
pub(super) enum Comparison {
    Equals(Value),
    NotEquals(Value),
    Limit { limit: f64, relation: &'static str, holds: fn(&f64, &f64) -> bool },
}

impl Comparison {
    /// `may_quote` is false for values that must not appear in a reason.
    pub(super) fn mismatch(&self, values: &[&Value], may_quote: bool) -> Option<String> {
        match self {
            Self::Equals(expected) => {
                let first = values.first()?;
                let is_equal = values.iter().any(|value| same(value, expected));
                (!is_equal).then(|| is_not(first, &abbreviate(expected), may_quote))
            }
            Self::NotEquals(rejected) => {
                // A value of another type must not pass unnoticed, such as "500" for `not_equals: 500`.
                let is_equal = values.iter().any(|value| same_in_any_type(value, rejected));
                is_equal.then(|| format!("is {}", abbreviate(rejected)))
            }
            Self::Limit { limit, relation, holds } => values.iter().find_map(|value| {
                let Some(number) = number(value) else {
                    return Some(is_not(value, "a number", may_quote));
                };
                (!holds(&number, limit)).then(|| format!("is {number}, not {relation} {limit}"))
            }),
        }
    }
}

/// Returns the only value as a number, or the mismatch.
pub(super) fn only_number(values: &[&Value], may_quote: bool) -> Result<f64, String> {
    let [value] = values else {
        return Err(format!("has {} values, but a metric needs one", values.len()));
    };
    number(value).ok_or_else(|| is_not(value, "a number", may_quote))
}

/// Returns a string without its quotes, and any other value as JSON.
pub(super) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Headers have numbers as text, and so do many APIs.
fn number(value: &Value) -> Option<f64> {
    let number = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
    number.filter(|number| number.is_finite())
}

/// Equality of JSON values, where 1 and 1.0 are the same number.
fn same(left: &Value, right: &Value) -> bool {
    match (left, right) {
        // Two integers are compared exactly, because large ones can round to the same float.
        (Value::Number(a), Value::Number(b)) if a.is_f64() || b.is_f64() => {
            a.as_f64() == b.as_f64()
        }
        _ => left == right,
    }
}

/// Like [`same`], but a string also equals the number or boolean that it spells.
fn same_in_any_type(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::String(text), typed @ (Value::Number(_) | Value::Bool(_)))
        | (typed @ (Value::Number(_) | Value::Bool(_)), Value::String(text)) => {
            text.parse::<Value>().is_ok_and(|parsed| same(&parsed, typed))
        }
        _ => same(left, right),
    }
}

fn is_not(value: &Value, expected: &str, may_quote: bool) -> String {
    if may_quote {
        format!("is {}, not {expected}", abbreviate(value))
    } else {
        format!("is not {expected}")
    }
}

fn abbreviate(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(MAX_VALUE_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
