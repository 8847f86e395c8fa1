//! Durations and booleans in the syntax of Prometheus and Alertmanager.

use model::{
    Millis,
    decode::word,
    kind::{CustomType, ValueType},
};
use serde_json::{Value, json};

const MAX_DURATION: Millis = Millis::from_secs(36_600 * 86_400);

/// The type of a key that [`parse_duration`] parses.
pub const DURATION: ValueType = ValueType::Custom(&CustomType {
    read: |value| parse_duration(value).map(|found| json!(found)),
    schema: || json!({"title": "duration", "type": ["string", "integer"]}),
});

pub(crate) const POSITIVE_DURATION: ValueType = ValueType::Custom(&CustomType {
    read: |value| parse_positive_duration(value).map(|found| json!(found)),
    schema: || json!({"title": "duration above 0", "type": "string"}),
});

/// The type of a key that [`parse_bool`] parses.
pub const BOOLEAN: ValueType = ValueType::Custom(&CustomType {
    read: |value| parse_bool(value).map(Value::from),
    schema: || json!({"type": ["boolean", "string"]}),
});

/// The type of a key that holds [`crate::Labels`].
pub const LABELS: ValueType = ValueType::Custom(&CustomType {
    read: |value| crate::decode_labels(value).map(|labels| json!(labels)),
    schema: || json!({"title": "map of strings", "type": "object"}),
});

/// Parses a duration such as `1h30m` or `0`.
///
/// # Errors
///
/// Fails if the value is not a duration, or is longer than a century.
pub fn parse_duration(value: &Value) -> Result<Millis, String> {
    let text = word(value).unwrap_or_default();
    Millis::parse_prometheus(&text).filter(|found| *found <= MAX_DURATION).ok_or_else(|| {
        format!("expected a duration such as 30s, 1h30m or 2d, found {:.40}", value.to_string())
    })
}

/// Parses a duration that must not be zero.
pub(crate) fn parse_positive_duration(value: &Value) -> Result<Millis, String> {
    parse_duration(value).and_then(|found| {
        if found.0 == 0 { Err("it cannot be zero".to_owned()) } else { Ok(found) }
    })
}

/// Parses a YAML 1.1 boolean, as Prometheus and Alertmanager do.
///
/// # Errors
///
/// Fails if the value is not a boolean.
pub fn parse_bool(value: &Value) -> Result<bool, String> {
    match &*word(value)?.to_ascii_lowercase() {
        "true" | "yes" | "on" => Ok(true),
        "false" | "no" | "off" => Ok(false),
        _ => Err("expected true or false".to_owned()),
    }
}

/// Formats a duration for a message: `45 s`, `4 min`, `2 h 5 min`, `3 d 4 h`.
#[must_use]
pub fn human_duration(span: Millis) -> String {
    let seconds = span.0 / 1_000;
    let two_units = |large: u64, large_unit: &str, small: u64, small_unit: &str| match small {
        0 => format!("{large} {large_unit}"),
        _ => format!("{large} {large_unit} {small} {small_unit}"),
    };
    match seconds {
        0..60 => format!("{seconds} s"),
        60..3_600 => format!("{} min", seconds / 60),
        3_600..86_400 => two_units(seconds / 3_600, "h", seconds / 60 % 60, "min"),
        _ => two_units(seconds / 86_400, "d", seconds / 3_600 % 24, "h"),
    }
}
