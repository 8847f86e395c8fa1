//! Row encoding for the head and for short runs: the delta of the time interval, then the bytes in which the value
//! differs from the previous one. Byte-aligned, unlike Gorilla, because this data lives only for minutes.

use std::ops::RangeInclusive;

use super::{Corrupt, Reader, Writer};
use crate::Samples;

/// An appendable sequence of float samples, in any time order.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rows {
    pub(crate) bytes: Vec<u8>,
    time: i64,
    interval: i64,
    bits: u64,
}

impl Rows {
    pub(crate) fn push(&mut self, time: i64, value: f64) {
        let (is_first, interval) = (self.bytes.is_empty(), time.wrapping_sub(self.time));
        self.bytes.signed(interval.wrapping_sub(self.interval));
        let change = value.to_bits() ^ self.bits;
        let low = change.trailing_zeros() as usize / 8 % 8;
        let count = (8 - change.leading_zeros() as usize / 8) - low;
        self.bytes.push((low << 4 | count) as u8);
        self.bytes.extend_from_slice(&change.to_le_bytes()[low..low + count]);
        (self.time, self.bits) = (time, value.to_bits());
        self.interval = if is_first { 0 } else { interval };
    }

    /// Returns the time and value bits of the last sample appended.
    pub(crate) fn last(&self) -> Option<(i64, u64)> {
        (!self.bytes.is_empty()).then_some((self.time, self.bits))
    }
}

/// Decodes the samples in `range`, and appends them to `into`.
pub(crate) fn read(
    bytes: &[u8],
    range: &RangeInclusive<i64>,
    into: &mut Samples,
) -> Result<(), Corrupt> {
    let (mut reader, mut time, mut interval, mut bits) = (Reader(bytes), 0_i64, 0_i64, 0);
    while !reader.is_empty() {
        let is_first = reader.0.len() == bytes.len();
        let step = interval.wrapping_add(reader.signed()?);
        time = time.wrapping_add(step);
        interval = if is_first { 0 } else { step };
        let form = reader.byte()?;
        let changed = reader.bytes(usize::from(form & 15))?;
        bits ^= changed.iter().rfold(0, |all, byte| all << 8 | u64::from(*byte))
            << (8 * (form >> 4 & 7));
        if range.contains(&time) {
            into.push(time, f64::from_bits(bits));
        }
    }
    Ok(())
}
