//! Reassembles snapshots received from leaders.
//!
//! Invariant: a group receives one snapshot at a time, from its current leader. All groups together use at most half of
//! the node's memory limit.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::OwnedMutexGuard, time::Instant};

use super::message::SnapshotChunk;
use crate::store::types::{AppliedState, StoredVote};

/// A partial snapshot is dropped if no chunk arrives for this long.
const CHUNK_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum announced size of a snapshot.
pub(super) const MAX_SNAPSHOT_BYTES: u64 = 8 << 30;

/// The node's memory limit and the share reserved for incoming snapshots. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotMemory {
    limit: u64,
    taken: Arc<Mutex<u64>>,
}

/// The memory reserved for one snapshot, released on drop.
#[derive(Debug)]
pub(super) struct Reserved {
    bytes: u64,
    taken: Arc<Mutex<u64>>,
}

impl Drop for Reserved {
    fn drop(&mut self) {
        *self.taken.lock() -= self.bytes;
    }
}

impl SnapshotMemory {
    /// Creates a budget of `limit` bytes, by default the machine's total memory.
    pub(crate) fn of(limit: Option<u64>) -> Self {
        let machine = || {
            let found = rustix::system::sysinfo();
            found.totalram.saturating_mul(found.mem_unit.into())
        };
        Self { limit: limit.unwrap_or_else(machine), taken: Arc::default() }
    }

    /// Returns the maximum uncompressed size of a snapshot.
    pub(super) fn limit(&self) -> u64 {
        self.limit.min(MAX_SNAPSHOT_BYTES)
    }

    fn reserve(&self, bytes: u64) -> Result<Reserved, String> {
        let mut taken = self.taken.lock();
        let all = taken.saturating_add(bytes);
        if bytes > MAX_SNAPSHOT_BYTES || all > self.limit / 2 {
            return Err(format!(
                "a snapshot of {} MiB plus {} MiB of other incoming snapshots exceeds half of this node's memory \
                 limit of {} MiB: raise node.memory_limit, or give the machine more memory",
                bytes >> 20,
                *taken >> 20,
                self.limit >> 20
            ));
        }
        *taken = all;
        Ok(Reserved { bytes, taken: Arc::clone(&self.taken) })
    }
}

/// A partly received snapshot.
struct Partial {
    vote: StoredVote,
    applied: AppliedState,
    total: u64,
    bytes: Vec<u8>,
    /// The arrival time of the last chunk.
    last_chunk_at: Instant,
    reserved: Reserved,
}

impl Partial {
    fn begin(chunk: &SnapshotChunk, snapshot_memory: &SnapshotMemory) -> Result<Self, String> {
        let (vote, applied_state, total) = (chunk.vote, chunk.applied.clone(), chunk.total);
        let reserved = snapshot_memory.reserve(total)?;
        Ok(Self {
            vote,
            applied: applied_state,
            total,
            bytes: Vec::new(),
            last_chunk_at: Instant::now(),
            reserved,
        })
    }

    fn is_of(&self, chunk: &SnapshotChunk) -> bool {
        let ours = (self.vote, &self.applied, self.total);
        ours == (chunk.vote, &chunk.applied, chunk.total)
    }
}

/// Collects the chunks of one group's snapshot. A different snapshot replaces the partial one. Clones share it.
#[derive(Clone)]
pub(crate) struct SnapshotReceiver {
    memory: SnapshotMemory,
    partial: Arc<Mutex<Option<Partial>>>,
    /// Held while a chunk is processed; for the last chunk, until the snapshot is installed.
    chunk_lock: ChunkLock,
    /// Held by a chunk that arrived before its leader's first heartbeat.
    early_lock: ChunkLock,
}

type ChunkLock = Arc<tokio::sync::Mutex<()>>;

/// The result of adding a chunk.
pub(super) enum Step {
    /// The number of bytes received so far.
    Received(u64),
    /// The complete snapshot.
    Complete(Vec<u8>, Reserved),
}

impl SnapshotReceiver {
    pub(crate) fn new(snapshot_memory: SnapshotMemory) -> Self {
        Self {
            memory: snapshot_memory,
            partial: Arc::default(),
            chunk_lock: ChunkLock::default(),
            early_lock: ChunkLock::default(),
        }
    }

    /// Returns the maximum uncompressed size of a snapshot.
    pub(super) fn limit(&self) -> u64 {
        self.memory.limit()
    }

    /// Admits one chunk at a time.
    ///
    /// # Errors
    /// Another chunk is being processed.
    pub(super) fn chunk_lock(&self) -> Result<OwnedMutexGuard<()>, String> {
        try_acquire(&self.chunk_lock)
    }

    /// Admits one chunk at a time to wait for its leader's heartbeat.
    ///
    /// # Errors
    /// Another chunk is waiting.
    pub(super) fn early_lock(&self) -> Result<OwnedMutexGuard<()>, String> {
        try_acquire(&self.early_lock)
    }

    /// Drops a partial snapshot whose sender is no longer the leader or has stopped sending. Call it on every heartbeat
    /// tick.
    pub(crate) fn expire(&self, vote: StoredVote) {
        let mut slot = self.partial.lock();
        let lasts = |partial: &Partial| {
            partial.vote == vote && partial.last_chunk_at.elapsed() <= CHUNK_IDLE_TIMEOUT
        };
        if slot.as_ref().is_some_and(|partial| !lasts(partial)) {
            *slot = None;
        }
    }

    /// Adds a chunk.
    ///
    /// # Errors
    /// The chunk is out of range, or the snapshot exceeds the memory budget.
    pub(super) fn add_chunk(&self, chunk: &SnapshotChunk) -> Result<Step, String> {
        let end = chunk.offset.saturating_add(chunk.bytes.len() as u64);
        if end > chunk.total {
            return Err(format!(
                "snapshot chunk {}..{end} is outside the snapshot's {} bytes",
                chunk.offset, chunk.total
            ));
        }
        let mut slot = self.partial.lock();
        let mut partial = match slot.take().filter(|partial| partial.is_of(chunk)) {
            Some(partial) => partial,
            None => Partial::begin(chunk, &self.memory)?,
        };
        partial.last_chunk_at = Instant::now();
        if chunk.offset == partial.bytes.len() as u64 {
            partial.bytes.extend_from_slice(&chunk.bytes);
        }
        let have = partial.bytes.len() as u64;
        if have < partial.total {
            *slot = Some(partial);
            return Ok(Step::Received(have));
        }
        Ok(Step::Complete(partial.bytes, partial.reserved))
    }
}

fn try_acquire(turn: &ChunkLock) -> Result<OwnedMutexGuard<()>, String> {
    let taken = Arc::clone(turn).try_lock_owned();
    taken.map_err(|_| "a snapshot of this group is already being received".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn piece(term: u64, total: u64, offset: u64) -> SnapshotChunk {
        let vote = StoredVote { term, node: 1, committed: true };
        SnapshotChunk { vote, applied: AppliedState::default(), total, offset, bytes: vec![7; 10] }
    }

    fn taken(receiver: &SnapshotReceiver) -> u64 {
        *receiver.memory.taken.lock()
    }

    #[tokio::test(start_paused = true)]
    async fn all_groups_share_half_of_the_memory_limit_and_release_it() {
        let snapshot_memory = SnapshotMemory::of(Some(200));
        let (one, other) = (
            SnapshotReceiver::new(snapshot_memory.clone()),
            SnapshotReceiver::new(snapshot_memory),
        );
        assert!(matches!(one.add_chunk(&piece(1, 70, 0)), Ok(Step::Received(10))));
        let reason = other.add_chunk(&piece(1, 40, 0)).err().unwrap();
        assert!(reason.contains("node.memory_limit"), "{reason}");
        assert!(
            one.add_chunk(&piece(1, u64::MAX, 0)).is_err(),
            "an oversized snapshot is rejected"
        );
        assert!(
            matches!(other.add_chunk(&piece(1, 40, 0)), Ok(Step::Received(10))),
            "the first reservation was released"
        );
        assert_eq!(taken(&one), 40);
        let whole = other.add_chunk(&piece(2, 10, 0)).unwrap();
        assert_eq!(taken(&one), 10, "until it is installed");
        drop(whole);
        assert_eq!(taken(&one), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_partial_snapshot_is_dropped_on_leader_change_or_timeout() {
        let receiver = SnapshotReceiver::new(SnapshotMemory::of(Some(200)));
        receiver.add_chunk(&piece(1, 70, 0)).unwrap();
        receiver.expire(piece(1, 0, 0).vote);
        assert_eq!(taken(&receiver), 70);
        receiver.expire(piece(2, 0, 0).vote);
        assert_eq!(taken(&receiver), 0, "the leader has changed");
        receiver.add_chunk(&piece(2, 70, 0)).unwrap();
        tokio::time::advance(CHUNK_IDLE_TIMEOUT + Duration::from_millis(1)).await;
        receiver.expire(piece(2, 0, 0).vote);
        assert_eq!(taken(&receiver), 0, "the transfer has timed out");
    }
}
