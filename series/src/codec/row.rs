//! Row encoding for the head and for short runs: the delta of the time interval, then the bytes in which the value
//! differs from the previous one. Byte-aligned, unlike Gorilla, because this data lives only for minutes.

use std::ops::RangeInclusive;

use super::{Corrupt, Reader, Writer};
use crate::Samples;

/// The bytes before a value, if the interval has changed by less than 17 minutes.
const USUAL_HEADER_BYTES: usize = 4;
/// With this, the first allocation holds a constant series, and is at most 32 bytes.
const MIN_GROWTH: usize = 20;

/// An appendable sequence of float samples, in any time order.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rows {
    bytes: Vec<u8>,
    /// Number of final samples that repeat the interval and the value, and are not in `bytes`. Most series are constant.
    repeats: usize,
    time: i64,
    interval: i64,
    bits: u64,
}

impl Rows {
    pub(crate) fn push(&mut self, time: i64, value: f64) {
        let (is_first, interval) = (self.bytes.is_empty(), time.wrapping_sub(self.time));
        if !is_first && interval == self.interval && value.to_bits() == self.bits {
            (self.time, self.repeats) = (time, self.repeats + 1);
            return;
        }
        let change = value.to_bits() ^ self.bits;
        let low = change.trailing_zeros() as usize / 8 % 8;
        let count = (8 - change.leading_zeros() as usize / 8) - low;
        let needed = self.size() + USUAL_HEADER_BYTES + count;
        if needed > self.bytes.capacity() {
            // The series of a head grow in step, so with doubling, half of it could be unused.
            self.bytes.reserve_exact(needed + MIN_GROWTH.max(needed / 4) - self.bytes.len());
        }
        self.bytes.resize(self.size(), 0);
        self.repeats = 0;
        self.bytes.signed(interval.wrapping_sub(self.interval));
        self.bytes.push((low << 4 | count) as u8);
        self.bytes.extend_from_slice(&change.to_le_bytes()[low..low + count]);
        (self.time, self.bits) = (time, value.to_bits());
        self.interval = if is_first { 0 } else { interval };
    }

    /// A repeat is encoded as two zeros.
    fn size(&self) -> usize {
        self.bytes.len() + 2 * self.repeats
    }

    /// Returns the memory use in bytes, including that of repeats once they are encoded.
    pub(crate) fn memory(&self) -> usize {
        self.bytes.capacity().max(self.size())
    }

    /// Returns the input of [`read`].
    pub(crate) fn encoded(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.size()];
        bytes[..self.bytes.len()].copy_from_slice(&self.bytes);
        bytes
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeats_are_readable_after_every_push() {
        let given = [
            (0, 0.0),
            (0, 0.0),
            (5, 0.0),
            (10, 0.0),
            (15, 0.0),
            (20, 1.0),
            (25, 1.0),
            (31, 1.0),
            (37, 1.0),
        ];
        let mut rows = Rows::default();
        for (position, (time, value)) in given.into_iter().enumerate() {
            rows.push(time, value);
            let mut samples = Samples::default();
            read(&rows.encoded(), &(0..=99), &mut samples).unwrap();
            assert_eq!(samples.floats().collect::<Vec<_>>(), given[..=position]);
        }
    }

    #[test]
    fn at_most_a_quarter_of_a_long_series_is_unused() {
        let mut rows = Rows::default();
        for step in 0..1_000 {
            rows.push(i64::from(step) * 5_000, f64::from(step).sqrt());
            assert!(step < 20 || 4 * rows.size() >= 3 * rows.memory(), "at {step}");
        }
    }
}
