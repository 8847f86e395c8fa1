//! Long runs of timestamps or values, compressed with `pco`.
//!
//! Most values originate as decimals. Scaled to integers they compress far better, and dividing restores the same bits.
//! The few exceptions are stored separately (Afroozeh et al., "ALP", SIGMOD 2024).

use std::ops::Range;

use pco::{ChunkConfig, DeltaSpec, ModeSpec, data_types::Number, standalone};

use super::{Corrupt, Reader, Writer};

const CONSTANT: u8 = 0;
const DECIMAL: u8 = 1;
const BINARY: u8 = 2;

/// Shorter columns are stored as differences, which suit timestamps and counters. Searching for the best encoding
/// means several trial compressions, and compaction soon rewrites most short columns.
const MIN_ANALYZED_NUMBERS: usize = 64;

pub(super) const SCALES: [f64; 10] = [1.0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

pub(crate) fn compress<T: Number>(numbers: &[T]) -> Vec<u8> {
    let config = if numbers.len() < MIN_ANALYZED_NUMBERS {
        ChunkConfig::default()
            .with_mode_spec(ModeSpec::Classic)
            .with_delta_spec(DeltaSpec::TryConsecutive(1))
    } else {
        ChunkConfig::default()
    };
    standalone::simple_compress(numbers, &config).expect("both configurations are valid")
}

/// Decodes the first `count` numbers.
pub(crate) fn decompress<T: Number + Default>(
    bytes: &[u8],
    count: usize,
) -> Result<Vec<T>, Corrupt> {
    let mut numbers = vec![T::default(); count];
    let progress = standalone::simple_decompress_into(bytes, &mut numbers).map_err(|_| Corrupt)?;
    if progress.n_processed == count { Ok(numbers) } else { Err(Corrupt) }
}

/// Encodes values. `values` must not be empty.
pub(crate) fn write_values(values: &[f64]) -> Vec<u8> {
    if values.iter().all(|value| value.to_bits() == values[0].to_bits()) {
        let mut bytes = vec![CONSTANT];
        bytes.float(values[0]);
        return bytes;
    }
    decimal(values).unwrap_or_else(|| [vec![BINARY], compress(values)].concat())
}

pub(super) fn scaled_integer(value: f64, scale: f64) -> Option<i64> {
    let whole = (value * scale).round() as i64;
    ((whole as f64 / scale).to_bits() == value.to_bits()).then_some(whole)
}

fn decimal(values: &[f64]) -> Option<Vec<u8>> {
    let few = values.len() / 16;
    let fits = |scale: &f64| {
        values
            .iter()
            .filter(|value| scaled_integer(**value, *scale).is_none())
            .nth(few / 4)
            .is_none()
    };
    let digits = SCALES.iter().position(fits).or_else(|| {
        // Fallback for many non-finite values, such as staleness markers.
        SCALES.iter().position(|scale| {
            values
                .iter()
                .all(|value| !value.is_finite() || scaled_integer(*value, *scale).is_some())
        })
    })?;
    let (mut integers, mut exceptions) = (Vec::with_capacity(values.len()), Vec::new());
    for (position, value) in values.iter().enumerate() {
        integers.push(scaled_integer(*value, SCALES[digits]).unwrap_or_else(|| {
            exceptions.unsigned(position as u64);
            exceptions.float(*value);
            integers.last().copied().unwrap_or(0)
        }));
    }
    let mut bytes = vec![DECIMAL, digits as u8];
    bytes.sized(&exceptions);
    bytes.extend(compress(&integers));
    (exceptions.len() <= 10 * few).then_some(bytes)
}

/// Appends the values at the positions `wanted` of a column of `count`. After an error, some may have been appended.
pub(crate) fn read_values(
    bytes: &[u8],
    (count, wanted): (usize, Range<usize>),
    into: &mut Vec<f64>,
) -> Result<(), Corrupt> {
    let (mut reader, before) = (Reader(bytes), into.len());
    match reader.byte()? {
        CONSTANT => into.resize(before + wanted.len(), reader.float()?),
        BINARY => into.extend_from_slice(&decompress::<f64>(reader.0, wanted.end)?[wanted]),
        DECIMAL => {
            let scale = *SCALES.get(usize::from(reader.byte()?)).ok_or(Corrupt)?;
            let mut exceptions = Reader(reader.sized()?);
            let integers = decompress::<i64>(reader.0, wanted.end)?;
            into.extend(integers[wanted.start..].iter().map(|whole| *whole as f64 / scale));
            while !exceptions.is_empty() {
                let (position, value) = (exceptions.size()?, exceptions.float()?);
                if wanted.contains(&position) {
                    into[before + position - wanted.start] = value;
                } else if position >= count {
                    return Err(Corrupt);
                }
            }
        }
        _ => return Err(Corrupt),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_part_of_a_column_is_read_exactly() {
        let columns: [fn(u32) -> f64; 3] = [
            |_| 0.1,
            |n| f64::from(n).sqrt(),
            |n| if n % 256 == 0 { crate::STALE } else { f64::from(n * n) / 100.0 },
        ];
        for column in columns {
            let values: Vec<f64> = (0..700).map(column).collect();
            let bytes = write_values(&values);
            for wanted in [0..700, 0..0, 0..1, 9..9, 1..256, 256..257, 300..699, 699..700] {
                let mut read = vec![7.0];
                read_values(&bytes, (700, wanted.clone()), &mut read).unwrap();
                let expected = [7.0].iter().chain(&values[wanted]).copied().map(f64::to_bits);
                assert!(read.into_iter().map(f64::to_bits).eq(expected));
            }
        }
    }
}
