//! Checks in responses, and their OpenAPI schemas. Those derive from the configuration schema, which defines every key.

use api_types::schema::EXTENSIBLE_ENUM;
use model::{check::CheckSpec, kind::Kinds};
use serde_json::{Map, Value, json};

/// Returns a check without its secrets. Clients of 0.2.0 require a `ttl` in every push check, so one with a `schedule`
/// shows the longest time between its reports.
pub(super) fn displayed(kinds: Kinds, check: &CheckSpec) -> Value {
    let mut displayed = kinds.redacted(check);
    if let Some(heartbeat) = check.heartbeat().filter(|heartbeat| heartbeat.calendar.is_some()) {
        displayed["push"]["ttl"] = heartbeat.ttl().to_string().into();
    }
    displayed
}

/// Builds named schemas for `Check` and each kind from the configuration's `check:` schema.
pub(crate) fn schemas(check: &Value) -> Map<String, Value> {
    let mut found = Map::new();
    let mut all = make_extensible(check.clone());
    for (kind, schema) in all["properties"].as_object_mut().into_iter().flatten() {
        let name = format!("{}{}Check", kind[..1].to_ascii_uppercase(), &kind[1..]);
        let reference = json!({"$ref": format!("#/components/schemas/{name}")});
        let mut schema = std::mem::replace(schema, reference);
        schema["type"] = json!("object");
        found.insert(name, schema);
    }
    found.insert("Check".to_owned(), all);
    found
}

/// Makes a schema extensible, so that generated clients accept keys and enum values from later versions.
fn make_extensible(mut schema: Value) -> Value {
    match &mut schema {
        Value::Object(keys) => {
            if keys.get("additionalProperties") == Some(&Value::Bool(false)) {
                keys.remove("additionalProperties");
            }
            // Generators name a class after its title, and fail if several keys share one.
            if keys.get("title").is_some_and(Value::is_string) {
                keys.remove("title");
            }
            if keys.get("enum").is_some_and(Value::is_array) {
                let names = keys.remove("enum").unwrap_or_default();
                keys.insert(EXTENSIBLE_ENUM.to_owned(), names);
                keys.insert("type".to_owned(), json!("string"));
            }
            keys.values_mut().for_each(|inner| *inner = make_extensible(inner.take()));
        }
        Value::Array(items) => {
            items.iter_mut().for_each(|inner| *inner = make_extensible(inner.take()));
        }
        _ => {}
    }
    schema
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_check_has_a_schema_of_its_own() {
        let dns = json!({"type": ["object", "null"], "additionalProperties": false,
            "properties": {"type": {"enum": ["A", "AAAA"]}, "name": {"type": "string", "title": "name"}}});
        let check = json!({"type": "object", "maxProperties": 1, "additionalProperties": false,
            "properties": {"dns": dns}});
        assert_eq!(
            Value::Object(schemas(&check)),
            json!({
                "Check": {"type": "object", "maxProperties": 1,
                    "properties": {"dns": {"$ref": "#/components/schemas/DnsCheck"}}},
                "DnsCheck": {"type": "object", "properties": {
                    "type": {"type": "string", "x-extensible-enum": ["A", "AAAA"]},
                    "name": {"type": "string"}}},
            })
        );
    }
}
