//! Encodes the byte strings in a field with one copy each, for use with `#[serde(with)]`. serde otherwise treats them
//! as sequences, and makes several calls for every byte.
//!
//! Invariant: postcard writes the same bytes either way, so stored records and older nodes are unaffected.

use std::{fmt, sync::Arc};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, DeserializeOwned, Visitor},
};

pub(crate) fn serialize<T: HasBytes, S: Serializer>(
    field: &T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    field.wrap().serialize(serializer)
}

pub(crate) fn deserialize<'de, T: HasBytes, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    T::Wrapped::deserialize(deserializer).map(T::from_wrapped)
}

/// A byte string, or a container of them.
pub(crate) trait HasBytes {
    /// The same type with each byte string in a [`ByteString`].
    type Wrapped: Serialize + DeserializeOwned;

    fn wrap(&self) -> Self::Wrapped;
    fn from_wrapped(wrapped: Self::Wrapped) -> Self;
}

impl HasBytes for Arc<[u8]> {
    type Wrapped = ByteString;

    fn wrap(&self) -> ByteString {
        ByteString(Arc::clone(self))
    }

    fn from_wrapped(wrapped: ByteString) -> Self {
        wrapped.0
    }
}

impl<T: HasBytes> HasBytes for Option<T> {
    type Wrapped = Option<T::Wrapped>;

    fn wrap(&self) -> Self::Wrapped {
        self.as_ref().map(T::wrap)
    }

    fn from_wrapped(wrapped: Self::Wrapped) -> Self {
        wrapped.map(T::from_wrapped)
    }
}

impl<T: HasBytes> HasBytes for Vec<T> {
    type Wrapped = Vec<T::Wrapped>;

    fn wrap(&self) -> Self::Wrapped {
        self.iter().map(T::wrap).collect()
    }

    fn from_wrapped(wrapped: Self::Wrapped) -> Self {
        wrapped.into_iter().map(T::from_wrapped).collect()
    }
}

impl<T: HasBytes> HasBytes for (String, T) {
    type Wrapped = (String, T::Wrapped);

    fn wrap(&self) -> Self::Wrapped {
        (self.0.clone(), self.1.wrap())
    }

    fn from_wrapped((key, value): Self::Wrapped) -> Self {
        (key, T::from_wrapped(value))
    }
}

pub(crate) struct ByteString(Arc<[u8]>);

impl Serialize for ByteString {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for ByteString {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(ByteStringVisitor)
    }
}

struct ByteStringVisitor;

impl Visitor<'_> for ByteStringVisitor {
    type Value = ByteString;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a byte string")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<ByteString, E> {
        Ok(ByteString(bytes.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Records = Vec<(String, Option<Arc<[u8]>>)>;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Field(#[serde(with = "super")] Records);

    #[test]
    fn the_encoding_is_that_of_a_sequence() {
        // 300 bytes need a length of two bytes.
        let values = [None, Some(Vec::new()), Some(vec![0, 127, 128]), Some(vec![255; 300])];
        let records: Records = values.map(|value| ("k".to_owned(), value.map(Arc::from))).into();
        let sequence = postcard::to_vec(&records).unwrap();
        let field = Field(records);
        assert_eq!(postcard::to_vec(&field).unwrap(), sequence);
        assert_eq!(model::schema_evolution::read::<Field>(&sequence).unwrap(), field);
    }
}
