//! A JSON parser that rejects duplicate keys and non-finite numbers.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Map, Number, Value};

/// Parses one document. Nesting is limited to 128 levels by `serde_json`.
///
/// # Errors
///
/// Returns a message with the line and column of the error.
pub(super) fn parse(bytes: &[u8]) -> Result<Value, String> {
    serde_json::from_slice::<Strict>(bytes).map(|strict| strict.0).map_err(|e| e.to_string())
}

struct Strict(Value);

impl<'de> Deserialize<'de> for Strict {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(StrictVisitor).map(Self)
    }
}

struct StrictVisitor;

impl<'de> Visitor<'de> for StrictVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        Ok(Value::from(value))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        let number = Number::from_f64(value);
        number.map(Value::Number).ok_or_else(|| E::custom("a number is not finite"))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(Value::String(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(Strict(item)) = items.next_element()? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            if map.contains_key(&key) {
                let displayed: String = key.chars().take(60).collect();
                return Err(A::Error::custom(format!("key {displayed:?} is given twice")));
            }
            let Strict(value) = entries.next_value()?;
            map.insert(key, value);
        }
        Ok(Value::Object(map))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn valid_document_is_parsed() {
        let text = r#"{"a": [1, -2, 2.5, "x\u00e9", true, null], "b": {}}"#;
        assert_eq!(
            parse(text.as_bytes()),
            Ok(json!({"a": [1, -2, 2.5, "xé", true, null], "b": {}}))
        );
    }

    #[test]
    fn errors_include_the_position() {
        let deep = "[".repeat(100_000);
        for (bad, part) in [
            ("{\"a\": 1,\n\"a\": 2}", "key \"a\" is given twice at line 2 column"),
            ("{\"a\":\n 1e999}", "number out of range at line 2"),
            ("{\"a\": NaN}", "line 1 column 7"),
            ("{} {}", "trailing characters at line 1 column 4"),
            ("{", "EOF while parsing"),
            (deep.as_str(), "recursion limit exceeded"),
            ("\"\u{1}\"", "control character"),
        ] {
            let error = parse(bad.as_bytes()).unwrap_err();
            assert!(error.contains(part), "{error}");
        }
        assert!(parse(b"\"\xff\"").is_err());
    }
}
