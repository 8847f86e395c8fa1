//! Schema evolution: lets stored and sent values gain fields without a new version of the enclosing format.
//!
//! An extensible value is encoded as a block: its length, then its fields. An older version skips the fields that it
//! does not know; a newer one reads zero bytes for missing fields.
//!
//! A new type is a block from the start: see `extensible!`. A type that was released without one gets it through
//! `marked!`, and may keep its released bytes for as long as its new fields are empty. CONTRIBUTING.md has the steps.
//!
//! Invariant: a new field is added last, and its zero value (`None`, `false`, 0, empty, an enum's first variant) must
//! mean the behaviour from before the field existed.

use std::{convert::Infallible, fmt, marker::PhantomData};

use postcard::{DeserializerError, UnexpectedEnd};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, DeserializeOwned, SeqAccess, Visitor},
    ser::SerializeTuple,
};

/// Maximum number of missing bytes. No version adds more, and this bounds the effect of a corrupted length.
const MAX_MISSING_BYTES: usize = 256;
/// Enough for most declarations and rows, so that their block is allocated once.
const USUAL_BLOCK_BYTES: usize = 512;

/// Decodes a value whose last fields may be missing, and ignores trailing bytes.
///
/// # Errors
///
/// The bytes do not match the type.
pub fn read<T: DeserializeOwned>(
    bytes: &[u8],
) -> Result<T, DeserializerError<UnexpectedEnd, Infallible>> {
    let mut reader = postcard::Deserializer::from_flavor(Padded { rest: bytes, missing: 0 });
    T::deserialize(&mut reader)
}

/// A postcard input that is padded with zeros on demand.
struct Padded<'a> {
    rest: &'a [u8],
    missing: usize,
}

impl<'a> Padded<'a> {
    fn pad(&mut self, count: usize) -> Result<&'a [u8], UnexpectedEnd> {
        static ZEROS: [u8; MAX_MISSING_BYTES] = [0; MAX_MISSING_BYTES];
        self.missing += count;
        let within = self.missing <= MAX_MISSING_BYTES;
        if within { Ok(&ZEROS[..count]) } else { Err(UnexpectedEnd) }
    }
}

impl<'a> postcard::de_flavors::Flavor<'a> for Padded<'a> {
    type Remainder = &'a [u8];
    type PopError = UnexpectedEnd;
    type FinalizeError = Infallible;

    fn pop(&mut self) -> Result<u8, UnexpectedEnd> {
        self.try_take_n(1).map(|byte| byte[0])
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.rest.len())
    }

    fn try_take_n(&mut self, count: usize) -> Result<&'a [u8], UnexpectedEnd> {
        if count > 0 && self.rest.is_empty() {
            return self.pad(count);
        }
        // A field is either complete or missing entirely.
        let (taken, rest) = self.rest.split_at_checked(count).ok_or(UnexpectedEnd)?;
        self.rest = rest;
        Ok(taken)
    }

    fn finalize(self) -> Result<Self::Remainder, Infallible> {
        Ok(self.rest)
    }
}

/// Encodes a field as a block, for use with `#[serde(with)]`. Human-readable formats such as JSON need no block.
///
/// # Errors
///
/// The serializer failed.
pub fn serialize<T: Serialize, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        return value.serialize(serializer);
    }
    let mut block = Vec::with_capacity(USUAL_BLOCK_BYTES);
    postcard::to_extend(value, &mut block).map_err(serde::ser::Error::custom)?;
    serializer.serialize_bytes(&block)
}

/// Decodes what any version of [`serialize`] wrote.
///
/// # Errors
///
/// The deserializer failed.
pub fn deserialize<'de, T: DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    if deserializer.is_human_readable() {
        return T::deserialize(deserializer);
    }
    deserializer.deserialize_bytes(BlockVisitor(PhantomData))
}

struct BlockVisitor<T>(PhantomData<T>);

impl<T: DeserializeOwned> Visitor<'_> for BlockVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a block of fields")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        read(bytes).map_err(E::custom)
    }
}

struct Block<T>(T);

impl<T: Serialize> Serialize for Block<&T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize(self.0, serializer)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Block<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize(deserializer).map(Self)
    }
}

/// A type with a legacy encoding that has no block. The first field distinguishes the two: a block follows a marker
/// value that the legacy encoding never had there.
pub(crate) trait Legacy: Sized {
    /// The first field of the legacy encoding.
    type First: Serialize + DeserializeOwned + PartialEq;
    /// The remaining fields.
    type Rest: DeserializeOwned;

    /// Returns the marker that precedes a block.
    fn mark() -> Self::First;

    /// Converts a legacy value, or returns `None` if it is invalid.
    fn from_legacy(first: Self::First, rest: Self::Rest) -> Option<Self>;

    /// Returns true if the value is written in the legacy encoding, which older nodes can read. Its new fields must then
    /// be skipped.
    fn fits_legacy(&self) -> bool {
        false
    }
}

/// Implemented by [`marked`] for such a type.
pub(crate) trait Marked: Legacy + From<Self::Fields> {
    /// All fields of the current encoding, as stored in the block.
    type Fields: DeserializeOwned;
}

/// Writes the marker and the block of `fields`.
pub(crate) fn serialize_marked<T: Legacy, S: Serializer>(
    fields: &impl Serialize,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut pair = serializer.serialize_tuple(2)?;
    pair.serialize_element(&T::mark())?;
    pair.serialize_element(&Block(fields))?;
    pair.end()
}

/// Decodes either encoding.
pub(crate) fn deserialize_marked<'de, T: Marked, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    deserializer.deserialize_tuple(2, MarkedVisitor(PhantomData))
}

struct MarkedVisitor<T>(PhantomData<T>);

impl<'de, T: Marked> Visitor<'de> for MarkedVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a marker and a block, or the fields of an earlier version")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<T, A::Error> {
        let missing = || de::Error::custom("fields are missing");
        let first: T::First = sequence.next_element()?.ok_or_else(missing)?;
        if first == T::mark() {
            let Block(fields) = sequence.next_element::<Block<T::Fields>>()?.ok_or_else(missing)?;
            return Ok(fields.into());
        }
        let rest: T::Rest = sequence.next_element()?.ok_or_else(missing)?;
        T::from_legacy(first, rest)
            .ok_or_else(|| de::Error::custom("invalid value in the legacy encoding"))
    }
}

/// Implements serde for a type with `#[serde(remote = "Self")]`: a marker and a block in binary formats, plain fields
/// in human-readable ones.
macro_rules! marked {
    ($type:ident, $name:literal) => {
        const _: () = {
            #[derive(serde::Deserialize)]
            pub struct Fields(#[serde(with = $name)] $type);

            #[derive(serde::Serialize)]
            struct Borrowed<'a>(#[serde(with = $name)] &'a $type);

            impl From<Fields> for $type {
                fn from(fields: Fields) -> Self {
                    fields.0
                }
            }

            impl $crate::schema_evolution::Marked for $type {
                type Fields = Fields;
            }

            impl serde::Serialize for $type {
                fn serialize<S: serde::Serializer>(
                    &self,
                    serializer: S,
                ) -> Result<S::Ok, S::Error> {
                    let fits_legacy = $crate::schema_evolution::Legacy::fits_legacy(self);
                    if serializer.is_human_readable() || fits_legacy {
                        return <$type>::serialize(self, serializer);
                    }
                    $crate::schema_evolution::serialize_marked::<Self, S>(
                        &Borrowed(self),
                        serializer,
                    )
                }
            }

            impl<'de> serde::Deserialize<'de> for $type {
                fn deserialize<D: serde::Deserializer<'de>>(
                    deserializer: D,
                ) -> Result<Self, D::Error> {
                    if deserializer.is_human_readable() {
                        return <$type>::deserialize(deserializer);
                    }
                    $crate::schema_evolution::deserialize_marked(deserializer)
                }
            }
        };
    };
}
pub(crate) use marked;

/// Implements serde for a type with `#[serde(remote = "Self")]`: a block in binary formats, so that it can gain fields
/// wherever it is nested.
macro_rules! extensible {
    ($type:ident, $name:literal) => {
        const _: () = {
            #[derive(serde::Deserialize)]
            struct Fields(#[serde(with = $name)] $type);

            #[derive(serde::Serialize)]
            struct Borrowed<'a>(#[serde(with = $name)] &'a $type);

            impl serde::Serialize for $type {
                fn serialize<S: serde::Serializer>(
                    &self,
                    serializer: S,
                ) -> Result<S::Ok, S::Error> {
                    $crate::schema_evolution::serialize(&Borrowed(self), serializer)
                }
            }

            impl<'de> serde::Deserialize<'de> for $type {
                fn deserialize<D: serde::Deserializer<'de>>(
                    deserializer: D,
                ) -> Result<Self, D::Error> {
                    $crate::schema_evolution::deserialize(deserializer).map(|Fields(value)| value)
                }
            }
        };
    };
}
pub(crate) use extensible;

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Older {
        name: String,
        count: u32,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Newer {
        name: String,
        count: u32,
        share: f64,
        labels: Vec<String>,
        note: Option<String>,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Holder<T: Serialize + DeserializeOwned> {
        #[serde(with = "super")]
        held: T,
        after: u8,
    }

    fn newer() -> Newer {
        let (name, labels) = ("n".to_owned(), vec!["a".to_owned()]);
        Newer { name, count: 7, share: 0.5, labels, note: Some("x".to_owned()) }
    }

    #[test]
    fn added_or_missing_field_affects_neither_the_value_nor_what_follows() {
        let previous = Holder { held: Older { name: "n".to_owned(), count: 7 }, after: 9 };
        let bytes = postcard::to_vec(&previous).unwrap();
        let read: Holder<Newer> = postcard::from_bytes(&bytes).unwrap();
        let held = Newer { share: 0.0, labels: Vec::new(), note: None, ..newer() };
        assert_eq!(read, Holder { held, after: 9 });

        let bytes = postcard::to_vec(&Holder { held: newer(), after: 9 }).unwrap();
        assert_eq!(postcard::from_bytes::<Holder<Older>>(&bytes).unwrap(), previous);
        assert_eq!(postcard::from_bytes::<Holder<Newer>>(&bytes).unwrap().held, newer());
    }

    #[test]
    fn truncated_field_or_excessive_length_is_an_error() {
        let whole = postcard::to_vec(&newer()).unwrap();
        assert!(read::<Newer>(&whole[..6]).is_err(), "half of a number");
        assert!(read::<Vec<String>>(&[0xff, 0xff, 0xff, 0x7f]).is_err());
        assert!(read::<Vec<u8>>(&[0xff, 0xff, 0xff, 0x7f]).is_err());
    }
}
