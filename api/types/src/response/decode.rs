//! Decodes JSON responses from nodes of any version.
//!
//! `#[serde(default)]` on the response types would have the same effect, but utoipa then describes their fields as
//! optional in the OpenAPI document.

use serde::{
    Deserializer,
    de::{
        self, DeserializeOwned, DeserializeSeed, IntoDeserializer, MapAccess, SeqAccess, Visitor,
    },
    forward_to_deserialize_any,
};
use serde_json::{Error, Value};

/// Decodes a response. Unknown fields are ignored; missing and null fields are zero, empty or `None`.
///
/// # Errors
/// A value has the wrong type. The message starts with its path, such as `/shards/0/term`.
pub fn decode<T: DeserializeOwned>(json: &Value) -> Result<T, Error> {
    T::deserialize(Lenient(json))
}

struct Lenient<'de>(&'de Value);

/// Deserializer methods that visit the given zero value for null.
macro_rules! zero_for_null {
    ($visit:ident($zero:expr): $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            if self.0.is_null() { visitor.$visit($zero) } else { self.deserialize_any(visitor) }
        }
    )*};
}

impl<'de> Deserializer<'de> for Lenient<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) => visitor.visit_seq(Items(items.iter().enumerate())),
            Value::Object(map) => {
                visitor.visit_map(entries(map.iter().map(|(key, value)| (key.as_str(), value))))
            }
            // `Value::deserialize_any` would compile a second decoder for each type.
            Value::Null => visitor.visit_unit(),
            Value::Bool(flag) => visitor.visit_bool(*flag),
            Value::Number(number) => number.deserialize_any(visitor),
            Value::String(text) => visitor.visit_borrowed_str(text),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.0 {
            Value::Object(_) | Value::Null => {
                visitor.visit_map(entries(fields.iter().map(|key| (*key, &self.0[*key]))))
            }
            // Leaving the error to `Value` would compile a second decoder for each type.
            other => Err(de::Error::invalid_type(unexpected(other), &visitor)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.deserialize_enum(name, variants, visitor)
    }

    /// Makes a missing time or duration decode from its binary form, a number: an empty string would not parse.
    fn is_human_readable(&self) -> bool {
        !self.0.is_null()
    }

    zero_for_null!(visit_bool(false): deserialize_bool);
    zero_for_null!(visit_str(""): deserialize_str deserialize_string);
    zero_for_null!(visit_seq(Items([].iter().enumerate())): deserialize_seq);
    zero_for_null!(visit_map(entries(std::iter::empty())): deserialize_map);
    zero_for_null!(visit_u8(0): deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_f32 deserialize_f64);

    forward_to_deserialize_any! {
        char bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }
}

fn unexpected(value: &Value) -> de::Unexpected<'_> {
    match value {
        Value::Null => de::Unexpected::Unit,
        Value::Bool(flag) => de::Unexpected::Bool(*flag),
        Value::Number(_) => de::Unexpected::Other("number"),
        Value::String(text) => de::Unexpected::Str(text),
        Value::Array(_) => de::Unexpected::Seq,
        Value::Object(_) => de::Unexpected::Map,
    }
}

/// Prepends a key or index to the path in an error.
fn within(key: impl std::fmt::Display, error: &Error) -> Error {
    let message = error.to_string();
    let separator = if message.starts_with('/') { "" } else { ": " };
    de::Error::custom(format!("/{key}{separator}{message}"))
}

struct Items<'de>(std::iter::Enumerate<std::slice::Iter<'de, Value>>);

impl<'de> SeqAccess<'de> for Items<'de> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        let Some((index, item)) = self.0.next() else { return Ok(None) };
        seed.deserialize(Lenient(item)).map(Some).map_err(|error| within(index, &error))
    }
}

struct Entries<'de, I> {
    rest: I,
    current: (&'de str, &'de Value),
}

fn entries<'de, I: Iterator<Item = (&'de str, &'de Value)>>(rest: I) -> Entries<'de, I> {
    Entries { rest, current: ("", &Value::Null) }
}

impl<'de, I: Iterator<Item = (&'de str, &'de Value)>> MapAccess<'de> for Entries<'de, I> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        let Some(entry) = self.rest.next() else { return Ok(None) };
        self.current = entry;
        seed.deserialize(entry.0.into_deserializer()).map(Some)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Error> {
        let (key, value) = self.current;
        seed.deserialize(Lenient(value)).map_err(|error| within(key, &error))
    }
}
