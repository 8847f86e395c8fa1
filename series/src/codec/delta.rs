//! Values as differences from reference values: one tag per value, then the operands. Most scraped values are
//! unchanged, or decimals near their reference.

use super::{
    Corrupt, Reader, Writer,
    column::{SCALES, scaled_integer},
};

const SAME: u8 = 0;
const ABSENT: u8 = 1;
const BINARY: u8 = 2;
/// The number of decimal places is added to this tag.
const DECIMAL: u8 = 3;

/// Encodes one value per reference.
pub(crate) fn write(references: &[f64], values: &[Option<f64>]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(3 * references.len());
    bytes.resize(references.len(), ABSENT);
    for (position, (reference, value)) in references.iter().zip(values).enumerate() {
        if let Some(value) = value {
            bytes[position] = write_operand(&mut bytes, *reference, *value);
        }
    }
    bytes
}

/// Returns the tag.
fn write_operand(bytes: &mut Vec<u8>, reference: f64, value: f64) -> u8 {
    if value.to_bits() == reference.to_bits() {
        return SAME;
    }
    for (tag, scale) in (DECIMAL..).zip(SCALES) {
        if let Some(scaled) = scaled_integer(value, scale) {
            bytes.signed(scaled.wrapping_sub((reference * scale) as i64));
            return tag;
        }
    }
    bytes.float(value);
    BINARY
}

pub(crate) fn read(references: &[f64], bytes: &[u8]) -> Result<Vec<Option<f64>>, Corrupt> {
    let (mut reader, mut values) = (Reader(bytes), Vec::with_capacity(references.len()));
    for (tag, reference) in reader.bytes(references.len())?.iter().zip(references) {
        values.push(match *tag {
            SAME => Some(*reference),
            ABSENT => None,
            BINARY => Some(reader.float()?),
            DECIMAL.. => {
                let scale = SCALES.get(usize::from(tag - DECIMAL)).ok_or(Corrupt)?;
                Some(reader.signed()?.wrapping_add((reference * scale) as i64) as f64 / scale)
            }
        });
    }
    if reader.is_empty() { Ok(values) } else { Err(Corrupt) }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, num, option, prelude::*};

    use super::*;

    fn value() -> impl Strategy<Value = f64> {
        prop_oneof![
            num::f64::ANY,
            Just(crate::STALE),
            any::<i32>().prop_map(|cents| f64::from(cents) / 100.0)
        ]
    }

    proptest! {
        #[test]
        fn values_round_trip_bit_for_bit(pairs in vec((value(), option::of(value())), 0..50)) {
            let (references, values): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
            let bits = |all: &[Option<f64>]| Vec::from_iter(all.iter().map(|one| one.map(f64::to_bits)));
            let decoded = read(&references, &write(&references, &values)).unwrap();
            prop_assert_eq!(bits(&decoded), bits(&values));
        }
    }
}
