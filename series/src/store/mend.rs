//! Copies of parts, for a store that lacks samples or has damaged ones.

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

/// The extension of a part whose table cannot be read.
pub(super) const ASIDE: &str = "damaged";

impl Store {
    /// The days of which something is damaged, as spans of time.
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

    /// The parts with samples in a range that are not known to be damaged, the oldest first.
    #[must_use]
    pub fn sound_parts(&self, range: &RangeInclusive<i64>) -> Vec<Arc<Part>> {
        let mut parts = self.parts();
        parts.retain(|part| part.meets(range) && part.condition() <= Condition::Sound);
        parts
    }

    /// Where a copy may be written. What lies there is deleted at the next start.
    #[must_use]
    pub fn draft(&self) -> PathBuf {
        self.fresh_path(0).with_extension("new")
    }

    /// Makes a copy one of its own parts.
    ///
    /// # Errors
    /// The copy is damaged, or what the device says.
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

    /// Notes that copies of a day were adopted. The next merge keeps what is sound of its damaged parts.
    ///
    /// # Errors
    /// What the device says.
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
