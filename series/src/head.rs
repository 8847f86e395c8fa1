//! The head: samples that are not yet flushed to a block, by series id.

use std::{collections::HashMap, ops::RangeInclusive, sync::Arc};

use crate::{
    Histogram, Samples,
    codec::{Corrupt, Reader, Writer, row},
};

/// Number of series whose slots are allocated together, in 7 KiB.
const PAGE_SERIES: usize = 128;

/// In-memory buffer of recent samples.
#[derive(Debug, Default)]
pub(crate) struct Head {
    /// Pages of slots, each empty until its first sample. A new head thus stays small while the previous one is being
    /// flushed, and runs of inactive series have no slots.
    floats: Vec<Vec<row::Rows>>,
    histograms: HashMap<u32, Vec<u8>>,
    /// Memory used by the samples, excluding the per-series slots.
    pub(crate) bytes: usize,
    pub(crate) samples: u64,
}

/// A copy of one series from the head, which is decoded after the lock is released.
#[derive(Debug, Default)]
pub(crate) struct SeriesSnapshot {
    floats: Vec<u8>,
    histograms: Vec<u8>,
}

impl Head {
    pub(crate) fn push(&mut self, id: u32, time: i64, value: f64) {
        let rows = self.rows_mut(id);
        let before = rows.memory();
        rows.push(time, value);
        let added = rows.memory() - before;
        self.bytes += added;
        self.samples += 1;
    }

    pub(crate) fn push_histogram(&mut self, id: u32, time: i64, histogram: &Histogram) {
        let bytes = self.histograms.entry(id).or_default();
        let before = bytes.capacity();
        bytes.record(&(time, histogram));
        self.bytes += bytes.capacity() - before;
        self.samples += 1;
    }

    /// Returns the time and value bits of the last float appended.
    pub(crate) fn last(&self, id: u32) -> Option<(i64, u64)> {
        self.rows(id)?.last()
    }

    /// True if the last float appended has this time and another value.
    pub(crate) fn conflicts(&self, id: u32, time: i64, value: f64) -> bool {
        self.last(id).is_some_and(|(last, bits)| last == time && bits != value.to_bits())
    }

    pub(crate) fn has(&self, id: u32) -> bool {
        self.last(id).is_some() || self.histograms.contains_key(&id)
    }

    pub(crate) fn snapshot(&self, id: u32) -> SeriesSnapshot {
        SeriesSnapshot {
            floats: self.rows(id).map(row::Rows::encoded).unwrap_or_default(),
            histograms: self.histograms.get(&id).cloned().unwrap_or_default(),
        }
    }

    fn rows(&self, id: u32) -> Option<&row::Rows> {
        self.floats.get(id as usize / PAGE_SERIES)?.get(id as usize % PAGE_SERIES)
    }

    fn rows_mut(&mut self, id: u32) -> &mut row::Rows {
        let number = id as usize / PAGE_SERIES;
        if self.floats.len() <= number {
            self.floats.resize_with(number + 1, Vec::new);
        }
        let page = &mut self.floats[number];
        if page.is_empty() {
            page.resize_with(PAGE_SERIES, row::Rows::default);
        }
        &mut page[id as usize % PAGE_SERIES]
    }
}

impl SeriesSnapshot {
    pub(crate) fn size(&self) -> usize {
        size_of::<Self>() + self.floats.len() + self.histograms.len()
    }

    /// Decodes the samples in `range`, and appends them to `into`.
    pub(crate) fn read(
        &self,
        range: &RangeInclusive<i64>,
        into: &mut Samples,
    ) -> Result<(), Corrupt> {
        row::read(&self.floats, range, into)?;
        read_histograms(&self.histograms, range, into)
    }
}

pub(crate) fn read_histograms(
    bytes: &[u8],
    range: &RangeInclusive<i64>,
    into: &mut Samples,
) -> Result<(), Corrupt> {
    let mut reader = Reader(bytes);
    while !reader.is_empty() {
        let (time, histogram): (i64, Histogram) = reader.record()?;
        if range.contains(&time) {
            into.histograms.push((time, Arc::new(histogram)));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pages_with_samples_have_slots() {
        let mut head = Head::default();
        let ids = [100_000, 127, 128];
        for id in ids {
            head.push(id, i64::from(id), 0.0);
        }
        assert_eq!(ids.map(|id| head.last(id)), ids.map(|id| Some((i64::from(id), 0))));
        assert_eq!([0, 5_000, 200_000].map(|id| head.has(id)), [false; 3]);
        assert_eq!(head.floats.iter().map(Vec::len).sum::<usize>(), 3 * PAGE_SERIES);
    }
}
