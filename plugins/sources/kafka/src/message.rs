//! Parses a lifecycle message. Unknown fields are retained, because templates may use them.

use model::{
    Offset, WallTime,
    change::{OPERATIONS, ResourceChange},
    decode::display_key,
    outcome::sanitize,
};
use serde_json::Value;
use uuid::Uuid;

const MAX_MESSAGE_KIB: usize = 64;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// From 2^53 on, a floating-point number does not retain every digit of an integer.
const MIN_ROUNDED: f64 = 9_007_199_254_740_992.0;

/// The effect of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Declare,
    Pause,
    Resume,
    Remove,
    None,
}

/// A valid message.
pub(crate) struct Message {
    pub(crate) infrastructure_id: Uuid,
    pub(crate) action: Action,
    fields: Value,
}

impl Message {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, String> {
        if bytes.len() > MAX_MESSAGE_KIB << 10 {
            return Err(format!("it is larger than {MAX_MESSAGE_KIB} KiB"));
        }
        let fields = decode(bytes)?;
        let id = fields.get("infrastructure_id").ok_or("it has no `infrastructure_id`")?;
        let id = id.as_str().and_then(|text| text.parse().ok());
        let infrastructure_id = id.ok_or("its `infrastructure_id` is not a UUID")?;
        let action = match fields["action"].as_str().ok_or("it has no `action`")? {
            "created" => Action::Declare,
            "stopped" => Action::Pause,
            "started" => Action::Resume,
            "deleted" => Action::Remove,
            operation if OPERATIONS.contains(&operation) => Action::None,
            other => return Err(format!("its action `{}` is unknown", display_key(other))),
        };
        Ok(Self { infrastructure_id, action, fields })
    }

    /// Describes the message as a change. A `timestamp` that is invalid or in the future counts as `now`.
    pub(crate) fn change(&self, now: WallTime) -> ResourceChange {
        let kind = self.field("action").unwrap_or_default();
        let mut title = kind.replace('_', " ");
        for (noun, path) in [("nodes", "metadata.node_count"), ("status", "status")] {
            title.extend(self.field(path).map(|value| format!(", {noun}: {value}")));
        }
        let at = self.field("timestamp").and_then(|text| WallTime::parse_rfc3339(&text));
        ResourceChange {
            kind,
            title: sanitize(&title),
            by: sanitize(&self.field("metadata.triggered_by").unwrap_or_default()),
            at: at.map_or(now, |at| at.min(now)),
            previous: Offset(0),
        }
    }

    /// Returns a key that a producer's retry has too. Without an `event_id`, only `position` identifies the message.
    pub(crate) fn key(&self, position: &str) -> String {
        if self.field("event_id").is_none_or(|id| id.is_empty()) {
            return position.to_owned();
        }
        let parts =
            ["action", "timestamp", "event_id"].map(|path| self.field(path).unwrap_or_default());
        sanitize(&parts.join(" "))
    }

    /// Returns a string, number or boolean as text, by a path such as `metadata.cluster_name`.
    pub(crate) fn field(&self, path: &str) -> Option<String> {
        match self.get(path)? {
            Value::String(text) => Some(text.clone()),
            scalar @ (Value::Number(_) | Value::Bool(_)) => Some(scalar.to_string()),
            Value::Null | Value::Array(_) | Value::Object(_) => None,
        }
    }

    /// Returns true if a field is a number that may have lost digits in parsing.
    pub(crate) fn is_rounded(&self, path: &str) -> bool {
        let float = self.get(path).filter(|value| value.is_f64()).and_then(Value::as_f64);
        float.is_some_and(|number| number.abs() >= MIN_ROUNDED)
    }

    fn get(&self, path: &str) -> Option<&Value> {
        path.split('.').try_fold(&self.fields, |value, key| value.get(key))
    }
}

/// Returns the JSON object of a message, without the framing that common serializers add.
fn decode(bytes: &[u8]) -> Result<Value, String> {
    let (json, problem) = match bytes {
        // Schema Registry: a zero, and a schema id of four bytes. The second zero rules out UTF-16.
        [0, 0, _, _, _, json @ ..] => (json, "it is not JSON, but may be Avro or Protobuf"),
        _ => (bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes), "it is not JSON in UTF-8"),
    };
    let mut value: Value =
        serde_json::from_slice(json).map_err(|error| format!("{problem}: {error}"))?;
    // Kafka Connect's envelope.
    if value.get("schema").is_some()
        && value.get("infrastructure_id").is_none()
        && let Some(payload) = value.get_mut("payload")
    {
        value = payload.take();
    }
    match value {
        Value::Object(_) => Ok(value),
        Value::String(_) => {
            Err("it is a JSON string; send an object, and encode it only once".to_owned())
        }
        _ => Err("it is not a JSON object; send one object in each message".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = r#"{"infrastructure_id": "00000000-0000-4000-8000-000000000001", "action": "created",
        "ratio": 1.5, "largest": 18446744073709551615, "larger": 18446744073709551617}"#;

    #[test]
    fn the_framing_of_serializers_is_removed() {
        for framed in [
            format!("\u{feff}{BODY}"),
            format!("\0\0\u{1}\u{2}\u{3}{BODY}"),
            format!(r#"{{"schema": null, "payload": {BODY}}}"#),
            BODY.replace('}', r#", "schema": "v1", "payload": {}}"#),
        ] {
            let action = Message::parse(framed.as_bytes()).map(|message| message.action);
            assert_eq!(action, Ok(Action::Declare), "{framed}");
        }
    }

    #[test]
    fn the_reason_names_what_is_wrong() {
        for (body, expected) in [
            (Value::from(BODY).to_string(), "encode it only once"),
            (format!("[{BODY}]"), "one object in each message"),
            ("\0\0\0\0\u{7}\u{2}a".to_owned(), "Avro"),
            ("\0{\0 \0}".to_owned(), "UTF-8"),
            (BODY.replace("_id", "Id"), "has no `infrastructure_id`"),
            (BODY.replace("-4000", ""), "is not a UUID"),
        ] {
            let reason = Message::parse(body.as_bytes()).err().unwrap();
            assert!(reason.contains(expected), "{body}: {reason}");
        }
    }

    #[test]
    fn only_numbers_that_lose_digits_are_rounded() {
        let message = Message::parse(BODY.as_bytes()).unwrap();
        let rounded = ["ratio", "largest", "larger"].map(|path| message.is_rounded(path));
        assert_eq!(rounded, [false, false, true]);
    }
}
