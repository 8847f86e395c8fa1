//! Binary encoding of numbers and samples.

pub(crate) mod column;
pub(crate) mod delta;
pub(crate) mod row;

use serde::{Serialize, de::DeserializeOwned};

/// Stored bytes are corrupt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("stored samples are damaged")]
pub struct Corrupt;

impl From<Corrupt> for std::io::Error {
    fn from(corrupt: Corrupt) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, corrupt)
    }
}

/// Encodes values that [`Reader`] decodes.
pub(crate) trait Writer {
    fn unsigned(&mut self, number: u64);
    fn signed(&mut self, number: i64);
    fn float(&mut self, number: f64);
    fn sized(&mut self, bytes: &[u8]);
    fn record(&mut self, record: &impl Serialize);
}

impl Writer for Vec<u8> {
    fn unsigned(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.push(number as u8);
    }

    fn signed(&mut self, number: i64) {
        self.unsigned(((number << 1) ^ (number >> 63)).cast_unsigned());
    }

    fn float(&mut self, number: f64) {
        self.extend(number.to_le_bytes());
    }

    fn sized(&mut self, bytes: &[u8]) {
        self.unsigned(bytes.len() as u64);
        self.extend_from_slice(bytes);
    }

    fn record(&mut self, record: &impl Serialize) {
        self.sized(&postcard::to_vec(record).expect("records are always serializable"));
    }
}

/// Decodes values from the remaining bytes.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Result<&'a [u8], Corrupt> {
        self.0.split_off(..count).ok_or(Corrupt)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, Corrupt> {
        self.0.split_off_first().copied().ok_or(Corrupt)
    }

    pub(crate) fn unsigned(&mut self) -> Result<u64, Corrupt> {
        let mut number = 0;
        for digit in 0..10 {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << (7 * digit);
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(Corrupt)
    }

    pub(crate) fn size(&mut self) -> Result<usize, Corrupt> {
        usize::try_from(self.unsigned()?).map_err(|_| Corrupt)
    }

    pub(crate) fn signed(&mut self) -> Result<i64, Corrupt> {
        let number = self.unsigned()?;
        Ok((number >> 1).cast_signed() ^ -(number & 1).cast_signed())
    }

    pub(crate) fn float(&mut self) -> Result<f64, Corrupt> {
        self.bytes(8)?.try_into().map(f64::from_le_bytes).map_err(|_| Corrupt)
    }

    pub(crate) fn sized(&mut self) -> Result<&'a [u8], Corrupt> {
        let count = self.size()?;
        self.bytes(count)
    }

    pub(crate) fn text(&mut self) -> Result<&'a str, Corrupt> {
        str::from_utf8(self.sized()?).map_err(|_| Corrupt)
    }

    pub(crate) fn record<T: DeserializeOwned>(&mut self) -> Result<T, Corrupt> {
        postcard::from_bytes(self.sized()?).map_err(|_| Corrupt)
    }
}
