//! Reads the chunks of a series. A chunk has a kind, its first timestamp, its time span, and the encoded samples.

use std::{collections::HashMap, io, ops::RangeInclusive};

use super::{Condition, Part, Place, piece};
use crate::{
    Samples,
    codec::{Damaged, Reader, column, row},
    head::read_histograms,
};

pub(super) const ROWS: u8 = 0;
/// Layout: the sample count, the offset and length of the timestamp column, then the values.
pub(super) const COLUMNS: u8 = 1;
pub(super) const HISTOGRAMS: u8 = 2;

/// Maximum number of floats per chunk. A five-minute query decodes a whole chunk, but each chunk adds a few dozen bytes
/// of overhead.
pub(super) const MOST_FLOATS: usize = 1_024;
/// Maximum number of timestamps that a reader caches.
const REMEMBERED: usize = 3 << 19;

/// Buffers and caches that a reader reuses across series.
#[derive(Debug, Default)]
pub(crate) struct Scratch {
    blocks: Vec<u8>,
    times: Times,
}

/// Cached timestamp columns, by the address of their block and their offset. The reader keeps the blocks alive.
#[derive(Debug, Default)]
struct Times {
    columns: HashMap<(usize, u64), Vec<i64>>,
    count: usize,
}

struct Block<'a> {
    kind: u8,
    first: i64,
    last: i64,
    bytes: Reader<'a>,
}

fn block<'a>(reader: &mut Reader<'a>) -> Result<Block<'a>, Damaged> {
    let (kind, first) = (reader.byte()?, reader.signed()?);
    let last = first.wrapping_add(reader.signed()?);
    Ok(Block { kind, first, last, bytes: Reader(reader.sized()?) })
}

impl Part {
    /// Appends the samples of a series in a range. Stops after the chunk that takes `into` above `most`.
    pub(crate) fn read(
        &self,
        (id, range): (u32, &RangeInclusive<i64>),
        scratch: &mut Scratch,
        (into, most): (&mut Samples, usize),
    ) -> Result<(), Damaged> {
        let Ok(found) = self.places.binary_search_by_key(&id, |place| place.id) else {
            return Ok(());
        };
        self.read_at(self.places[found], range, scratch, (into, most)).map_err(|_| {
            self.mark(Condition::Damaged);
            Damaged
        })
    }

    fn read_at(
        &self,
        place: Place,
        range: &RangeInclusive<i64>,
        Scratch { blocks, times }: &mut Scratch,
        (into, most): (&mut Samples, usize),
    ) -> io::Result<()> {
        let mut reader = Reader(piece(&self.file, place.offset, place.length as usize, blocks)?);
        while !reader.is_empty() && into.weight() <= most {
            let Block { kind, first, last, mut bytes } = block(&mut reader)?;
            match kind {
                _ if first > *range.end() || last < *range.start() => {}
                ROWS => row::read(bytes.0, range, into)?,
                HISTOGRAMS => read_histograms(&zstd::decode_all(bytes.0)?, range, into)?,
                COLUMNS => {
                    let times = self.times(&mut bytes, times)?;
                    let values = column::read_values(bytes.0, times.len())?;
                    let from = times.partition_point(|time| time < range.start());
                    let to = times.partition_point(|time| time <= range.end()).max(from);
                    into.times.extend_from_slice(&times[from..to]);
                    into.values.extend_from_slice(&values[from..to]);
                }
                _ => return Err(Damaged.into()),
            }
        }
        Ok(())
    }

    fn times<'t>(&self, block: &mut Reader<'_>, known: &'t mut Times) -> io::Result<&'t [i64]> {
        let (count, offset, length) = (block.size()?, block.unsigned()?, block.size()?);
        if count > MOST_FLOATS || length as u64 > self.size {
            return Err(Damaged.into());
        }
        let key = (std::ptr::from_ref(self).addr(), offset);
        if !known.columns.contains_key(&key) {
            if known.count > REMEMBERED {
                *known = Times::default();
            }
            let times =
                column::decompress(piece(&self.file, offset, length, &mut Vec::new())?, count)?;
            known.count += count;
            known.columns.insert(key, times);
        }
        Ok(&known.columns[&key])
    }

    /// Verifies the checksums of all sections of a series.
    pub(super) fn check(
        &self,
        place: Place,
        Scratch { blocks, times }: &mut Scratch,
    ) -> io::Result<()> {
        let mut reader = Reader(piece(&self.file, place.offset, place.length as usize, blocks)?);
        while !reader.is_empty() {
            let mut block = block(&mut reader)?;
            if block.kind == COLUMNS {
                self.times(&mut block.bytes, times)?;
            }
        }
        Ok(())
    }
}
