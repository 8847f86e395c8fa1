//! Deletion of series. A tombstone hides samples immediately, and a purge then rewrites the blocks without them.
//!
//! Invariant: a tombstone applies only to the blocks that were begun before it, so later writes are unaffected.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write},
    ops::RangeInclusive,
    os::unix::fs::OpenOptionsExt,
    sync::{Arc, atomic::Ordering},
};

use roaring::{MultiOps, RoaringBitmap};
use serde::{Deserialize, Serialize};

use super::{Inner, Store, day_and_number};
use crate::{
    Block, Corrupt, LabelsRef, Matcher, Operator, Samples,
    admission::ACTIVE_WINDOW_MS,
    block::{Integrity, Scratch},
};

/// Name of the file with the pending tombstones: a CRC-32C, then the list.
const FILE: &str = "TOMBSTONES";
/// The position of an operator is its stored code.
const OPERATORS: [Operator; 4] =
    [Operator::Equal, Operator::NotEqual, Operator::Matches, Operator::MatchesNot];

/// A request to delete samples.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(into = "StoredDeletion", try_from = "StoredDeletion")]
pub struct Deletion {
    /// A series must match one of these.
    pub selectors: Vec<Vec<Matcher>>,
    /// The times of the samples.
    pub range: RangeInclusive<i64>,
}

#[derive(Serialize, Deserialize)]
struct StoredDeletion(Vec<Vec<(String, usize, String)>>, i64, i64);

impl From<Deletion> for StoredDeletion {
    fn from(Deletion { selectors, range }: Deletion) -> Self {
        let stored = |matcher: &Matcher| {
            let code = OPERATORS.iter().take_while(|other| **other != matcher.operator).count();
            (matcher.name.clone(), code, matcher.value.clone())
        };
        let selectors = selectors.iter().map(|matchers| matchers.iter().map(stored).collect());
        Self(selectors.collect(), *range.start(), *range.end())
    }
}

impl TryFrom<StoredDeletion> for Deletion {
    type Error = String;

    fn try_from(StoredDeletion(selectors, start, end): StoredDeletion) -> Result<Self, String> {
        let matcher = |(name, code, value): &(String, usize, String)| {
            Matcher::new(name, *OPERATORS.get(*code).ok_or("unknown operator")?, value)
        };
        let selectors = selectors.iter().map(|matchers| matchers.iter().map(matcher).collect());
        Ok(Self { selectors: selectors.collect::<Result<_, String>>()?, range: start..=end })
    }
}

impl Deletion {
    /// True if a sample is among those to delete.
    #[must_use]
    pub fn covers(&self, labels: LabelsRef<'_>, time: i64) -> bool {
        let matches = |matcher: &Matcher| matcher.matches(labels.get(&matcher.name));
        self.range.contains(&time)
            && self.selectors.iter().any(|matchers| matchers.iter().all(matches))
    }
}

/// A deletion whose samples are still in blocks.
#[derive(Debug)]
pub(super) struct Tombstone {
    /// Applies to the blocks with a lower file number.
    before: u64,
    ids: RoaringBitmap,
    deletion: Deletion,
}

impl Tombstone {
    fn precedes(&self, block: &Block) -> bool {
        day_and_number(&block.path).is_some_and(|(_, number)| number >= self.before)
    }

    fn may_apply(&self, block: &Block) -> bool {
        block.overlaps(&self.deletion.range) && !self.precedes(block)
    }

    fn applies(&self, block: &Block) -> bool {
        self.may_apply(block) && block.ids().any(|id| self.ids.contains(id))
    }
}

/// A block, read without its deleted samples.
#[derive(Debug)]
pub(super) struct MaskedBlock {
    pub(super) block: Arc<Block>,
    tombstones: Vec<Arc<Tombstone>>,
}

impl MaskedBlock {
    pub(super) fn new(block: &Arc<Block>, tombstones: &[Arc<Tombstone>]) -> Self {
        let tombstones = tombstones.iter().filter(|one| one.may_apply(block)).cloned().collect();
        Self { block: Arc::clone(block), tombstones }
    }

    /// See [`Block::read`].
    pub(super) fn read(
        &self,
        (id, range): (u32, &RangeInclusive<i64>),
        scratch: &mut Scratch,
        (into, max): (&mut Samples, usize),
    ) -> Result<(), Corrupt> {
        let mut tombstones = self.tombstones.iter().filter(|one| one.ids.contains(id)).peekable();
        // A read that stops early must leave more than `max` samples, or its caller would not notice.
        let max = if tombstones.peek().is_some() { usize::MAX } else { max };
        let counts = (into.times.len(), into.histograms.len(), into.summaries.len());
        let read = self.block.read((id, range), scratch, (into, max));
        tombstones.for_each(|one| into.remove_added(counts, &one.deletion.range));
        read
    }
}

impl Inner {
    fn matching(&self, selectors: &[Vec<Matcher>]) -> RoaringBitmap {
        selectors.iter().map(|matchers| self.index.select(matchers)).union()
    }

    /// Adds a tombstone, and hides the series that it leaves without samples.
    fn add_tombstone(&mut self, tombstone: Tombstone) {
        if tombstone.ids.is_empty() {
            return;
        }
        let newer = self.blocks.iter().filter(|block| tombstone.precedes(block));
        let written_since: RoaringBitmap = newer.flat_map(|block| block.ids()).collect();
        for id in &tombstone.ids - written_since {
            let (series, range) = (self.index.get(id), &tombstone.deletion.range);
            let is_flushed =
                !self.head.has(id) && self.flushing.as_ref().is_none_or(|head| !head.has(id));
            if is_flushed && *range.start() <= series.first && series.last <= *range.end() {
                self.index.clear_range(id);
            }
        }
        self.changes.record(*tombstone.deletion.range.start());
        // The summary of a partly deleted window also covers earlier samples.
        if self.blocks.iter().any(|block| block.summary.has_summaries && tombstone.may_apply(block))
        {
            self.changes.record_all();
        }
        self.tombstones.push(Arc::new(tombstone));
    }
}

impl Store {
    /// Returns a time that no sample of the matching series is later than, or `None` if no series matches.
    #[must_use]
    pub fn newest(&self, selectors: &[Vec<Matcher>]) -> Option<i64> {
        let inner = self.inner.read();
        inner.matching(selectors).iter().map(|id| inner.index.get(id).last).max()
    }

    /// Durably deletes samples that were appended before the call.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. A retry is safe.
    pub fn delete(&self, deletions: &[Deletion]) -> io::Result<()> {
        self.flush()?;
        let _guard = self.tombstone_lock.lock();
        for deletion in deletions {
            self.delete_exemplars(deletion);
            let mut inner = self.inner.write();
            let before = self.next.load(Ordering::Relaxed);
            let ids = inner.matching(&deletion.selectors);
            inner.add_tombstone(Tombstone { before, ids, deletion: deletion.clone() });
        }
        self.save_tombstones()
    }

    /// Deletes series that have been inactive for an hour, so that the next purge frees about `bytes` of memory. Starts
    /// with the metric whose inactive series use the most, and its oldest series. Returns their number by metric.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn evict_inactive(&self, now: i64, bytes: usize) -> io::Result<BTreeMap<String, usize>> {
        let (active_from, mut counts) = (now.saturating_sub(ACTIVE_WINDOW_MS), BTreeMap::new());
        if self.inner.read().index.inactive(active_from).next().is_none() {
            return Ok(counts);
        }
        self.flush()?;
        let _guard = self.tombstone_lock.lock();
        let mut inner = self.inner.write();
        let mut metrics = BTreeMap::<_, Vec<_>>::new();
        for (id, size) in inner.index.inactive(active_from) {
            let series = inner.index.get(id);
            metrics.entry(series.labels.name()).or_default().push((series.last, id, size));
        }
        let mut metrics = Vec::from_iter(metrics);
        metrics.sort_by_cached_key(|(_, all)| all.iter().map(|one| one.2).sum::<usize>());
        let (mut ids, mut freed) = (RoaringBitmap::new(), 0);
        for (metric, mut all) in metrics.into_iter().rev() {
            all.sort_unstable();
            for (_, id, size) in all {
                if freed < bytes {
                    freed += size;
                    ids.insert(id);
                    *counts.entry(metric.to_owned()).or_default() += 1;
                }
            }
        }
        // Without selectors the tombstone does not outlast a restart, which at worst brings the series back.
        let deletion = Deletion { selectors: Vec::new(), range: i64::MIN..=active_from };
        inner.add_tombstone(Tombstone { before: self.next.load(Ordering::Relaxed), ids, deletion });
        Ok(counts)
    }

    /// True if deleted samples are still on disk.
    #[must_use]
    pub fn has_tombstones(&self) -> bool {
        !self.inner.read().tombstones.is_empty()
    }

    /// Rewrites the blocks that have deleted samples, and frees the memory of deleted series. Returns false if an
    /// intact block is left, because it is larger than `scratch_bytes` or the store is closing.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn purge(&self, scratch_bytes: u64) -> io::Result<bool> {
        if !self.has_tombstones() {
            return Ok(true);
        }
        let guard = self.compaction_lock.lock();
        let (tombstones, mut is_done) = (self.inner.read().tombstones.clone(), true);
        for block in self.blocks() {
            if block.integrity() != Integrity::Corrupt
                && tombstones.iter().any(|one| one.applies(&block))
            {
                is_done &= block.size() <= scratch_bytes && self.merge(&[block], 0)?;
            }
        }
        // A flush that began before a tombstone may still add a block to which it applies.
        drop(self.flush_lock.lock());
        let (blocks, tombstone_guard) = (self.blocks(), self.tombstone_lock.lock());
        let mut spent = tombstones;
        spent.retain(|one| !blocks.iter().any(|block| one.applies(block)));
        self.inner
            .write()
            .tombstones
            .retain(|one| !spent.iter().any(|done| Arc::ptr_eq(one, done)));
        // The removal of the old blocks must be durable before that of their tombstones.
        File::open(&self.directory)?.sync_all()?;
        self.save_tombstones()?;
        drop((guard, tombstone_guard));
        self.remove_empty_series();
        Ok(is_done)
    }

    fn save_tombstones(&self) -> io::Result<()> {
        let tombstones = self.inner.read().tombstones.clone();
        let stored: Vec<_> = tombstones.iter().map(|one| (one.before, &one.deletion)).collect();
        let bytes = postcard::to_vec(&stored).map_err(io::Error::other)?;
        let temp_path = self.temp_path();
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&temp_path)?;
        file.write_all(&[&crc32c::crc32c(&bytes).to_le_bytes()[..], &bytes].concat())
            .and_then(|()| Block::publish(&file, &temp_path, &self.directory.join(FILE)))
            .inspect_err(|_| drop(fs::remove_file(&temp_path)))
    }

    pub(super) fn load_tombstones(&self) -> io::Result<()> {
        let bytes = match fs::read(self.directory.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            bytes => bytes?,
        };
        let stored = bytes
            .split_first_chunk()
            .filter(|(sum, rest)| crc32c::crc32c(rest) == u32::from_le_bytes(**sum))
            .and_then(|(_, rest)| postcard::from_bytes::<Vec<(u64, Deletion)>>(rest).ok());
        if stored.is_none() {
            tracing::warn!(
                "the history's {FILE} file is damaged: repeat the latest series deletions"
            );
        }
        let mut inner = self.inner.write();
        for (before, deletion) in stored.unwrap_or_default() {
            self.next.fetch_max(before, Ordering::Relaxed);
            let ids = inner.matching(&deletion.selectors);
            inner.add_tombstone(Tombstone { before, ids, deletion });
        }
        Ok(())
    }
}
