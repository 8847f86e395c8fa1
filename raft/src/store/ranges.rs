//! Reads the records of many key ranges with few seeks.

use std::{
    io, mem,
    ops::{ControlFlow, Range},
};

use super::{
    disk::{Space, View},
    record::{Record, decode},
};

/// A scan steps over this many unwanted records before it seeks. A seek searches every memtable and level, whereas a
/// step usually stays in one block.
const MAX_SKIPPED: usize = 32;

/// Calls `visit` once for each range of [`Space::State`], with its index and its records. The ranges must be in
/// ascending order and must not overlap.
pub(crate) fn read_ranges<R: Record>(
    view: &dyn View,
    ranges: &[Range<Vec<u8>>],
    mut visit: impl FnMut(usize, Vec<R>),
) -> io::Result<()> {
    let Some(last) = ranges.last() else { return Ok(()) };
    let mut current = 0;
    let mut records = Vec::new();
    loop {
        let from = &ranges[current].start;
        let mut skipped = 0;
        let mut outcome = Ok(());
        view.scan(Space::State, from, &last.end, &mut |key, bytes| {
            while key >= ranges[current].end.as_slice() {
                visit(current, mem::take(&mut records));
                current += 1;
                skipped = 0;
            }
            if key < ranges[current].start.as_slice() {
                skipped += 1;
            } else {
                outcome = decode::<R>(key, bytes).map(|record| records.push(record));
            }
            let continues = outcome.is_ok() && skipped <= MAX_SKIPPED;
            if continues { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        outcome?;
        if skipped <= MAX_SKIPPED {
            break;
        }
    }
    for index in current..ranges.len() {
        visit(index, mem::take(&mut records));
    }
    Ok(())
}

/// Returns the last record of each range of [`Space::State`], under the same conditions as [`read_ranges`].
pub(crate) fn read_last<R: Record>(
    view: &dyn View,
    ranges: &[Range<Vec<u8>>],
) -> io::Result<Vec<Option<R>>> {
    let mut found: Vec<Option<(Vec<u8>, Vec<u8>)>> = vec![None; ranges.len()];
    let mut current = 0;
    if let [first, .., last] = ranges {
        let mut steps = 0;
        view.scan(Space::State, &first.start, &last.end, &mut |key, bytes| {
            while key >= ranges[current].end.as_slice() {
                current += 1;
                steps = 0;
            }
            if key >= ranges[current].start.as_slice() {
                found[current] = Some((key.to_vec(), bytes.to_vec()));
            }
            steps += 1;
            if steps <= MAX_SKIPPED { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        if steps <= MAX_SKIPPED {
            current = ranges.len();
        }
    }
    // Stepping through long ranges would cost more than a seek for each.
    for (record, range) in found.iter_mut().zip(ranges).skip(current) {
        *record = view.last(Space::State, &range.start, &range.end)?;
    }
    let decoded =
        found.into_iter().map(|one| one.map(|(key, bytes)| decode(&key, &bytes)).transpose());
    Ok(decoded.collect::<Result<_, _>>()?)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use super::*;
    use crate::store::{
        disk::{Batch, Disk, MemoryDisk, Visit},
        keys::{Keys, Kind},
        record::encode,
    };

    /// The numbers below this one are stored, each under its own key.
    const STORED: u64 = 1_000;

    struct Counted {
        disk: MemoryDisk,
        seeks: AtomicUsize,
    }

    impl View for Counted {
        fn get(&self, _: Space, _: &[u8]) -> io::Result<Option<Vec<u8>>> {
            unreachable!("ranges are only scanned")
        }

        fn scan(&self, space: Space, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
            self.seeks.fetch_add(1, SeqCst);
            self.disk.scan(space, from, to, visit)
        }

        fn last(
            &self,
            space: Space,
            from: &[u8],
            to: &[u8],
        ) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
            self.seeks.fetch_add(1, SeqCst);
            self.disk.last(space, from, to)
        }
    }

    fn key(number: u64) -> Vec<u8> {
        Keys::new(1).number(Kind::EventIndex, number)
    }

    fn stored_numbers() -> Counted {
        let mut batch = Batch::default();
        for number in 0..STORED {
            batch.put(Space::State, key(number), encode(&key(number), &number));
        }
        let view = Counted { disk: MemoryDisk::new(), seeks: AtomicUsize::new(0) };
        view.disk.write(&batch).unwrap();
        view
    }

    /// Reads the ranges that begin at `starts`, checks their records, and returns the number of seeks.
    fn seeks_for(starts: &[u64]) -> usize {
        const LENGTH: u64 = 3;
        let view = stored_numbers();
        let ranges: Vec<_> = starts.iter().map(|start| key(*start)..key(start + LENGTH)).collect();
        let mut found = Vec::new();
        read_ranges::<u64>(&view, &ranges, |index, records| found.push((index, records))).unwrap();

        let stored = |start: &u64| (*start..STORED.min(start + LENGTH)).collect::<Vec<_>>();
        assert_eq!(found, starts.iter().map(stored).enumerate().collect::<Vec<_>>());
        view.seeks.load(SeqCst)
    }

    #[test]
    fn only_a_long_gap_between_ranges_costs_a_seek() {
        assert_eq!(seeks_for(&[]), 0);
        assert_eq!(seeks_for(&(0..STORED).step_by(10).collect::<Vec<_>>()), 1);
        assert_eq!(seeks_for(&[0, 3, 500, 510, 900]), 3);
    }

    #[test]
    fn last_records_share_one_scan_until_a_range_or_gap_is_long() {
        let cases: [(&[Range<u64>], usize); 5] = [
            (&[], 0),
            (&[0..3, 3..3, 5..9, 20..21], 1),
            (&[0..3, 10..500, 500..502], 3),
            (&[0..3, 900..902], 2),
            (&[STORED - 2..STORED + 5, 2 * STORED..3 * STORED], 1),
        ];
        for (numbers, seeks) in cases {
            let view = stored_numbers();
            let ranges: Vec<_> = numbers.iter().map(|one| key(one.start)..key(one.end)).collect();
            let last = |one: &Range<u64>| (one.start..one.end.min(STORED)).next_back();
            let expected: Vec<_> = numbers.iter().map(last).collect();
            assert_eq!(read_last::<u64>(&view, &ranges).unwrap(), expected);
            assert_eq!(view.seeks.load(SeqCst), seeks, "{numbers:?}");
        }
    }

    #[test]
    fn ranges_without_records_are_visited_too() {
        assert_eq!(seeks_for(&[STORED - 1, 2 * STORED, 3 * STORED]), 1);
    }
}
