//! Manages the event file, its rotated files and its lock.
//!
//! Invariant: a failure closes the file. Before the next append it is reopened and rescanned, and any remains of the
//! failed write are truncated.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use kit::{
    failpoint,
    sink::{SinkError, Tail},
};
use model::{Offset, ShardId, event::ClusterIdentity};
use tracing::info;

use super::{
    FileSettings,
    archive::Archive,
    boot,
    journal::{Journal, Trusted, directory},
    line::Line,
    lock::PathLock,
    medium::Medium,
    neighbours::open_flags,
    scan::{Tails, raise},
};

/// The storage of a file sink, owned by the writer thread.
pub(super) struct Store {
    settings: FileSettings,
    cluster: ClusterIdentity,
    medium: Arc<dyn Medium>,
    journal: Option<Journal>,
    /// The durable extent when a failure last closed the file.
    trusted: Option<Trusted>,
    archive: Archive,
    lock: PathLock,
}

impl Store {
    pub(super) fn open(
        mut settings: FileSettings,
        cluster: ClusterIdentity,
        medium: Arc<dyn Medium>,
    ) -> Result<Self, SinkError> {
        let folder = fs::create_dir_all(directory(&settings.path));
        folder.map_err(|error| SinkError::io(&settings.path, &error))?;
        // Resolve a symlink, so that two names of one file share a lock and rotation moves the file, not the link.
        if settings.path.is_symlink() {
            open_flags(&settings.path)?;
            let file = File::options().create(true).append(true).open(&settings.path);
            let file = file.and_then(|_| fs::canonicalize(&settings.path));
            settings.path = file.map_err(|error| SinkError::io(&settings.path, &error))?;
        }
        let failed = |error: io::Error| SinkError::io(&settings.path, &error);
        let lock = PathLock::take(&settings.path)?;
        let archive = Archive::open(&settings.path).map_err(failed)?;
        let (journal, trusted) = (None, None);
        let boot = boot::current();
        let may_have_hole = lock.is_of_another_boot(boot);
        let mut store = Self { settings, cluster, medium, journal, trusted, archive, lock };
        store.journal = Some(store.reopen(may_have_hole)?);
        store.lock.note(boot);
        Ok(store)
    }

    /// Looks up a shard's last event in the active file and the rotated files scanned so far.
    pub(super) fn tail(&mut self, shard: ShardId) -> Result<Found, SinkError> {
        let current = self.journal()?.tails.get(&shard).copied();
        Ok(match (current.or(self.archive.known(shard)), self.archive.unread()) {
            (None, Some(path)) => Found::PerhapsIn(path.clone()),
            (tail, _) => Found::Tail(tail),
        })
    }

    /// Records the tails found in a rotated file.
    pub(super) fn learn(&mut self, path: &Path, tails: Tails) {
        self.archive.learn(path, tails);
    }

    /// Appends the lines that are not stored yet: all of them or, on failure, none.
    pub(super) fn commit<'a>(
        &mut self,
        batches: impl Iterator<Item = (ShardId, &'a [Line])>,
    ) -> Result<(), SinkError> {
        self.journal()?;
        let mut addition = Addition::default();
        for (shard, lines) in batches {
            addition.add(shard, self.known(shard), lines);
        }
        if addition.bytes.is_empty() {
            return Ok(());
        }
        self.make_room(addition.bytes.len() as u64)?;
        let journal = self.journal()?;
        failpoint!("sink-before-write");
        if let Err(error) = journal.append(&addition.bytes) {
            return Err(self.abandon(&error));
        }
        journal.tails.extend(addition.tails);
        failpoint!("sink-after-write-before-ack");
        Ok(())
    }

    /// Returns a shard's last offset as known without scanning. It is exact once the shard's tail has been looked up.
    pub(super) fn known(&self, shard: ShardId) -> Offset {
        let current = self.journal.as_ref().and_then(|journal| journal.tails.get(&shard).copied());
        current.or(self.archive.known(shard)).unwrap_or_default().offset
    }

    /// Returns the active file, reopening it after a failure or an external change.
    fn journal(&mut self) -> Result<&mut Journal, SinkError> {
        let journal = match self.journal.take() {
            Some(journal) if journal.is_intact() => journal,
            _ => self.reopen(false)?,
        };
        Ok(self.journal.insert(journal))
    }

    fn reopen(&mut self, may_have_hole: bool) -> Result<Journal, SinkError> {
        let medium = Arc::clone(&self.medium);
        let journal =
            Journal::open(&self.settings.path, &self.cluster, self.trusted, may_have_hole, medium)?;
        self.trusted = None;
        let path = self.settings.path.display();
        info!(%path, bytes = journal.len(), shards = journal.tails.len(), "opened the event file");
        Ok(journal)
    }

    fn make_room(&mut self, bytes: u64) -> Result<(), SinkError> {
        let Some(journal) = &self.journal else { return Ok(()) };
        let len = journal.len();
        if len == 0 || len.saturating_add(bytes) <= self.settings.rotate_bytes {
            return Ok(());
        }
        let taken = self.archive.take(&journal.tails, self.settings.keep);
        taken.map_err(|error| self.abandon(&error))
    }

    fn abandon(&mut self, error: &io::Error) -> SinkError {
        if let Some(journal) = self.journal.take() {
            journal.take_back();
            self.trusted = Some(journal.trusted());
        }
        SinkError::io(&self.settings.path, error)
    }
}

/// The result of looking up a shard's tail.
#[derive(Debug)]
pub(super) enum Found {
    /// The tail, or `None` if the shard has no events.
    Tail(Option<Tail>),
    /// This rotated file must be scanned first.
    PerhapsIn(PathBuf),
}

/// The data and new tails of one write.
#[derive(Default)]
struct Addition {
    bytes: Vec<u8>,
    tails: Tails,
}

impl Addition {
    fn add(&mut self, shard: ShardId, known: Offset, lines: &[Line]) {
        for line in lines {
            let last = self.tails.get(&shard).map_or(known, |tail| tail.offset);
            if line.tail.offset > last {
                self.bytes.extend_from_slice(&line.bytes);
                raise(&mut self.tails, shard, line.tail);
            }
        }
    }
}
