//! Imports copies of blocks into a store that has missing or corrupt samples.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{Store, day_and_number};
use crate::{Block, Corrupt, DAY, block::Integrity};

/// File extension of a quarantined block, whose table of contents cannot be read.
pub(super) const QUARANTINE_EXTENSION: &str = "damaged";

impl Store {
    /// Returns the time ranges of the days that have corrupt data.
    #[must_use]
    pub fn corrupt_days(&self) -> Vec<RangeInclusive<i64>> {
        let blocks = self.blocks();
        let marked = blocks
            .iter()
            .filter(|block| block.integrity() == Integrity::Corrupt)
            .map(|block| block.day());
        let days: BTreeSet<i64> =
            marked.chain(self.quarantined_files().map(|(day, _)| day)).collect();
        days.into_iter().map(|day| day * DAY..=(day + 1) * DAY - 1).collect()
    }

    /// Returns the blocks that overlap a range and are not known to be corrupt, oldest first.
    #[must_use]
    pub fn valid_blocks(&self, range: &RangeInclusive<i64>) -> Vec<Arc<Block>> {
        let mut blocks = self.blocks();
        blocks.retain(|block| block.overlaps(range) && block.integrity() <= Integrity::Valid);
        blocks
    }

    /// Returns a temporary path for a copy. A leftover file is deleted at the next start.
    #[must_use]
    pub fn temp_path(&self) -> PathBuf {
        self.fresh_path(0).with_extension("new")
    }

    /// Verifies a copied block and adds it to the store.
    ///
    /// # Errors
    ///
    /// Fails if the copy is corrupt, or on an I/O error.
    pub fn import_block(&self, temp_path: &Path) -> io::Result<()> {
        let _guard = self.compaction_lock.lock();
        let mut block = self.read_table(temp_path)?;
        if !block.verify() {
            return Err(Corrupt.into());
        }
        block.path = self.fresh_path(block.day());
        Block::publish(&File::open(temp_path)?, temp_path, &block.path)?;
        let mut inner = self.inner.write();
        inner.changes.record_all();
        inner.add([block]);
        Ok(())
    }

    /// Records that copies of a day were imported. The next compaction salvages the valid data of its corrupt blocks.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn mark_repaired(&self, day: &RangeInclusive<i64>) -> io::Result<()> {
        for block in self.blocks() {
            if block.overlaps(day) && block.integrity() == Integrity::Corrupt {
                block.mark(Integrity::Replaced);
            }
        }
        self.remove_quarantined(|found| day.contains(&(found * DAY)))
    }

    pub(super) fn remove_quarantined(&self, should_remove: impl Fn(i64) -> bool) -> io::Result<()> {
        self.quarantined_files()
            .filter(|(day, _)| should_remove(*day))
            .try_for_each(|(_, path)| fs::remove_file(path).map(|()| self.refresh_quarantined()))
    }

    pub(super) fn refresh_quarantined(&self) {
        let days = self.quarantined_files().map(|(day, _)| day).collect();
        self.inner.write().quarantined_days = days;
    }

    fn quarantined_files(&self) -> impl Iterator<Item = (i64, PathBuf)> + use<> {
        let paths =
            fs::read_dir(&self.directory).into_iter().flatten().flatten().map(|entry| entry.path());
        let quarantined = paths.filter(|path| {
            path.extension().is_some_and(|extension| extension == QUARANTINE_EXTENSION)
        });
        quarantined.filter_map(|path| Some((day_and_number(&path)?.0, path)))
    }
}
