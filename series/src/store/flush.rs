//! Flushes the head to blocks, one per day that it has samples of.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    io,
    sync::Arc,
};

use super::Store;
use crate::{Block, DAY, Labels, Samples, block::BlockWriter, head::Head};

impl Store {
    /// Makes all previously appended samples durable. Appends and reads continue meanwhile.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. The samples stay in memory, and the next call retries.
    pub fn flush(&self) -> io::Result<()> {
        let _guard = self.flush_lock.lock();
        self.write_flushing_head()?;
        {
            let mut inner = self.inner.write();
            inner.flushing = Some(Arc::new(std::mem::take(&mut inner.head)));
        }
        self.write_flushing_head()
    }

    /// Discards all unflushed samples, and returns their number.
    pub fn discard_unflushed(&self) -> u64 {
        let _guard = self.flush_lock.lock();
        let mut inner = self.inner.write();
        inner.changes.record_all();
        std::mem::take(&mut inner.head).samples
            + inner.flushing.take().map_or(0, |head| head.samples)
    }

    fn write_flushing_head(&self) -> io::Result<()> {
        let Some(head) = self.inner.read().flushing.clone() else { return Ok(()) };
        let ids: Vec<u32> = self.inner.read().index.ids().filter(|id| head.has(*id)).collect();
        let blocks = self.write_head(&head, &self.in_file_order(ids))?;
        let mut inner = self.inner.write();
        // A tombstone from during the flush hides samples that queries have seen in the head.
        if !inner.tombstones.is_empty() {
            inner.changes.record_all();
        }
        inner.add(blocks);
        inner.flushing = None;
        Ok(())
    }

    /// Sorts series so that those of one metric are adjacent, because queries read them together.
    pub(super) fn in_file_order(&self, ids: impl IntoIterator<Item = u32>) -> Vec<(u32, Labels)> {
        let inner = self.inner.read();
        let mut series: Vec<_> =
            ids.into_iter().map(|id| (id, inner.index.get(id).labels.clone())).collect();
        drop(inner);
        series.sort_unstable_by(|one, other| one.1.packed().cmp(other.1.packed()));
        series
    }

    fn write_head(&self, head: &Head, series: &[(u32, Labels)]) -> io::Result<Vec<Block>> {
        let (mut writers, mut samples) = (BTreeMap::new(), Samples::default());
        for (id, labels) in series {
            samples.clear();
            head.snapshot(*id).read(&(i64::MIN..=i64::MAX), &mut samples)?;
            samples.sort_and_dedup();
            let (mut times, mut values, mut histograms) =
                (&samples.times[..], &samples.values[..], &samples.histograms[..]);
            while let Some(first) =
                times.first().into_iter().chain(histograms.first().map(|(time, _)| time)).min()
            {
                let day = first.div_euclid(DAY);
                let is_of_day = |time: &i64| time.div_euclid(DAY) == day;
                let floats = times.partition_point(is_of_day);
                let others = histograms.partition_point(|(time, _)| is_of_day(time));
                let writer = match writers.entry(day) {
                    Entry::Occupied(open) => open.into_mut(),
                    Entry::Vacant(none) => {
                        none.insert(BlockWriter::create(&self.fresh_path(day), 0, false)?)
                    }
                };
                writer.add(
                    (*id, labels),
                    (&times[..floats], &values[..floats]),
                    &histograms[..others],
                    &[],
                )?;
                (times, values, histograms) =
                    (&times[floats..], &values[floats..], &histograms[others..]);
            }
        }
        let mut blocks: Vec<Block> = Vec::new();
        for writer in writers.into_values() {
            match writer.finish() {
                Ok(block) => blocks.extend(block),
                // The next attempt writes all of these blocks again.
                Err(error) => {
                    return blocks
                        .iter()
                        .try_for_each(|block| std::fs::remove_file(&block.path))
                        .and(Err(error));
                }
            }
        }
        Ok(blocks)
    }
}
