//! A group's openraft state machine: applies entries, and builds and installs snapshots.
//!
//! Invariants:
//! - The disk has the exact state of one entry: rows, events, indexes and applied id are written back in one batch.
//! - The log is purged only up to that entry, so it can always recreate the later ones.
//! - Memory and write buffer change under one lock, so readers never see a row without its records.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use futures_util::{Stream, StreamExt};
use model::{Revision, Term, WallTime};
use openraft::{
    EntryPayload, RaftSnapshotBuilder,
    storage::{ApplyResponder, EntryResponder, RaftStateMachine},
};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use tokio::sync::watch;

use super::{applier::Applier, peer::OutgoingSnapshots};
use crate::{
    apply,
    base::{name::GroupName, opaque::Opaque},
    failpoint,
    state::{self, Gap, State},
    store::{
        disk::{Batch, Disk, Fatal, Space, View},
        keys::{Keys, Kind},
        record::{decode, encode},
        snapshot::{self, SnapshotBytes},
        types::{
            AppliedState, Entry, LogId, Members, Replies, SnapshotMeta, StoredLogId,
            StoredMembershipOf, TypeConfig, read_applied,
        },
        write_buffer::WriteBuffer,
    },
};

/// Maximum number of entries applied under one lock.
const CHUNK: usize = 64;

/// A group's state, shared between readers and the state machine.
pub(crate) struct Replica {
    pub(crate) keys: Keys,
    pub(crate) store: WriteBuffer,
    pub(crate) state: RwLock<State>,
    /// Lock it after `state`.
    progress: Mutex<Progress>,
    applied: watch::Sender<Revision>,
    pub(crate) outgoing_snapshots: OutgoingSnapshots,
    fatal: Fatal,
}

struct Progress {
    /// The applied id and membership of the state in memory.
    applied: AppliedState,
    memory: Memory,
}

/// The state in memory, compared with that on disk.
#[derive(Clone, Copy)]
enum Memory {
    Written,
    Ahead,
    /// A change has begun. If an error or a panic interrupts it, the state must never reach the disk.
    Incomplete,
}

impl Replica {
    /// Loads a group, verifying every record.
    pub(crate) fn load(group: u64, disk: Arc<dyn Disk>, fatal: Fatal) -> io::Result<Arc<Self>> {
        let keys = Keys::new(group);
        let (state, applied) = {
            let view = disk.view();
            state::verify(view.as_ref(), keys)?;
            (load(view.as_ref(), keys)?, read_applied(view.as_ref(), keys)?)
        };
        let (applied_state, _) = watch::channel(Revision(state.applied));
        let (state, outgoing_snapshots) = (RwLock::new(state), OutgoingSnapshots::default());
        Ok(Arc::new(Self {
            keys,
            store: WriteBuffer::new(keys, disk),
            state,
            progress: Mutex::new(Progress { applied, memory: Memory::Written }),
            applied: applied_state,
            outgoing_snapshots,
            fatal,
        }))
    }

    /// Subscribes to the last applied log index.
    pub(crate) fn applied(&self) -> watch::Receiver<Revision> {
        self.applied.subscribe()
    }

    pub(crate) fn revision(&self) -> Revision {
        *self.applied.borrow()
    }

    /// Returns the id of the last applied entry.
    pub(crate) fn last(&self) -> Option<StoredLogId> {
        self.progress.lock().applied.last
    }

    /// Returns the membership as of the last applied entry.
    pub(crate) fn members(&self) -> Members {
        self.progress.lock().applied.members.clone()
    }

    /// Runs work that must not fail. After an error the replica cannot be trusted, so the process exits.
    fn or_fatal<T>(&self, work: impl FnOnce(&Self) -> io::Result<T>) -> io::Result<T> {
        work(self).inspect_err(|error| {
            let group = GroupName(self.keys.group());
            (self.fatal)(&format!("cannot apply the log of {group}: {error}"));
        })
    }

    pub(crate) fn apply_chunk(&self, entries: Vec<Entry>) -> io::Result<Vec<Replies>> {
        let mut state = self.state.write();
        let mut progress = self.progress.lock();
        let mut replies = Vec::with_capacity(entries.len());
        for entry in entries {
            progress.memory = Memory::Incomplete;
            progress.applied.last = Some(entry.log_id.into());
            let mut batch = Batch::default();
            replies.push(self.apply_one(&mut state, &mut batch, &mut progress.applied, &entry)?);
            self.store.write(batch)?;
            progress.memory = Memory::Ahead;
            if self.store.is_full() || state.is_write_back_due() {
                self.write_back_locked(&mut state, &mut progress)?;
            }
        }
        // `meta` has no rows to save writes of, and the TSDB reads and deletes its keyframes on disk.
        if self.keys.group() == 0 {
            self.write_back_locked(&mut state, &mut progress)?;
        }
        state.applied = progress.applied.last.map_or(0, |id| id.index);
        self.applied.send_replace(Revision(state.applied));
        Ok(replies)
    }

    /// Brings the disk up to date. It equals the returned state until the guard is dropped.
    pub(crate) fn write_back(&self) -> io::Result<RwLockReadGuard<'_, State>> {
        let mut state = self.state.write();
        self.write_back_locked(&mut state, &mut self.progress.lock())?;
        Ok(RwLockWriteGuard::downgrade(state))
    }

    fn write_back_locked(&self, state: &mut State, progress: &mut Progress) -> io::Result<()> {
        match progress.memory {
            Memory::Written => return Ok(()),
            Memory::Incomplete => return Err(io::Error::other("an entry was only partly applied")),
            Memory::Ahead => {}
        }
        let key = self.keys.single(Kind::Applied);
        let value = encode(&key, &progress.applied);
        let mut batch = Batch::default();
        batch.put(Space::State, key, value);
        state.encode_dirty(self.keys, &mut batch);
        // No sync is needed: the entries stay in the log until this write is durable.
        self.store.write_back(batch)?;
        state.dirty.clear();
        progress.memory = Memory::Written;
        Ok(())
    }

    fn apply_one(
        &self,
        state: &mut State,
        batch: &mut Batch,
        applied_state: &mut AppliedState,
        entry: &Entry,
    ) -> io::Result<Replies> {
        let StoredLogId { term, index } = entry.log_id.into();
        match &entry.payload {
            EntryPayload::Blank => Ok(Replies::default()),
            EntryPayload::Membership(membership) => {
                applied_state.members = membership.into();
                applied_state.members_at = Some(StoredLogId { term, index });
                Ok(Replies::default())
            }
            EntryPayload::Normal(proposal) => {
                let at = (Term(term), Revision(index));
                apply::apply(state, &self.store, self.keys, batch, at, proposal).map(Replies)
            }
        }
    }

    /// Replaces the group's entire state with a snapshot.
    fn install(&self, meta: &SnapshotMeta, bytes: &SnapshotBytes) -> io::Result<()> {
        let mut batch = snapshot::install_batch(self.keys, bytes)?;
        let applied_state = AppliedState::of(meta);
        let key = self.keys.single(Kind::Applied);
        let value = encode(&key, &applied_state);
        batch.put(Space::State, key, value);
        let mut state = self.state.write();
        // Nothing of the old state may remain in the buffer.
        self.write_back_locked(&mut state, &mut self.progress.lock())?;
        let journal_enabled = state.journal_enabled;
        if journal_enabled {
            // Flush the journal first, because log replay could not recreate it after a crash.
            self.store.disk().flush_applied()?;
            self.note_gap(
                &mut batch,
                state.head.wall,
                (state.applied, applied_state.last.map_or(0, |id| id.index)),
            )?;
        }
        self.store.disk().write(&batch)?;
        // A snapshot replaces purged entries, so it must be as durable as they were.
        self.store.disk().sync()?;
        *state = load(self.store.disk().view().as_ref(), self.keys)?;
        state.journal_enabled = journal_enabled;
        self.progress.lock().applied = applied_state;
        self.applied.send_replace(Revision(state.applied));
        Ok(())
    }

    /// Records a gap in the journal. A snapshot contains no samples, so the TSDB must fetch them from a peer.
    fn note_gap(&self, batch: &mut Batch, wall: WallTime, hole: (u64, u64)) -> io::Result<()> {
        let key = Keys::gap(self.keys.group());
        let previous: Option<Gap> = self
            .store
            .disk()
            .get(Space::State, &key)?
            .map(|bytes| decode(&key, &bytes))
            .transpose()?;
        let mut gap = previous.unwrap_or_default();
        gap.widen(hole, wall);
        let value = encode(&key, &gap);
        batch.put(Space::State, key, value);
        Ok(())
    }
}

fn load(view: &dyn View, keys: Keys) -> io::Result<State> {
    let mut state = state::load(view, keys)?;
    state.applied = read_applied(view, keys)?.last.map_or(0, |id| id.index);
    state.kv.loaded = Revision(state.applied);
    state.views_changed = Revision(state.applied);
    Ok(state)
}

/// openraft's handle on a group.
pub(crate) type Raft = Opaque<openraft::Raft<TypeConfig, Machine>>;

/// openraft's handle on a replica.
#[derive(Clone)]
pub(crate) struct Machine {
    replica: Arc<Replica>,
    applier: Applier,
    starting: Starting,
}

/// True while a group is starting. openraft then requests the current snapshot only to read its metadata (0.10.2:
/// twice, in `StorageHelper::get_initial_state`). Serialising every group for that would dominate the restart time.
#[derive(Clone, Default)]
pub(crate) struct Starting(Arc<AtomicBool>);

impl Starting {
    /// Ends the startup phase. Later snapshots include their data.
    pub(crate) fn finish(&self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

impl Machine {
    /// Creates a state machine that returns complete snapshots.
    #[cfg(test)]
    pub(crate) fn new(replica: Arc<Replica>) -> Self {
        let applier = Applier::start().expect("the apply thread can be spawned");
        Self { replica, applier, starting: Starting::default() }
    }

    /// Creates a state machine that returns only snapshot metadata until its startup phase ends.
    pub(crate) fn starting(replica: Arc<Replica>, applier: Applier) -> (Self, Starting) {
        let starting = Starting(Arc::new(AtomicBool::new(true)));
        (Self { replica, applier, starting: starting.clone() }, starting)
    }

    /// Runs slow work on the blocking thread pool.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Replica) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let replica = Arc::clone(&self.replica);
        self.applier.run_blocking(move || replica.or_fatal(work)).await?
    }

    /// Applies entries on the apply thread.
    async fn applied(&self, entries: Vec<Entry>) -> io::Result<Vec<Replies>> {
        let replica = Arc::clone(&self.replica);
        self.applier.run(move || replica.or_fatal(|replica| replica.apply_chunk(entries))).await?
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotBytes;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembershipOf)> {
        let applied_state = self.replica.progress.lock().applied.clone();
        Ok((applied_state.last.map(Into::into), applied_state.membership()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
    {
        let mut chunks = entries.ready_chunks(CHUNK);
        while let Some(chunk) = chunks.next().await {
            let (mut applied_state, mut waiting): (
                Vec<Entry>,
                Vec<Option<ApplyResponder<TypeConfig>>>,
            ) = (Vec::with_capacity(chunk.len()), Vec::with_capacity(chunk.len()));
            for item in chunk {
                let (entry, responder) = item?;
                applied_state.push(entry);
                waiting.push(responder);
            }
            let replies = self.applied(applied_state).await?;
            failpoint!("after-apply-before-reply");
            for (responder, reply) in waiting.into_iter().zip(replies) {
                if let Some(responder) = responder {
                    responder.send(reply);
                }
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    /// Postpones snapshots while one is being sent: openraft would purge the entries that its receiver needs next.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Self> {
        let may = force || self.replica.outgoing_snapshots.allows_purge(self.replica.revision().0);
        may.then(|| self.clone())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        bytes: SnapshotBytes,
    ) -> io::Result<()> {
        let meta = meta.clone();
        self.blocking(move |replica| replica.install(&meta, &bytes)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<snapshot::Snapshot>> {
        if self.starting.0.load(Ordering::SeqCst) {
            // This permits a purge, so it must not include entries that were only replayed in memory.
            let written = read_applied(self.replica.store.disk().as_ref(), self.replica.keys)?;
            return Ok(written.last.map(|_| snapshot::metadata_only(&written)));
        }
        if self.replica.last().is_none() {
            return Ok(None);
        }
        // Snapshots are not cached: the store itself is the latest snapshot.
        self.pack().await.map(Some)
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Machine {
    type SnapshotData = SnapshotBytes;

    /// Returns metadata only. openraft (0.10.2) uses it just to decide which entries to purge; the data is
    /// serialised on demand.
    async fn build_snapshot(&mut self) -> io::Result<snapshot::Snapshot> {
        let replica = Arc::clone(&self.replica);
        let write_back = |replica: &Replica| {
            let _state = replica.write_back()?;
            read_applied(replica.store.disk().as_ref(), replica.keys)
        };
        let applied_state = self.applier.run(move || replica.or_fatal(write_back)).await??;
        Ok(snapshot::metadata_only(&applied_state))
    }
}

impl Machine {
    async fn pack(&self) -> io::Result<snapshot::Snapshot> {
        self.blocking(|replica| {
            let view = {
                // The lock waits until a snapshot that is being installed is durable.
                let _state = replica.write_back()?;
                replica.store.disk().view()
            };
            snapshot::build(view.as_ref(), replica.keys)
        })
        .await
    }
}
