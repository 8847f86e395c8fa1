//! Conversion between JSON and `google.protobuf.Struct`.

use prost_types::{ListValue, Struct, Value as Field, value::Kind};
use serde_json::{Number, Value};

/// Above this value (2^53), a double cannot represent every integer.
const MAX_EXACT_INTEGER: f64 = 9_007_199_254_740_992.0;

/// Converts a struct to the JSON that a REST request would contain.
pub(super) fn to_json(document: Struct) -> Value {
    let fields = document.fields.into_iter().map(|(key, field)| (key, field_to_json(field)));
    Value::Object(fields.collect())
}

fn field_to_json(field: Field) -> Value {
    match field.kind {
        None | Some(Kind::NullValue(_)) => Value::Null,
        Some(Kind::BoolValue(flag)) => Value::Bool(flag),
        Some(Kind::NumberValue(number)) => number_to_json(number),
        Some(Kind::StringValue(text)) => Value::String(text),
        Some(Kind::ListValue(list)) => list.values.into_iter().map(field_to_json).collect(),
        Some(Kind::StructValue(inner)) => to_json(inner),
    }
}

/// Converts a number, using a JSON integer if it has no fractional part.
fn number_to_json(number: f64) -> Value {
    if number.fract() == 0.0 && number.abs() <= MAX_EXACT_INTEGER {
        #[expect(
            clippy::cast_possible_truncation,
            reason = "the value is an integer and in range"
        )]
        return Value::from(number as i64);
    }
    // Convert NaN and infinity to strings, so that decoders reject them instead of treating them as absent.
    Number::from_f64(number).map_or_else(|| Value::from(number.to_string()), Value::Number)
}

/// Converts a JSON object to a struct. Other values become an empty struct.
pub(super) fn to_struct(document: Value) -> Struct {
    match document {
        Value::Object(fields) => Struct {
            fields: fields.into_iter().map(|(key, value)| (key, to_field(value))).collect(),
        },
        _ => Struct::default(),
    }
}

fn to_field(value: Value) -> Field {
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(flag) => Kind::BoolValue(flag),
        Value::Number(number) => Kind::NumberValue(number.as_f64().unwrap_or(f64::NAN)),
        Value::String(text) => Kind::StringValue(text),
        Value::Array(items) => {
            Kind::ListValue(ListValue { values: items.into_iter().map(to_field).collect() })
        }
        Value::Object(_) => Kind::StructValue(to_struct(value)),
    };
    Field { kind: Some(kind) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn document_round_trips() {
        let document = json!({"type": "ENDPOINT", "failures": 3, "ratio": 0.5, "below": -7,
            "on": true, "none": null, "list": [1, "two", {"three": 3}], "inner": {"a": {}}});
        assert_eq!(to_json(to_struct(document.clone())), document);
    }

    #[test]
    fn non_finite_numbers_become_strings() {
        assert_eq!(number_to_json(f64::NAN), "NaN");
        assert_eq!(number_to_json(1e300), json!(1e300));
    }
}
