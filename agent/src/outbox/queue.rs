//! The records that are only in memory, oldest first.
//!
//! Invariant: they take about [`MAX_BYTES`] at most, even if the disk hangs.

use std::{
    collections::VecDeque,
    mem,
    time::{Duration, Instant},
};

use link::protocol::{Record, SeriesReport};
use model::Outcome;

use crate::spool::BATCH_BYTES;

const MAX_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(super) struct Queue {
    entries: VecDeque<Entry>,
    /// The number of entries at the front that the last upload contains.
    sent: usize,
    bytes: usize,
    dropped: u64,
}

struct Entry {
    record: Record,
    bytes: usize,
    added: Instant,
}

impl Queue {
    /// Adds a record. When full, drops the oldest series, and results only if there are no series.
    pub(super) fn push(&mut self, record: Record) {
        let bytes = estimate_size(&record);
        if bytes > MAX_BYTES {
            self.dropped += 1;
            return;
        }
        self.bytes += bytes;
        self.entries.push_back(Entry { record, bytes, added: Instant::now() });
        while self.bytes > MAX_BYTES {
            let is_series = |entry: &Entry| !matches!(entry.record, Record::Result(_));
            let index = self.entries.iter().position(is_series).unwrap_or(0);
            self.bytes -= self.entries.remove(index).map_or(0, |entry| entry.bytes);
            self.sent -= usize::from(index < self.sent);
            self.dropped += 1;
        }
    }

    /// Returns the records for an upload, which stay in the queue.
    pub(super) fn send(&mut self) -> Option<Vec<Record>> {
        let mut bytes = 0;
        let fits = |entry: &&Entry| {
            bytes += entry.bytes;
            bytes - entry.bytes < BATCH_BYTES
        };
        let records: Vec<_> =
            self.entries.iter().take_while(fits).map(|e| e.record.clone()).collect();
        self.sent = records.len();
        (self.sent > 0).then_some(records)
    }

    pub(super) fn remove_sent(&mut self) {
        let sent = self.entries.drain(..mem::take(&mut self.sent));
        self.bytes -= sent.map(|entry| entry.bytes).sum::<usize>();
    }

    /// Returns the time at which the records must move to the spool.
    pub(super) fn spill_at(&self, max_age: Duration) -> Option<Instant> {
        let wait = if self.bytes > MAX_BYTES / 2 { Duration::ZERO } else { max_age };
        self.entries.front().map(|oldest| oldest.added + wait)
    }

    pub(super) fn take(&mut self) -> Vec<Record> {
        (self.sent, self.bytes) = (0, 0);
        mem::take(&mut self.entries).into_iter().map(|entry| entry.record).collect()
    }

    pub(super) fn dropped(&self) -> u64 {
        self.dropped
    }
}

/// Approximates the size in memory and as JSON, without the cost of encoding.
fn estimate_size(record: &Record) -> usize {
    let variable = match record {
        Record::Series { target, report, .. } => {
            let labels: usize = target.iter().map(|(name, value)| name.len() + value.len()).sum();
            labels + if let SeriesReport::Up(text) = report { text.len() } else { 0 }
        }
        Record::Scrape(scrape) => {
            // Base64 spells three bytes with four.
            scrape.page.as_ref().map_or_else(String::len, |page| page.bytes.len() / 3 * 4)
        }
        Record::Result(result) => {
            let (Outcome::Passed { message: text } | Outcome::Failed { reason: text, .. }) =
                &result.outcome;
            text.len() + 64 * result.metrics.extra.len()
        }
    };
    size_of::<Entry>() + 128 + variable
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spool::tests::{ids, result, series};

    #[test]
    fn a_full_queue_drops_old_series_and_acknowledges_only_what_it_sent() {
        let mut queue = Queue::default();
        queue.push(result(0, true));
        queue.push(series(1, 1 << 20));
        assert_eq!(ids(&queue.send().unwrap()), [0, 1]);
        (2..=4).for_each(|id| queue.push(series(id, 1 << 20)));
        queue.push(series(5, MAX_BYTES));
        assert_eq!(queue.dropped(), 2);
        assert_eq!(ids(&queue.send().unwrap()), [0, 2]);
        queue.push(series(6, 1 << 20));
        queue.remove_sent();
        assert_eq!(ids(&queue.take()), [3, 4, 6]);
    }
}
