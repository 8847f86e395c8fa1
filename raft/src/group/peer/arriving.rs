//! Reassembles snapshots received from leaders.
//!
//! Invariant: a group receives one snapshot at a time, from its current leader. All groups together use at most half of
//! the node's memory limit.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::OwnedMutexGuard, time::Instant};

use super::message::Piece;
use crate::store::types::{Applied, StoredVote};

/// A partial snapshot is dropped if no chunk arrives for this long.
const GIVEN_UP: Duration = Duration::from_secs(60);
/// Maximum announced size of a snapshot.
pub(super) const MOST: u64 = 8 << 30;

/// The node's memory limit and the share reserved for incoming snapshots. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Memory {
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

impl Memory {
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
        self.limit.min(MOST)
    }

    fn reserve(&self, bytes: u64) -> Result<Reserved, String> {
        let mut taken = self.taken.lock();
        let all = taken.saturating_add(bytes);
        if bytes > MOST || all > self.limit / 2 {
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
    applied: Applied,
    total: u64,
    bytes: Vec<u8>,
    /// The arrival time of the last chunk.
    heard: Instant,
    reserved: Reserved,
}

impl Partial {
    fn begin(piece: &Piece, memory: &Memory) -> Result<Self, String> {
        let (vote, applied, total) = (piece.vote, piece.applied.clone(), piece.total);
        let reserved = memory.reserve(total)?;
        Ok(Self { vote, applied, total, bytes: Vec::new(), heard: Instant::now(), reserved })
    }

    fn is_of(&self, piece: &Piece) -> bool {
        let ours = (self.vote, &self.applied, self.total);
        ours == (piece.vote, &piece.applied, piece.total)
    }
}

/// Collects the chunks of one group's snapshot. A different snapshot replaces the partial one. Clones share it.
#[derive(Clone)]
pub(crate) struct Arriving {
    memory: Memory,
    partial: Arc<Mutex<Option<Partial>>>,
    /// Held while a chunk is processed; for the last chunk, until the snapshot is installed.
    turn: Turn,
    /// Held by a chunk that arrived before its leader's first heartbeat.
    early: Turn,
}

type Turn = Arc<tokio::sync::Mutex<()>>;

/// The result of adding a chunk.
pub(super) enum Step {
    /// The number of bytes received so far.
    Have(u64),
    /// The complete snapshot.
    Whole(Vec<u8>, Reserved),
}

impl Arriving {
    pub(crate) fn new(memory: Memory) -> Self {
        Self { memory, partial: Arc::default(), turn: Turn::default(), early: Turn::default() }
    }

    /// Returns the maximum uncompressed size of a snapshot.
    pub(super) fn limit(&self) -> u64 {
        self.memory.limit()
    }

    /// Admits one chunk at a time.
    ///
    /// # Errors
    /// Another chunk is being processed.
    pub(super) fn turn(&self) -> Result<OwnedMutexGuard<()>, String> {
        take(&self.turn)
    }

    /// Admits one chunk at a time to wait for its leader's heartbeat.
    ///
    /// # Errors
    /// Another chunk is waiting.
    pub(super) fn early(&self) -> Result<OwnedMutexGuard<()>, String> {
        take(&self.early)
    }

    /// Drops a partial snapshot whose sender is no longer the leader or has stopped sending. Call it on every heartbeat
    /// tick.
    pub(crate) fn expire(&self, vote: StoredVote) {
        let mut slot = self.partial.lock();
        let lasts = |partial: &Partial| partial.vote == vote && partial.heard.elapsed() <= GIVEN_UP;
        if slot.as_ref().is_some_and(|partial| !lasts(partial)) {
            *slot = None;
        }
    }

    /// Adds a chunk.
    ///
    /// # Errors
    /// The chunk is out of range, or the snapshot exceeds the memory budget.
    pub(super) fn take(&self, piece: &Piece) -> Result<Step, String> {
        let end = piece.offset.saturating_add(piece.bytes.len() as u64);
        if end > piece.total {
            return Err(format!("snapshot chunk {}..{end} is outside the snapshot's {} bytes", piece.offset, piece.total));
        }
        let mut slot = self.partial.lock();
        let mut partial = match slot.take().filter(|partial| partial.is_of(piece)) {
            Some(partial) => partial,
            None => Partial::begin(piece, &self.memory)?,
        };
        partial.heard = Instant::now();
        if piece.offset == partial.bytes.len() as u64 {
            partial.bytes.extend_from_slice(&piece.bytes);
        }
        let have = partial.bytes.len() as u64;
        if have < partial.total {
            *slot = Some(partial);
            return Ok(Step::Have(have));
        }
        Ok(Step::Whole(partial.bytes, partial.reserved))
    }
}

fn take(turn: &Turn) -> Result<OwnedMutexGuard<()>, String> {
    let taken = Arc::clone(turn).try_lock_owned();
    taken.map_err(|_| "a snapshot of this group is already being received".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn piece(term: u64, total: u64, offset: u64) -> Piece {
        let vote = StoredVote { term, node: 1, committed: true };
        Piece { vote, applied: Applied::default(), total, offset, bytes: vec![7; 10] }
    }

    fn taken(arriving: &Arriving) -> u64 {
        *arriving.memory.taken.lock()
    }

    #[tokio::test(start_paused = true)]
    async fn snapshots_of_all_groups_share_half_of_the_memory_and_give_it_back() {
        let memory = Memory::of(Some(200));
        let (one, other) = (Arriving::new(memory.clone()), Arriving::new(memory));
        assert!(matches!(one.take(&piece(1, 70, 0)), Ok(Step::Have(10))));
        let why = other.take(&piece(1, 40, 0)).err().unwrap();
        assert!(why.contains("node.memory_limit"), "{why}");
        assert!(one.take(&piece(1, u64::MAX, 0)).is_err(), "an oversized snapshot is rejected");
        assert!(matches!(other.take(&piece(1, 40, 0)), Ok(Step::Have(10))), "the first reservation was released");
        assert_eq!(taken(&one), 40);
        let whole = other.take(&piece(2, 10, 0)).unwrap();
        assert_eq!(taken(&one), 10, "until it is installed");
        drop(whole);
        assert_eq!(taken(&one), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_ends_with_its_leader_or_when_it_stands_still() {
        let arriving = Arriving::new(Memory::of(Some(200)));
        arriving.take(&piece(1, 70, 0)).unwrap();
        arriving.expire(piece(1, 0, 0).vote);
        assert_eq!(taken(&arriving), 70);
        arriving.expire(piece(2, 0, 0).vote);
        assert_eq!(taken(&arriving), 0, "the leader has changed");
        arriving.take(&piece(2, 70, 0)).unwrap();
        tokio::time::advance(GIVEN_UP + Duration::from_millis(1)).await;
        arriving.expire(piece(2, 0, 0).vote);
        assert_eq!(taken(&arriving), 0, "the transfer has timed out");
    }
}
