//! Compaction, downsampling and retention of blocks.

use std::{
    fs, io,
    sync::{Arc, atomic::Ordering},
};

use roaring::RoaringBitmap;

use super::{Rollup, Store, rollup};
use crate::{
    DAY, Part, Samples,
    part::{Condition, PartWriter, Scratch},
};

/// Number of similarly sized blocks merged into one. Each sample is then written about five times.
const FAN_IN: usize = 4;

/// Retention and compaction policy. Durations are in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    /// Retention period.
    pub retention: i64,
    /// Maximum total size of the blocks. The oldest are deleted first.
    pub disk_bytes: u64,
    /// Bytes that a compaction may write before it frees any.
    pub room: u64,
    /// Time after the end of a day at which it is compacted into one block.
    pub late: i64,
    /// Downsampling rules.
    pub rollups: Vec<Rollup>,
}

impl Store {
    /// Deletes blocks past their retention, then the oldest until the rest fits the size limit. Returns the bytes
    /// deleted for size. Never waits for a compaction.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn expire(&self, now: i64, policy: &Policy) -> io::Result<u64> {
        let (mut gone, mut kept): (Vec<_>, Vec<_>) =
            self.parts().into_iter().partition(|part| part.summary.last < now - policy.retention);
        kept.sort_by_key(|part| std::cmp::Reverse(part.summary.last));
        let (mut size, mut crowded) = (0, 0);
        for part in kept {
            size += part.size();
            if size > policy.disk_bytes {
                crowded += part.size();
                gone.push(part);
            }
        }
        self.replace(&gone, None)?;
        self.remove_aside(|day| (day + 1) * DAY < now - policy.retention)?;
        Ok(crowded)
    }

    /// Runs one compaction, rollup or block verification, and returns false if there was nothing to do. `whole`
    /// compacts each day into one block.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn tidy(&self, now: i64, policy: &Policy, whole: bool) -> io::Result<bool> {
        let _one = self.tidying.lock();
        let mut parts = self.parts();
        parts.retain(|part| part.condition() != Condition::Damaged);
        for day in parts.chunk_by(|one, next| one.day() == next.day()) {
            let age = now - (day[0].day() + 1) * DAY;
            let due = policy.rollups.iter().filter(|rollup| age >= rollup.after);
            let every = due.map(|rollup| rollup.every).max().unwrap_or(0);
            // Deleting a block that fills most of the size limit would drop most of the history at once.
            let most = policy.room.min(if whole { u64::MAX } else { policy.disk_bytes / 4 });
            let chosen = choose(day, (whole || age >= policy.late, every), most);
            if !chosen.is_empty() {
                return self.merge(&chosen, every);
            }
        }
        let unread = parts.iter().find(|part| part.condition() == Condition::Unread);
        Ok(unread.map(|part| part.verify()).is_some())
    }

    /// Returns the size of deleted files that readers still hold open. That space will be freed soon.
    #[must_use]
    pub fn deleted_but_open(&self) -> u64 {
        let mut deleted = self.deleted.lock();
        deleted.retain(|(part, _)| part.strong_count() > 0);
        deleted.iter().map(|(_, size)| size).sum()
    }

    /// Removes the series that no longer have any samples.
    pub fn forget_series(&self) {
        let _one = self.tidying.lock();
        let _none = self.sealing.lock();
        let stored: RoaringBitmap = self.parts().iter().flat_map(|part| part.ids()).collect();
        let mut inner = self.inner.write();
        let in_head =
            |id| inner.head.has(id) || inner.sealed.as_ref().is_some_and(|head| head.has(id));
        let gone: Vec<u32> =
            inner.index.ids().filter(|id| !stored.contains(*id) && !in_head(*id)).collect();
        gone.into_iter().for_each(|id| inner.index.remove(id));
    }

    fn merge(&self, parts: &[Arc<Part>], every: i64) -> io::Result<bool> {
        let resolution = parts.iter().map(|part| part.summary.resolution).fold(every, i64::max);
        let mut writer = PartWriter::create(&self.fresh_path(parts[0].day()), resolution)?;
        let ids: RoaringBitmap = parts.iter().flat_map(|part| part.ids()).collect();
        let (mut samples, mut scratch) = (Samples::default(), Scratch::default());
        for (id, labels) in self.in_file_order(ids) {
            if self.closing.load(Ordering::Relaxed) {
                return Ok(false);
            }
            samples.clear();
            for part in parts {
                let read = part.read(
                    (id, &(i64::MIN..=i64::MAX)),
                    &mut scratch,
                    (&mut samples, usize::MAX),
                );
                if read.is_err() && part.condition() != Condition::Replaced {
                    // The block is now marked corrupt, and waits for a copy.
                    return Ok(true);
                }
            }
            samples.settle();
            if resolution > 0 {
                rollup::thin(&labels, &mut samples, resolution);
            }
            writer.add((id, &labels), (&samples.times, &samples.values), &samples.histograms)?;
        }
        self.replace(parts, writer.finish()?).map(|()| true)
    }

    /// Replaces blocks. After a crash midway, samples are duplicated until the next compaction.
    fn replace(&self, gone: &[Arc<Part>], by: Option<Part>) -> io::Result<()> {
        if gone.is_empty() {
            return Ok(());
        }
        {
            let mut inner = self.inner.write();
            inner.parts.retain(|part| !gone.iter().any(|one| Arc::ptr_eq(one, part)));
            inner.add(by);
        }
        self.deleted.lock().extend(gone.iter().map(|part| (Arc::downgrade(part), part.size())));
        gone.iter().try_for_each(|part| match fs::remove_file(&part.path) {
            // The block expired during the compaction.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        })
    }
}

/// Selects the blocks of a day to merge, up to `most` bytes in total.
fn choose(day: &[Arc<Part>], (is_over, every): (bool, i64), most: u64) -> Vec<Arc<Part>> {
    let is_due = |part: &Arc<Part>| {
        part.summary.resolution < every || part.condition() == Condition::Replaced
    };
    let (mut parts, mut size) = (day.to_vec(), 0);
    parts.sort_by_key(|part| (!is_due(part), part.summary.samples));
    parts.retain(|part| {
        size += part.size();
        size <= most
    });
    if parts.iter().any(is_due) || is_over && parts.len() > 1 {
        return parts;
    }
    while parts.len() >= FAN_IN {
        let all: u64 = parts.iter().map(|part| part.summary.samples).sum();
        if 2 * parts[parts.len() - 1].summary.samples <= all {
            return parts;
        }
        parts.pop();
    }
    Vec::new()
}
