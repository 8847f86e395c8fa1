//! Builds the data directory of a node from a backup. The node founds its cluster anew, as its only voter (SEMANTICS 12).
//!
//! Invariant: the file CLUSTER is written last, and no node starts on a store without it. What fails is taken away.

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

/// Log entries that the cluster may have written after the backup: their positions are not given again. Others know
/// declarations, sources and parents by them, and a shard may have been packed later than the next.
const LOST: u64 = 1 << 32;
/// Rows of a batch.
const ROWS: usize = 4_096;
/// What may be in an empty directory: a lock that nobody holds, what a node leaves that has waited to join, and what a
/// file system has of its own.
const NOTHING: [&str; 4] = [LOCK, "JOIN", "api.sock", "lost+found"];

/// Why a backup is not restored. Each message names the remedy.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// Somebody's data is there.
    #[error(
        "{} is not empty, it holds {found}; a backup is restored into an empty data_dir: move away what is there, or \
         choose another", .path.display()
    )]
    NotEmpty {
        /// The data directory.
        path: PathBuf,
        /// Something in it.
        found: String,
    },
    /// It cannot be used.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// A part is damaged, or cannot be written.
    #[error("{} cannot be restored: {source}", GroupName(*.group))]
    Group {
        /// Which group.
        group: u64,
        /// What is wrong.
        source: io::Error,
    },
    /// Not all groups were given.
    #[error("the backup lacks {}", GroupName(*.0))]
    Lacks(u64),
}

/// A data directory that is being built. Unless it is finished, it is emptied again.
pub struct Restoring {
    identity: Identity,
    /// What this node is called.
    name: String,
    taken: BTreeSet<u64>,
    // In the order in which they are let go of.
    store: Option<RocksDisk>,
    place: Place,
}

/// What is to go unless the restore is finished.
struct Place {
    directory: PathBuf,
    was_there: bool,
    finished: bool,
    _lock: DirectoryLock,
}

impl Restoring {
    /// Begins in an empty directory, which is made if it is missing. `name` is what the node is called, `now` numbers
    /// the cluster's next life.
    ///
    /// # Errors
    /// The directory is not empty, a node runs there, or it cannot be used.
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
        // A node that runs there is the better reason. Without its lock there is none, and nothing is to be made.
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

    /// Takes a group in. A record that this version does not understand is an error.
    ///
    /// # Errors
    /// Says which group, and what is wrong.
    pub fn take(&mut self, packed: &Packed) -> Result<(), RestoreError> {
        let group = packed.contents.group;
        self.put(packed).map_err(|source| RestoreError::Group { group, source })?;
        self.taken.insert(group);
        Ok(())
    }

    fn put(&self, packed: &Packed) -> io::Result<()> {
        let store = self.store.as_ref().expect("it is let go of with the value itself");
        let keys = Keys::new(packed.contents.group);
        let (mut batch, mut nodes) = (Batch::default(), BTreeMap::new());
        for (key, value) in snapshot::unpacked(keys, &packed.bytes)? {
            if key == keys.single(Kind::Head) {
                let head = self.begun_anew(&decode(&key, &value)?);
                put(&mut batch, key, &head);
            } else if let Some(id) = node_of(keys, &key) {
                nodes.insert(id, decode::<NodeRecord>(&key, &value)?);
            } else if key != keys.single(Kind::Turns) {
                // Whoever had a turn is no member now, and would never give it back.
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
        // What would keep a node from starting is found now.
        let loaded = state::load(store.view().as_ref(), keys)?;
        known_rules(loaded.head.rules_version)
    }

    /// What ran before was this node, so that slots of the time since then were missed for its restart.
    fn begun_anew(&self, head: &Head) -> Head {
        let stamp = head.stamp.map(|stamp| crate::command::Stamp { node: FOUNDER, ..stamp });
        Head { cluster: Some(self.identity.cluster()), stamp, ..*head }
    }

    /// Makes everything durable and says whose it is: from now on a node can start there.
    ///
    /// # Errors
    /// A group is missing, or something cannot be written.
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
        // What cannot be taken away keeps a node from starting there, which says why.
        let _ = fs::remove_dir_all(self.directory.join(STORE));
        let _ = fs::remove_file(self.directory.join(LOCK));
        if !self.was_there {
            let _ = fs::remove_dir(&self.directory);
        }
    }
}

/// Whether this version knows by which rules health is to be decided.
fn known_rules(rules: u32) -> io::Result<()> {
    let known = model::health::RULES;
    if rules <= known {
        return Ok(());
    }
    let detail = format!(
        "its health is decided by rules {rules}, this version knows them up to {known}; restore it with a later version"
    );
    Err(io::Error::new(io::ErrorKind::Unsupported, detail))
}

/// Something in a directory that would be in the way.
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

/// Whose record this is, if it is that of a node.
fn node_of(keys: Keys, key: &[u8]) -> Option<NodeId> {
    let id = key.strip_prefix(keys.single(Kind::Node).as_slice())?;
    Some(NodeId(u64::from_be_bytes(id.try_into().ok()?)))
}

/// A log without entries, all of which a snapshot stands for.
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
