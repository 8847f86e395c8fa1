//! Sends a snapshot in chunks. Each response reports the bytes received so far, so a lost chunk is resent. An aborted
//! transfer resumes if nothing was applied meanwhile; otherwise openraft builds a new snapshot.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::NodeId;
use openraft::errors::Unreachable;
use parking_lot::Mutex;
use tokio::{
    sync::OwnedMutexGuard,
    time::{Instant, sleep},
};

use super::{
    PeerError,
    arriving::MOST,
    message::{Piece, Request, Response},
    network::{Peer, unreachable},
};
use crate::store::{
    snapshot::Snapshot,
    types::{Applied, StoredVote, TypeConfig},
};

/// Range of the chunk size. It adapts so that a chunk takes about `PACE`, and a heartbeat queued behind it arrives in
/// time on slow and fast links alike.
const PIECES: std::ops::RangeInclusive<usize> = 8 << 10..=512 << 10;
const PACE: Duration = Duration::from_millis(100);
/// Timeout of a chunk.
const PATIENCE: Duration = Duration::from_secs(5);
/// Timeout of the last chunk, which includes validation and installation, plus one second per MiB. With too short a
/// timeout the snapshot would be resent forever.
const LAST_PATIENCE: Duration = Duration::from_secs(60);
/// Maximum number of consecutive chunks without progress.
const ATTEMPTS: u32 = 5;
const AGAIN: Duration = Duration::from_millis(200);
/// Upper bound of the timeout of any call.
pub const LONGEST_CALL: Duration = patience(MOST, true);

/// One lock per node, so that all groups together send it one chunk at a time. Waiting for the lock does not count as
/// link latency.
#[derive(Clone, Default)]
pub(crate) struct Pieces(Arc<Mutex<BTreeMap<NodeId, Arc<Turn>>>>);

type Turn = tokio::sync::Mutex<()>;

impl Pieces {
    async fn turn(&self, node: NodeId) -> OwnedMutexGuard<()> {
        let turn = Arc::clone(self.0.lock().entry(node).or_default());
        turn.lock_owned().await
    }
}

/// Maximum number of log entries retained for a snapshot in transit.
const KEPT: u64 = 1_000_000;

/// The last indexes of a group's snapshots in transit. The entries after them must still exist when the snapshots
/// arrive.
#[derive(Clone, Default)]
pub(crate) struct Sending(Arc<Mutex<Vec<u64>>>);

/// Guard of a snapshot in transit.
pub(super) struct Sent<'a>(&'a Sending, u64);

impl Sending {
    pub(super) fn begin(&self, index: u64) -> Sent<'_> {
        self.0.lock().push(index);
        Sent(self, index)
    }

    /// Returns true if the log may be purged up to `applied`.
    pub(crate) fn spares(&self, applied: u64) -> bool {
        let oldest = self.0.lock().iter().min().copied();
        oldest.is_none_or(|index| applied.saturating_sub(index) > KEPT)
    }
}

impl Drop for Sent<'_> {
    fn drop(&mut self) {
        let mut indexes = self.0.0.lock();
        if let Some(place) = indexes.iter().position(|index| *index == self.1) {
            indexes.swap_remove(place);
        }
    }
}

/// Sends all chunks and returns the receiver's vote.
pub(super) async fn send(
    peer: &Peer,
    vote: StoredVote,
    snapshot: Snapshot,
) -> Result<StoredVote, Unreachable<TypeConfig>> {
    let applied = Applied::of(&snapshot.meta);
    let whole = snapshot.snapshot;
    let total = whole.len() as u64;
    let (mut offset, mut futile) = (0, 0);
    // `quickest` estimates the round-trip time, which even the smallest chunk takes.
    let (mut size, mut quickest) = (*PIECES.start(), Duration::MAX);
    loop {
        let from = usize::try_from(offset).unwrap_or(usize::MAX).min(whole.len());
        let bytes = whole[from..(from + size).min(whole.len())].to_vec();
        let is_last = from + size >= whole.len();
        let piece = Piece { vote, applied: applied.clone(), total, offset, bytes };
        // The last chunk includes validation and installation, which other groups need not wait for.
        let turn = if is_last { None } else { Some(peer.pieces.turn(peer.node).await) };
        let sent = Instant::now();
        let answer = peer.call(&Request::Piece(piece), patience(total, is_last)).await;
        drop(turn);
        if answer.is_ok() {
            let took = sent.elapsed();
            quickest = quickest.min(took);
            size = next_size(size, took - quickest);
        }
        futile += 1;
        match answer {
            Ok(Response::Installed(vote)) => return Ok(vote),
            // The count can decrease if the receiver has restarted.
            Ok(Response::Received(have)) if have < total && futile <= ATTEMPTS => {
                if have > offset {
                    futile = 0;
                }
                offset = have;
            }
            Ok(other) => return Err(peer.confused(&other)),
            // A rejection is permanent, so do not retry it.
            Err(error) if futile > ATTEMPTS || matches!(error, PeerError::Refused { .. }) => {
                return Err(unreachable(&error));
            }
            Err(_) => sleep(AGAIN).await,
        }
    }
}

const fn patience(total: u64, is_last: bool) -> Duration {
    if is_last { Duration::from_secs(LAST_PATIENCE.as_secs() + (total >> 20)) } else { PATIENCE }
}

fn next_size(size: usize, took: Duration) -> usize {
    let next = if took < PACE / 2 {
        size * 2
    } else if took > PACE {
        size / 2
    } else {
        size
    };
    next.clamp(*PIECES.start(), *PIECES.end())
}

#[cfg(test)]
mod tests {
    use futures_util::future::{BoxFuture, FutureExt};
    use tokio::time::timeout;

    use super::*;
    use crate::{
        group::{
            beat::Beats,
            peer::{
                Call, Doubts, PeerTransport, Peers,
                message::{decode, encode},
            },
            silence::Silence,
            slowdown::Slowdown,
        },
        store::snapshot::described,
    };

    const LEADER: StoredVote = StoredVote { term: 1, node: 1, committed: true };

    /// A node that is slow to validate and install a snapshot.
    struct Slow {
        takes: Duration,
        /// The number of calls with the last chunk.
        last: Mutex<u32>,
    }

    impl PeerTransport for Slow {
        fn call(&self, node: NodeId, call: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>> {
            let Ok(Request::Piece(piece)) = decode(&call.body) else { panic!("expected a snapshot chunk") };
            let have = piece.offset + piece.bytes.len() as u64;
            let is_last = have == piece.total;
            *self.last.lock() += u32::from(is_last);
            let (takes, deadline) =
                (if is_last { self.takes } else { Duration::ZERO }, call.deadline);
            async move {
                let late = timeout(deadline, sleep(takes)).await;
                late.map_err(|_| PeerError::TimedOut { node, deadline })?;
                let done =
                    if is_last { Response::Installed(LEADER) } else { Response::Received(have) };
                Ok(encode(&done, 0))
            }
            .boxed()
        }
    }

    /// Sends a snapshot of `mib` MiB. Returns whether it was installed, and how often the last chunk was sent.
    async fn sent(mib: usize, takes: Duration) -> (bool, u32) {
        let slow = Arc::new(Slow { takes, last: Mutex::new(0) });
        let peers = Peers {
            group: 1,
            transport: Arc::<Slow>::clone(&slow) as Arc<dyn PeerTransport>,
            beats: Beats::default(),
            pieces: Pieces::default(),
            sending: Sending::default(),
            silence: Silence::default(),
            doubts: Doubts::default(),
            slowdown: Slowdown::start(),
        };
        let snapshot = Snapshot { snapshot: vec![0; mib << 20], ..described(&Applied::default()) };
        let done = send(&peers.to(NodeId(2)), LEADER, snapshot).await;
        let last = *slow.last.lock();
        (done.is_ok(), last)
    }

    #[tokio::test(start_paused = true)]
    async fn the_larger_a_snapshot_the_longer_its_installation_is_waited_for() {
        let second = Duration::from_secs(1);
        assert_eq!(sent(0, LAST_PATIENCE - second).await, (true, 1));
        assert_eq!(sent(64, LAST_PATIENCE + 63 * second).await, (true, 1));
        assert_eq!(sent(0, LAST_PATIENCE + second).await, (false, ATTEMPTS + 1), "retries are bounded");
        assert!(patience(MOST, true) <= LONGEST_CALL, "the transport does not time out first");
    }

    #[test]
    fn entries_behind_a_snapshot_on_its_way_are_kept_within_bounds() {
        let sending = Sending::default();
        assert!(sending.spares(50));
        let (first, second) = (sending.begin(10), sending.begin(30));
        drop(first);
        assert!(!sending.spares(50));
        assert!(sending.spares(31 + KEPT), "retention is bounded");
        drop(second);
        assert!(sending.spares(50));
    }
}
