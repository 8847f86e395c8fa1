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
use crate::{DAY, Damaged, Part, part::Condition};

/// File extension of a quarantined block, whose table of contents cannot be read.
pub(super) const ASIDE: &str = "damaged";

impl Store {
    /// Returns the time ranges of the days that have corrupt data.
    #[must_use]
    pub fn damaged(&self) -> Vec<RangeInclusive<i64>> {
        let parts = self.parts();
        let marked = parts
            .iter()
            .filter(|part| part.condition() == Condition::Damaged)
            .map(|part| part.day());
        let days: BTreeSet<i64> = marked.chain(self.aside().map(|(day, _)| day)).collect();
        days.into_iter().map(|day| day * DAY..=(day + 1) * DAY - 1).collect()
    }

    /// Returns the blocks that overlap a range and are not known to be corrupt, oldest first.
    #[must_use]
    pub fn sound_parts(&self, range: &RangeInclusive<i64>) -> Vec<Arc<Part>> {
        let mut parts = self.parts();
        parts.retain(|part| part.meets(range) && part.condition() <= Condition::Sound);
        parts
    }

    /// Returns a temporary path for a copy. A leftover file is deleted at the next start.
    #[must_use]
    pub fn draft(&self) -> PathBuf {
        self.fresh_path(0).with_extension("new")
    }

    /// Verifies a copied block and adds it to the store.
    ///
    /// # Errors
    ///
    /// Fails if the copy is corrupt, or on an I/O error.
    pub fn adopt(&self, draft: &Path) -> io::Result<()> {
        let _one = self.tidying.lock();
        let mut part = self.read_table(draft)?;
        if !part.verify() {
            return Err(Damaged.into());
        }
        part.path = self.fresh_path(part.day());
        Part::publish(&File::open(draft)?, draft, &part.path)?;
        self.inner.write().add([part]);
        Ok(())
    }

    /// Records that copies of a day were imported. The next compaction salvages the valid data of its corrupt blocks.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn mended(&self, day: &RangeInclusive<i64>) -> io::Result<()> {
        for part in self.parts() {
            if part.meets(day) && part.condition() == Condition::Damaged {
                part.mark(Condition::Replaced);
            }
        }
        self.remove_aside(|found| day.contains(&(found * DAY)))
    }

    pub(super) fn remove_aside(&self, is_meant: impl Fn(i64) -> bool) -> io::Result<()> {
        self.aside()
            .filter(|(day, _)| is_meant(*day))
            .try_for_each(|(_, path)| fs::remove_file(path).map(|()| self.note_aside()))
    }

    pub(super) fn note_aside(&self) {
        let days = self.aside().map(|(day, _)| day).collect();
        self.inner.write().aside = days;
    }

    fn aside(&self) -> impl Iterator<Item = (i64, PathBuf)> + use<> {
        let paths =
            fs::read_dir(&self.directory).into_iter().flatten().flatten().map(|entry| entry.path());
        let aside =
            paths.filter(|path| path.extension().is_some_and(|extension| extension == ASIDE));
        aside.filter_map(|path| Some((day_and_number(&path)?.0, path)))
    }
}
