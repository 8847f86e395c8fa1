//! The head: samples that are not yet flushed to a block, by series id.

use std::{collections::HashMap, ops::RangeInclusive, sync::Arc};

use crate::{
    Histogram, Samples,
    codec::{Corrupt, Reader, Writer, row},
};

/// In-memory buffer of recent samples.
#[derive(Debug, Default)]
pub(crate) struct Head {
    floats: Vec<row::Rows>,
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
    /// Takes the samples, and leaves room for as many series, so that the next head is not copied as it grows.
    pub(crate) fn take(&mut self) -> Self {
        let floats = Vec::with_capacity(self.floats.len());
        std::mem::replace(self, Self { floats, ..Self::default() })
    }

    pub(crate) fn push(&mut self, id: u32, time: i64, value: f64) {
        if self.floats.len() <= id as usize {
            self.floats.resize_with(id as usize + 1, row::Rows::default);
        }
        let rows = &mut self.floats[id as usize];
        let before = rows.memory();
        rows.push(time, value);
        self.bytes += rows.memory() - before;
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
        self.floats.get(id as usize)?.last()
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
            floats: self.floats.get(id as usize).map(row::Rows::encoded).unwrap_or_default(),
            histograms: self.histograms.get(&id).cloned().unwrap_or_default(),
        }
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
