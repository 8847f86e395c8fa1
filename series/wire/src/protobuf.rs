//! Zero-copy reader for protobuf fields. Generated code would copy each label, and expand two bytes of input into a
//! hundred bytes of structs.

use prost::encoding::{WireType, decode_varint, encode_key, encode_varint};

use crate::DecodeError;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Field<'a> {
    Number(u64),
    Double(f64),
    Bytes(&'a [u8]),
}

#[cold]
fn broken() -> DecodeError {
    DecodeError::malformed("the body is not a protobuf message of the expected type")
}

#[inline(always)]
pub(crate) fn varint(bytes: &mut &[u8]) -> Result<u64, DecodeError> {
    match bytes {
        [first @ ..0x80, rest @ ..] => {
            let number = u64::from(*first);
            *bytes = rest;
            Ok(number)
        }
        _ => decode_varint(bytes).map_err(|_| broken()),
    }
}

/// Visits each field with its number.
pub(crate) fn fields<'a>(
    mut message: &'a [u8],
    mut visit: impl FnMut(u64, Field<'a>) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    while !message.is_empty() {
        let key = varint(&mut message)?;
        let length = match key & 7 {
            0 => {
                visit(key >> 3, Field::Number(varint(&mut message)?))?;
                continue;
            }
            1 => 8,
            2 => usize::try_from(varint(&mut message)?).map_err(|_| broken())?,
            5 => 4,
            _ => return Err(broken()),
        };
        let bytes = message.split_off(..length).ok_or_else(broken)?;
        match (key & 7, bytes.try_into()) {
            (1, Ok(bytes)) => visit(key >> 3, Field::Double(f64::from_le_bytes(bytes)))?,
            (2, _) => visit(key >> 3, Field::Bytes(bytes))?,
            _ => {}
        }
    }
    Ok(())
}

pub(crate) fn text(bytes: &[u8]) -> Result<&str, DecodeError> {
    str::from_utf8(bytes).map_err(|_| DecodeError::malformed("a label is not valid UTF-8"))
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, number: u32, bytes: &[u8]) {
    encode_key(number, WireType::LengthDelimited, out);
    encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}
