//! Parses a lifecycle message. Unknown fields are retained, because templates may use them.

use model::{
    Offset, WallTime,
    change::ResourceChange,
    decode::display_key,
    lifecycle::{LifecycleAction, LifecycleMessage, LifecycleMetadata},
    outcome::sanitize,
};
use serde_json::Value;

const MAX_MESSAGE_KIB: usize = 64;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// From 2^53 on, a floating-point number does not retain every digit of an integer.
const MIN_ROUNDED: f64 = 9_007_199_254_740_992.0;

/// A valid message.
pub(crate) struct Message {
    pub(crate) lifecycle: LifecycleMessage,
    /// The time of the action. A `timestamp` that is invalid or in the future counts as the time of reading.
    at: WallTime,
    fields: Value,
}

impl Message {
    pub(crate) fn parse(bytes: &[u8], now: WallTime) -> Result<Self, String> {
        if bytes.len() > MAX_MESSAGE_KIB << 10 {
            return Err(format!("it is larger than {MAX_MESSAGE_KIB} KiB"));
        }
        let fields = decode(bytes)?;
        let sent_at = fields["timestamp"].as_str().and_then(WallTime::parse_rfc3339);
        let at = sent_at.map_or(now, |at| at.min(now));
        Ok(Self { lifecycle: to_lifecycle(&fields, at)?, at, fields })
    }

    /// Describes the message as a change.
    pub(crate) fn change(&self) -> ResourceChange {
        let kind = self.lifecycle.action.as_str().to_owned();
        let mut title = kind.replace('_', " ");
        for (noun, path) in [("nodes", "metadata.node_count"), ("status", "status")] {
            title.extend(self.field(path).map(|value| format!(", {noun}: {value}")));
        }
        ResourceChange {
            kind,
            title: sanitize(&title),
            by: self.lifecycle.metadata.triggered_by.clone(),
            at: self.at,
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
        scalar(&self.fields, path)
    }

    /// Returns true if a field is a number that may have lost digits in parsing.
    pub(crate) fn is_rounded(&self, path: &str) -> bool {
        let float = get(&self.fields, path).filter(|value| value.is_f64()).and_then(Value::as_f64);
        float.is_some_and(|number| number.abs() >= MIN_ROUNDED)
    }
}

/// Reads the platform's fields. Only the id and the action are required, and `17` is as good as `"17"`.
fn to_lifecycle(fields: &Value, at: WallTime) -> Result<LifecycleMessage, String> {
    let id = fields.get("infrastructure_id").ok_or("it has no `infrastructure_id`")?;
    let id = id.as_str().and_then(|text| text.parse().ok());
    let infrastructure_id = id.ok_or("its `infrastructure_id` is not a UUID")?;
    let name = fields["action"].as_str().ok_or("it has no `action`")?;
    let action = LifecycleAction::parse(name)
        .ok_or_else(|| format!("its action `{}` is unknown", display_key(name)))?;
    let text = |path: &str| sanitize(&scalar(fields, path).unwrap_or_default());
    // RFC 3339 also allows a space and lower case, which an index's date field rejects.
    let timestamp = text("timestamp");
    let is_indexable =
        WallTime::parse_rfc3339(&timestamp).is_some() && !timestamp.contains([' ', 't', 'z']);
    Ok(LifecycleMessage {
        event_id: text("event_id"),
        infrastructure_id,
        cluster_id: text("cluster_id"),
        user_id: text("user_id"),
        infrastructure_type: text("type"),
        action,
        status: text("status"),
        previous_status: text("previous_status"),
        timestamp: if is_indexable { timestamp } else { at.to_string() },
        metadata: LifecycleMetadata {
            cluster_name: text("metadata.cluster_name"),
            node_count: text("metadata.node_count").parse().ok(),
            version: text("metadata.version"),
            triggered_by: text("metadata.triggered_by"),
        },
    })
}

fn scalar(fields: &Value, path: &str) -> Option<String> {
    match get(fields, path)? {
        Value::String(text) => Some(text.clone()),
        other @ (Value::Number(_) | Value::Bool(_)) => Some(other.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

fn get<'a>(fields: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.').try_fold(fields, |value, key| value.get(key))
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
    use serde_json::json;

    use super::*;

    const NOW: WallTime = WallTime(0);
    const BODY: &str = r#"{"infrastructure_id": "00000000-0000-4000-8000-000000000001", "action": "created",
        "ratio": 1.5, "largest": 18446744073709551615, "larger": 18446744073709551617}"#;

    fn lifecycle(fields: &Value) -> LifecycleMessage {
        Message::parse(fields.to_string().as_bytes(), NOW).unwrap().lifecycle
    }

    fn example() -> Value {
        json!({
            "event_id": "e", "infrastructure_id": "00000000-0000-4000-8000-000000000001", "cluster_id": "c",
            "user_id": "ann", "type": "postgres_cluster", "action": "stopped", "status": "stopped",
            "previous_status": "running", "timestamp": "2025-12-15T07:00:00Z",
            "metadata": {"cluster_name": "mytest", "node_count": 3, "version": "17", "triggered_by": "user"},
        })
    }

    #[test]
    fn every_value_is_retained_and_converted_to_the_type_of_its_field() {
        let mut sent = example();
        assert_eq!(json!(lifecycle(&sent)), example());
        sent["metadata"]["node_count"] = "3".into();
        sent["metadata"]["version"] = 17.into();
        assert_eq!(json!(lifecycle(&sent)), example());
        sent["timestamp"] = "yesterday".into();
        assert_eq!(lifecycle(&sent).timestamp, NOW.to_string());
    }

    #[test]
    fn a_crash_or_a_failover_is_no_planned_stop() {
        for (status, by, expected) in [
            (json!("stopped"), "user", true),
            (json!("stopped"), "system", true),
            (Value::Null, "", true),
            (json!("failed"), "user", false),
            (json!("failed"), "system", false),
            (json!("stopped"), "auto_failover", false),
        ] {
            let mut sent = example();
            sent["status"] = status;
            sent["metadata"]["triggered_by"] = by.into();
            assert_eq!(lifecycle(&sent).is_planned_stop(), expected, "{sent}");
        }
    }

    #[test]
    fn the_framing_of_serializers_is_removed() {
        for framed in [
            format!("\u{feff}{BODY}"),
            format!("\0\0\u{1}\u{2}\u{3}{BODY}"),
            format!(r#"{{"schema": null, "payload": {BODY}}}"#),
            BODY.replace('}', r#", "schema": "v1", "payload": {}}"#),
        ] {
            let action =
                Message::parse(framed.as_bytes(), NOW).map(|message| message.lifecycle.action);
            assert_eq!(action, Ok(LifecycleAction::Created), "{framed}");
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
            let reason = Message::parse(body.as_bytes(), NOW).err().unwrap();
            assert!(reason.contains(expected), "{body}: {reason}");
        }
    }

    #[test]
    fn only_numbers_that_lose_digits_are_rounded() {
        let message = Message::parse(BODY.as_bytes(), NOW).unwrap();
        let rounded = ["ratio", "largest", "larger"].map(|path| message.is_rounded(path));
        assert_eq!(rounded, [false, false, true]);
    }
}
