//! Builds a node's data directory from a backup. The node starts a new cluster incarnation as its sole voter (SEMANTICS
//! 12).
//!
//! Invariant: the file `CLUSTER` is written last, and no node starts on a store without it. A failed restore is cleaned
//! up.

mod nodes;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
};

use model::{NodeId, WallTime, event::ClusterIdentity};

use super::query::Packed;
use crate::{
    base::{error::OpenError, name::GroupName},
    command::FOUNDER,
    state::{self, Head, NodeRecord},
    store::{
        disk::{Batch, Disk, RocksDisk, Space},
        identity::{DirectoryLock, Identity, LOCK},
        keys::{Keys, Kind},
        privacy::{STORE, make_private},
        record::{Record, decode, encode},
        room::{Room, gauge_of},
        snapshot,
        types::{Applied, Members, StoredLogId, StoredVote},
    },
};

/// Log indexes skipped after a restore, so that those written after the backup are never reused. Generations, source
/// epochs and parent revisions refer to indexes, and the shards were exported at different times.
const LOST: u64 = 1 << 32;
/// Number of rows per write batch.
const ROWS: usize = 4_096;
/// Entries that may exist in an empty data directory: a stale lock, the leftovers of a node that waited to join, and
/// `lost+found`.
const NOTHING: [&str; 4] = [LOCK, "JOIN", "api.sock", "lost+found"];

/// Failure of a restore. Each message names the remedy.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The directory already contains data.
    #[error(
        "{} is not empty, it contains {found}; a backup must be restored into an empty data_dir: move its \
         contents away, or choose another directory", .path.display()
    )]
    NotEmpty {
        /// The data directory.
        path: PathBuf,
        /// The name of one entry in it.
        found: String,
    },
    /// The directory cannot be used.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// A group's backup is damaged or cannot be written.
    #[error("{} cannot be restored: {source}", GroupName(*.group))]
    Group {
        /// The group.
        group: u64,
        /// The underlying error.
        source: io::Error,
    },
    /// A group is missing from the backup.
    #[error("{} is missing from the backup", GroupName(*.0))]
    Lacks(u64),
}

/// A restore in progress. Dropping it before it is finished empties the directory again.
pub struct Restoring {
    identity: Identity,
    /// This node's name.
    name: String,
    taken: BTreeSet<u64>,
    // In drop order.
    store: Option<RocksDisk>,
    place: Place,
}

/// Cleans up the directory on drop, unless the restore has finished.
struct Place {
    directory: PathBuf,
    was_there: bool,
    finished: bool,
    _lock: DirectoryLock,
}

impl Restoring {
    /// Starts a restore into an empty directory, creating it if necessary. `name` is the node's name, and `now`
    /// determines the new cluster incarnation.
    ///
    /// # Errors
    /// The directory is not empty, is in use, or cannot be used.
    pub fn begin(
        directory: &Path,
        (cluster, shards): (&ClusterIdentity, u32),
        name: &str,
        now: WallTime,
    ) -> Result<Self, RestoreError> {
        let occupied = found_in(directory)?.map(|found| {
            let path = directory.to_owned();
            RestoreError::NotEmpty { path, found }
        });
        // Prefer the error that a node is running there. Without a lock file none is, and no file may be created.
        if let Some(occupied) = occupied {
            if directory.join(LOCK).exists() {
                DirectoryLock::take(directory)?;
            }
            return Err(occupied);
        }
        let was_there = directory.exists();
        let lock = DirectoryLock::take(directory)?;
        let place =
            Place { directory: directory.to_owned(), was_there, finished: false, _lock: lock };
        Room::find(directory, None, &gauge_of(directory))?;
        let path = directory.join(STORE);
        let opened = make_private(&path).and_then(|()| RocksDisk::open(&path));
        let store = opened.map_err(|source| OpenError::Io { path, source })?;
        let identity = Identity::joined(cluster, shards, FOUNDER).anew(now).once_founded();
        let (name, taken) = (name.to_owned(), BTreeSet::new());
        Ok(Self { identity, name, taken, store: Some(store), place })
    }

    /// Restores one group.
    ///
    /// # Errors
    /// A record is damaged or unknown to this version, or cannot be written.
    pub fn take(&mut self, packed: &Packed) -> Result<(), RestoreError> {
        let group = packed.contents.group;
        self.put(packed).map_err(|source| RestoreError::Group { group, source })?;
        self.taken.insert(group);
        Ok(())
    }

    fn put(&self, packed: &Packed) -> io::Result<()> {
        let store = self.store.as_ref().expect("the store is open until the restore finishes");
        let keys = Keys::new(packed.contents.group);
        let (mut batch, mut nodes) = (Batch::default(), BTreeMap::new());
        for (key, value) in snapshot::unpacked(keys, &packed.bytes)? {
            if key == keys.single(Kind::Head) {
                let head = self.begun_anew(&decode(&key, &value)?);
                put(&mut batch, key, &head);
            } else if let Some(id) = node_of(keys, &key) {
                nodes.insert(id, decode::<NodeRecord>(&key, &value)?);
            } else if key != keys.single(Kind::Turns) {
                // The restart lock is dropped: its holder is no longer a member and would never release it.
                batch.put(Space::State, key, value);
            }
            if batch.0.len() >= ROWS {
                store.write_applied(&std::mem::take(&mut batch))?;
            }
        }
        for (id, node) in nodes::begun_anew(nodes, &self.name) {
            put(&mut batch, keys.number(Kind::Node, id.0), &node);
        }
        let last = StoredLogId { term: packed.contents.term, index: packed.contents.index + LOST };
        let members = Members::alone(FOUNDER.0);
        put(
            &mut batch,
            keys.single(Kind::Applied),
            &Applied { last: Some(last), members_at: Some(last), members },
        );
        store.write_applied(&batch)?;
        store.write(&log_that_ends_at(keys, last))?;
        // Detect now what would prevent the node from starting.
        let loaded = state::load(store.view().as_ref(), keys)?;
        known_rules(loaded.head.rules_version)
    }

    /// Attributes the last entry to this node, so that the slots since then count as missed due to a restart.
    fn begun_anew(&self, head: &Head) -> Head {
        let stamp = head.stamp.map(|stamp| crate::command::Stamp { node: FOUNDER, ..stamp });
        Head { cluster: Some(self.identity.cluster()), stamp, ..*head }
    }

    /// Makes the store durable and writes the identity file, after which a node can start.
    ///
    /// # Errors
    /// A group is missing, or a write fails.
    pub fn finish(mut self) -> Result<ClusterIdentity, RestoreError> {
        let all = 0..=u64::from(self.identity.shards);
        if let Some(missing) = all.into_iter().find(|group| !self.taken.contains(group)) {
            return Err(RestoreError::Lacks(missing));
        }
        if let Some(store) = self.store.take() {
            let path = self.place.directory.join(STORE);
            let written = store.flush().and_then(|()| store.sync());
            written.map_err(|source| OpenError::Io { path, source })?;
        }
        self.identity.write(&self.place.directory)?;
        self.place.finished = true;
        Ok(self.identity.cluster())
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        // If the cleanup fails, a later start reports the leftovers.
        let _ = fs::remove_dir_all(self.directory.join(STORE));
        let _ = fs::remove_file(self.directory.join(LOCK));
        if !self.was_there {
            let _ = fs::remove_dir(&self.directory);
        }
    }
}

/// Checks that this version supports the backup's rules version.
fn known_rules(rules: u32) -> io::Result<()> {
    let known = model::health::RULES;
    if rules <= known {
        return Ok(());
    }
    let detail = format!(
        "it uses rules version {rules}, but this version supports only up to {known}; restore it with a later \
         version"
    );
    Err(io::Error::new(io::ErrorKind::Unsupported, detail))
}

/// Returns an entry that makes the directory non-empty.
fn found_in(directory: &Path) -> Result<Option<String>, OpenError> {
    let failed = |source| OpenError::Io { path: directory.to_owned(), source };
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        entries => entries.map_err(failed)?,
    };
    for entry in entries {
        let name = entry.map_err(failed)?.file_name().to_string_lossy().into_owned();
        if !NOTHING.contains(&name.as_str()) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

fn put<R: Record>(batch: &mut Batch, key: Vec<u8>, record: &R) {
    let value = encode(&key, record);
    batch.put(Space::State, key, value);
}

/// Returns the node id if the key is that of a node record.
fn node_of(keys: Keys, key: &[u8]) -> Option<NodeId> {
    let id = key.strip_prefix(keys.single(Kind::Node).as_slice())?;
    Some(NodeId(u64::from_be_bytes(id.try_into().ok()?)))
}

/// Builds an empty log that is purged up to `last`.
fn log_that_ends_at(keys: Keys, last: StoredLogId) -> Batch {
    let mut batch = Batch::default();
    for kind in [Kind::Purged, Kind::Committed] {
        let key = keys.single(kind);
        let value = encode(&key, &last);
        batch.put(Space::Log, key, value);
    }
    let key = keys.single(Kind::Vote);
    let vote = StoredVote { term: last.term, node: FOUNDER.0, committed: false };
    let value = encode(&key, &vote);
    batch.put(Space::Log, key, value);
    batch
}
