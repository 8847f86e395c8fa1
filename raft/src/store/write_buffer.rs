//! Buffers the records that one group has applied, and shows them to readers on top of the disk.
//!
//! Invariant: the group's keys on disk change only in [`WriteBuffer::write_back`], atomically. The disk thus always has
//! the exact state of some earlier entry, and after a crash the log recreates the rest.
//!
//! There is one writer at a time. A read that runs beside it sees each key as it was at some moment during the read.

use std::{
    collections::BTreeMap,
    io,
    ops::{Bound, ControlFlow},
    sync::Arc,
};

use parking_lot::Mutex;

use super::{
    disk::{Batch, Disk, Space, View, Visit, Write},
    keys::{Keys, Kind},
};

/// About 100 health changes, after which the fixed cost of a write no longer matters. 16 shards buffer at most 2 MiB.
const MAX_BYTES: usize = 128 << 10;
/// A range with at most this many keys is deleted key by key, which covers the records of most resources. After each
/// new range tombstone, RocksDB's next read sorts all those of the memtable again.
const MAX_SINGLE_DELETES: usize = 64;
/// The kinds whose keys are only ever added in ascending order.
const APPEND_ONLY: [Kind; 2] = [Kind::Outbox, Kind::Change];

/// A group's applied records.
pub(crate) struct WriteBuffer {
    keys: Keys,
    disk: Arc<dyn Disk>,
    /// Copied on write while it has readers, so that a slow reader never blocks apply.
    pending: Mutex<Arc<Pending>>,
}

#[derive(Clone, Default)]
struct Pending {
    /// `None` is a deletion.
    records: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// Deletions of long ranges, which precede `records`. Readers see them only after the write-back.
    long_ranges: Batch,
    /// The size of all writes, including those that were overwritten since.
    bytes: usize,
}

impl Pending {
    fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.bytes += key.len() + value.as_ref().map_or(0, Vec::len);
        self.records.insert(key, value);
    }

    fn range<'a>(
        &'a self,
        from: &[u8],
        to: &[u8],
    ) -> impl DoubleEndedIterator<Item = (&'a Vec<u8>, &'a Option<Vec<u8>>)> + use<'a> {
        self.records.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to.max(from))))
    }

    fn puts<'a>(
        &'a self,
        from: &[u8],
        to: &[u8],
    ) -> impl DoubleEndedIterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        self.range(from, to).filter_map(|(key, value)| Some((key.as_slice(), value.as_deref()?)))
    }
}

impl WriteBuffer {
    pub(crate) fn new(keys: Keys, disk: Arc<dyn Disk>) -> Self {
        Self { keys, disk, pending: Mutex::default() }
    }

    /// Returns the disk, without the buffered records.
    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Adds a batch of [`Space::State`]. Afterwards, the caller must write back if [`Self::is_full`].
    ///
    /// The journal is not the group's, and goes to disk at once. Replay writes the same entries again.
    pub(crate) fn write(&self, batch: Batch) -> io::Result<()> {
        // All I/O comes first, so that readers see the whole batch at once and never wait for the disk.
        let mut journal = Batch::default();
        let mut own = Vec::with_capacity(batch.0.len());
        for write in batch.0 {
            match &write {
                Write::Put(_, key, _) if !self.keys.contains(key) => journal.0.push(write),
                Write::DeleteRange(_, from, to) => {
                    let stored = self.first_stored_keys(from, to)?;
                    own.push((write, stored));
                }
                Write::Put(..) | Write::Delete(..) => own.push((write, Vec::new())),
            }
        }
        if !journal.is_empty() {
            self.disk.write_applied(&journal)?;
        }
        let mut shared = self.pending.lock();
        for (write, stored) in own {
            let pending = Arc::make_mut(&mut shared);
            match write {
                Write::Put(_, key, value) => pending.set(key, Some(value)),
                Write::Delete(_, key) => pending.set(key, None),
                Write::DeleteRange(space, from, to) => {
                    let buffered = pending.puts(&from, &to).map(|(key, _)| key.to_vec());
                    let mut deleted: Vec<_> = buffered.collect();
                    if stored.len() > MAX_SINGLE_DELETES {
                        pending.long_ranges.delete_range(space, from, to);
                    } else {
                        deleted.extend(stored);
                    }
                    for key in deleted {
                        pending.set(key, None);
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the keys of a range on disk, up to one more than [`MAX_SINGLE_DELETES`].
    fn first_stored_keys(&self, from: &[u8], to: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let mut found = Vec::new();
        if from < to {
            self.disk.scan(Space::State, from, to, &mut |key, _| {
                found.push(key.to_vec());
                let is_long = found.len() > MAX_SINGLE_DELETES;
                if is_long { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
        }
        Ok(found)
    }

    pub(crate) fn is_full(&self) -> bool {
        let pending = self.pending.lock();
        pending.bytes >= MAX_BYTES || !pending.long_ranges.is_empty()
    }

    /// Writes the buffered records and then `rest` to disk, in one batch. See [`Disk::write_applied`] for durability.
    pub(crate) fn write_back(&self, mut rest: Batch) -> io::Result<()> {
        let pending = self.pending();
        let mut batch = pending.long_ranges.clone();
        batch.0.extend(pending.records.iter().map(|(key, value)| match value {
            Some(value) => Write::Put(Space::State, key.clone(), value.clone()),
            None => Write::Delete(Space::State, key.clone()),
        }));
        batch.0.append(&mut rest.0);
        self.disk.write_applied(&batch)?;
        *self.pending.lock() = Arc::default();
        Ok(())
    }

    fn pending(&self) -> Arc<Pending> {
        Arc::clone(&self.pending.lock())
    }

    /// Returns true if a range starts after a buffered record of an append-only kind, so that the disk has none of it.
    /// Publishers and watches read such a range after every change.
    fn is_only_buffered(&self, pending: &Pending, from: &[u8], to: &[u8]) -> bool {
        APPEND_ONLY.into_iter().any(|kind| {
            let (first, end) = self.keys.all(kind);
            to <= end.as_slice() && pending.puts(&first, from).next_back().is_some()
        })
    }
}

/// Only for [`Space::State`]. Rows, the head and the applied id are outdated here: read them from memory.
impl View for WriteBuffer {
    fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let buffered = self.pending.lock().records.get(key).cloned();
        buffered.map_or_else(|| self.disk.get(space, key), Ok)
    }

    fn scan(&self, space: Space, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        let pending = self.pending();
        let mut buffered = pending.range(from, to).peekable();
        let mut flow = ControlFlow::Continue(());
        let mut visit_up_to = |stored_key: &[u8], stored_value: &[u8]| {
            while let Some((key, value)) = buffered.next_if(|(key, _)| key.as_slice() <= stored_key)
            {
                if let Some(value) = value {
                    visit(key, value)?;
                }
                if key == stored_key {
                    return ControlFlow::Continue(());
                }
            }
            visit(stored_key, stored_value)
        };
        if !self.is_only_buffered(&pending, from, to) {
            self.disk.scan(space, from, to, &mut |key, value| {
                flow = visit_up_to(key, value);
                flow
            })?;
        }
        while flow.is_continue()
            && let Some((key, value)) = buffered.next()
        {
            if let Some(value) = value {
                flow = visit(key, value);
            }
        }
        Ok(())
    }

    fn last(&self, space: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        let pending = self.pending();
        let mut stored = self.disk.last(space, from, to)?;
        while let Some((outdated, _)) = stored.take_if(|(key, _)| pending.records.contains_key(key))
        {
            stored = self.disk.last(space, from, &outdated)?;
        }
        let buffered = pending.puts(from, to).next_back();
        Ok(stored.max(buffered.map(|(key, value)| (key.to_vec(), value.to_vec()))))
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::{
        fixture::{Stored, stored},
        store::disk::{MemoryDisk, RocksDisk},
    };

    fn first(view: &dyn View, from: &[u8], to: &[u8], limit: usize) -> Stored {
        let mut found = Vec::new();
        let scanned = view.scan(Space::State, from, to, &mut |key, value| {
            found.push((key.to_vec(), value.to_vec()));
            if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        scanned.map(|()| found).unwrap()
    }

    #[test]
    fn reads_equal_those_of_an_unbuffered_disk() {
        const ROUNDS: u64 = 300;
        let seed = mutate::seed();
        let mut random = StdRng::seed_from_u64(seed);
        let keys = Keys::new(1);
        let directory = tempfile::tempdir().unwrap();
        let buffer = WriteBuffer::new(keys, Arc::new(RocksDisk::open(directory.path()).unwrap()));
        let plain = MemoryDisk::new();
        let mut written_back = Stored::new();
        for round in 0..ROUNDS {
            let mut batch = Batch::default();
            batch.put(Space::State, keys.number(Kind::Outbox, round), vec![1]);
            for _ in 0..20 {
                let number = random.random_range(0..ROUNDS);
                let key = keys.number(Kind::Mark, number);
                let end = |length| keys.number(Kind::Mark, number + length);
                match random.random_range(0..200) {
                    0 => batch.delete_range(Space::State, key, end(ROUNDS)),
                    1..5 => batch.delete_range(Space::State, key, end(9)),
                    5..10 => batch.delete(Space::State, keys.number(Kind::Outbox, number)),
                    10..30 => batch.delete(Space::State, key),
                    _ => batch.put(Space::State, key, vec![random.random()]),
                }
            }
            plain.write(&batch).unwrap();
            buffer.write(batch).unwrap();
            if buffer.is_full() || random.random_ratio(1, 8) {
                assert_eq!(
                    stored(buffer.disk().as_ref(), Space::State, keys),
                    written_back,
                    "BELLWETHER_SEED={seed}"
                );
                buffer.write_back(Batch::default()).unwrap();
                written_back = stored(&plain, Space::State, keys);
            }
            let recent = keys.number(Kind::Outbox, round.saturating_sub(random.random_range(0..9)));
            let mut marks = [0; 2].map(|_| keys.number(Kind::Mark, random.random_range(0..ROUNDS)));
            marks.sort();
            for [from, to] in [marks, [recent, keys.all(Kind::Outbox).1]] {
                let limit = random.random_range(1..50);
                let read = |view: &dyn View| {
                    let last = view.last(Space::State, &from, &to).unwrap();
                    (view.get(Space::State, &from).unwrap(), first(view, &from, &to, limit), last)
                };
                assert_eq!(read(&buffer), read(&plain), "BELLWETHER_SEED={seed}");
            }
        }
    }
}
