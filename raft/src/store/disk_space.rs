//! Monitors the free space on the data directory's file system.
//!
//! Invariant: below the reserve, only the entries needed to stay leader are proposed, so that flushes and compactions
//! never run out of space. Writes resume automatically.

mod monitor;

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
};

use crate::base::error::{OpenError, ProposeError};
pub(crate) use monitor::DiskMonitor;

/// The default reserve is this or 5% of the file system, whichever is less.
const MAX_DEFAULT_RESERVE: u64 = 256 << 20;
/// Space needed to open a database, in addition to the size of its write-ahead log.
const OPEN_HEADROOM: u64 = 8 << 20;

/// Consecutive measurements with enough space before writes resume. A new write-ahead log releases the old one's
/// preallocated space and claims it again on its first write.
const RECOVERY_MEASUREMENTS: u32 = 10;

/// A file system's size and the space available to unprivileged users, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FsSpace {
    /// The available space.
    pub free: u64,
    /// The total size.
    pub total: u64,
}

/// Measures a file system.
pub type DiskGauge = Arc<dyn Fn() -> io::Result<FsSpace> + Send + Sync>;

/// The disk space of a data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataDirSpace {
    /// The data directory.
    pub path: PathBuf,
    /// Free space in bytes.
    pub free: u64,
    /// Reserved space in bytes.
    pub reserve: u64,
    /// True if writes are rejected.
    pub full: bool,
}

/// The result of the latest measurements. An in-memory node has none.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    path: PathBuf,
    reserve: u64,
    free: AtomicU64,
    full: AtomicBool,
    /// Consecutive measurements with enough space while writes are rejected.
    good_measurements: AtomicU32,
    /// Less than half of the reserve is left.
    critical: AtomicBool,
    /// Less than a quarter of the reserve would be left after a flush.
    exhausted: AtomicBool,
}

/// The action to take after a measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// There is enough space.
    Ample,
    /// Flush the memtables while there is still space for them.
    Flush,
    /// Reject writes.
    Full,
}

/// Classifies a measurement. If writes are already rejected, they resume only at 125% of the reserve.
fn classify(free: u64, unflushed: u64, reserve: u64, full: bool) -> Verdict {
    let after_flush = free.saturating_sub(unflushed);
    let wanted = if full { reserve.saturating_add(reserve / 4) } else { reserve };
    if after_flush < wanted {
        Verdict::Full
    } else if after_flush.saturating_sub(unflushed) < wanted {
        Verdict::Flush
    } else {
        Verdict::Ample
    }
}

/// Returns the default reserve.
fn default_reserve(total: u64) -> u64 {
    MAX_DEFAULT_RESERVE.min(total / 20)
}

impl DiskSpace {
    /// Measures a file system before the store is opened.
    ///
    /// # Errors
    /// There is not enough space to open the store.
    pub(crate) fn measure(
        directory: &Path,
        reserve: Option<u64>,
        gauge: &DiskGauge,
    ) -> Result<Self, OpenError> {
        let path = directory.to_owned();
        let measured = gauge();
        let FsSpace { free, total } =
            measured.map_err(|source| OpenError::Io { path: path.clone(), source })?;
        let needed = OPEN_HEADROOM.saturating_add(wal_bytes(directory));
        if free < needed {
            return Err(OpenError::DiskFull { path, free, needed });
        }
        let reserve = reserve.unwrap_or_else(|| default_reserve(total));
        let [full, critical, exhausted] = [false; 3].map(AtomicBool::new);
        let (free_now, good_measurements) = (AtomicU64::new(free), AtomicU32::new(0));
        let space =
            Self { path, reserve, free: free_now, full, good_measurements, critical, exhausted };
        space.record(free, 0);
        Ok(space)
    }

    /// Records a measurement.
    pub(crate) fn record(&self, free: u64, unflushed: u64) -> Verdict {
        let was_full = self.full.load(Relaxed);
        let mut verdict = classify(free, unflushed, self.reserve, was_full);
        if verdict == Verdict::Full || !was_full {
            self.good_measurements.store(0, Relaxed);
        } else if self.good_measurements.fetch_add(1, Relaxed) + 1 < RECOVERY_MEASUREMENTS {
            verdict = Verdict::Full;
        }
        self.free.store(free, Relaxed);
        self.full.store(verdict == Verdict::Full, Relaxed);
        self.critical.store(free < self.reserve / 2, Relaxed);
        self.exhausted.store(free.saturating_sub(unflushed) < self.reserve / 4, Relaxed);
        verdict
    }

    /// Returns the error for proposals if the disk is full.
    pub(crate) fn rejection(&self) -> Option<ProposeError> {
        self.is_full().then(|| {
            let DataDirSpace { path, free, reserve, .. } = self.now();
            ProposeError::DiskFull { path, free, reserve }
        })
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Relaxed)
    }

    /// Returns true if even the group's own small entries must wait.
    pub(crate) fn is_critical(&self) -> bool {
        self.critical.load(Relaxed)
    }

    /// Returns true if replicated entries must be rejected too, because this node would otherwise run out of space and
    /// exit.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.exhausted.load(Relaxed)
    }

    pub(crate) fn now(&self) -> DataDirSpace {
        let (free, full) = (self.free.load(Relaxed), self.is_full());
        DataDirSpace { path: self.path.clone(), free, reserve: self.reserve, full }
    }
}

/// Returns a gauge for the file system that holds a directory.
pub(crate) fn gauge_of(directory: &Path) -> DiskGauge {
    let directory = directory.to_owned();
    Arc::new(move || {
        let found = rustix::fs::statvfs(&directory)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Ok(FsSpace { free: bytes(found.f_bavail), total: bytes(found.f_blocks) })
    })
}

/// Returns the size of the write-ahead log, which the database rewrites as tables when it is opened.
fn wal_bytes(directory: &Path) -> u64 {
    let Ok(files) = std::fs::read_dir(directory.join("raft")) else { return 0 };
    let logs = files.flatten().filter(|file| file.path().extension().is_some_and(|e| e == "log"));
    logs.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn disk_space(free: u64, total: u64, reserve: Option<u64>) -> Result<DiskSpace, OpenError> {
        let gauge: DiskGauge = Arc::new(move || Ok(FsSpace { free, total }));
        DiskSpace::measure(Path::new("/nowhere"), reserve, &gauge)
    }

    #[test]
    fn the_reserve_is_a_twentieth_and_at_most_256_mib() {
        assert_eq!(default_reserve(100 * MIB), 5 * MIB);
        assert_eq!(default_reserve(1 << 40), 256 * MIB);
        assert_eq!(disk_space(1 << 39, 1 << 40, None).unwrap().now().reserve, 256 * MIB);
        assert_eq!(disk_space(1 << 39, 1 << 40, Some(MIB)).unwrap().now().reserve, MIB);
    }

    #[test]
    fn writes_are_rejected_below_the_reserve_and_resume_with_a_margin() {
        let space = disk_space(1_000 * MIB, 2_000 * MIB, Some(100 * MIB)).unwrap();
        assert!(space.rejection().is_none());
        assert_eq!(space.record(99 * MIB, 0), Verdict::Full);
        let rejection = space.rejection().unwrap().to_string();
        assert!(rejection.contains("/nowhere") && rejection.contains("99 MiB"), "{rejection}");
        assert_eq!(space.record(124 * MIB, 0), Verdict::Full, "the margin is not reached");
        for _ in 1..RECOVERY_MEASUREMENTS {
            assert_eq!(space.record(125 * MIB, 0), Verdict::Full, "too few good measurements");
        }
        assert_eq!(space.record(125 * MIB, 0), Verdict::Ample);
        assert!(space.rejection().is_none() && !space.is_critical());
        space.record(49 * MIB, 0);
        assert!(space.is_critical() && !space.is_exhausted());
        space.record(49 * MIB, 25 * MIB);
        assert!(space.is_exhausted());
    }

    #[test]
    fn memtables_are_flushed_while_there_is_space_for_them() {
        assert_eq!(classify(200, 20, 100, false), Verdict::Ample);
        assert_eq!(classify(139, 20, 100, false), Verdict::Flush);
        assert_eq!(classify(119, 20, 100, false), Verdict::Full);
    }

    #[test]
    fn a_full_disk_is_not_opened_and_the_remedy_is_named() {
        let rejected = disk_space(MIB, 1_000 * MIB, None).unwrap_err().to_string();
        assert!(rejected.contains("1 MiB") && rejected.contains("free space"), "{rejected}");
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("raft")).unwrap();
        std::fs::write(directory.path().join("raft/000004.log"), vec![0; 4096]).unwrap();
        std::fs::write(directory.path().join("raft/000005.sst"), vec![0; 4096]).unwrap();
        assert_eq!(wal_bytes(directory.path()), 4096);
        assert!(gauge_of(directory.path())().unwrap().total > 0);
    }
}
