//! Tracks for how long this node has been unable to commit in a Raft group.

use std::{ops::Range, time::Duration};

use model::{Millis, ShardId, ShardTime};
use raft::{KvChange, Role, Shards};
use tokio::time::timeout;

use super::KEEP_FIRING_FOR;
use crate::Shared;

/// Longer than an election takes. From then on the node watches by itself, so that it has results when it may page.
const WATCH_AFTER: Millis = Millis::from_secs(2);
/// Longer than the restart of a node that the quorum needs.
const PAGE_AFTER: Millis = Millis::from_secs(20);

/// Time that a read barrier waits for an election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// Further time for a known leader. Always waiting this long would delay each step towards a page on a busy node.
const LEADER_TIMEOUT: Duration = Duration::from_secs(8);

/// True if this node catches up with the leader of a shard, or else of `meta`.
pub(super) async fn is_reached(shards: &Shards, shard: Option<ShardId>) -> bool {
    let (mut barrier, role) = match shard {
        Some(shard) => (shards.barrier(shard), shards.role(shard)),
        None => (shards.meta_barrier(), shards.meta_role()),
    };
    if let Ok(result) = timeout(ELECTION_TIMEOUT, &mut barrier).await {
        return result.is_ok();
    }
    let has_leader = !matches!(*role.borrow(), Role::Follower { leader: None });
    has_leader && matches!(timeout(LEADER_TIMEOUT, barrier).await, Ok(Ok(())))
}

/// False if this node's disk is full or stalled, and no other node commits in its place. Reads then still work.
pub(super) async fn accepts_writes(shared: &Shared) -> bool {
    let shards = &shared.shards;
    if !has_full_disk(shards) && !shards.is_disk_stalled() && !shared.is_stalled() {
        return true;
    }
    matches!(timeout(ELECTION_TIMEOUT, shards.write_kv(KvChange::default())).await, Ok(Ok(_)))
}

pub(super) fn has_full_disk(shards: &Shards) -> bool {
    shards.disk_usage().is_some_and(|disk| disk.full)
}

#[derive(Default)]
pub(super) struct Quorum {
    /// The period from the first to the latest failure, until the quorum is stable again.
    failing: Option<Range<ShardTime>>,
    is_failing_now: bool,
}

impl Quorum {
    /// A brief return does not end the period, because the cluster may not have had the time to page.
    pub(super) fn record(&mut self, is_reached: bool, now: ShardTime) {
        self.is_failing_now = !is_reached;
        if is_reached {
            self.failing.take_if(|failing| now.since(failing.end) >= KEEP_FIRING_FOR);
        } else {
            self.failing.get_or_insert(now..now).end = now;
        }
    }

    pub(super) fn is_stable(&self) -> bool {
        self.failing.is_none()
    }

    pub(super) fn failing_since(&self) -> Option<ShardTime> {
        self.failing.as_ref().map(|failing| failing.start)
    }

    pub(super) fn needs_watching(&self) -> bool {
        self.failing_for() >= WATCH_AFTER
    }

    /// True if this node may page now.
    pub(super) fn is_lost(&self) -> bool {
        self.is_failing_now && self.failing_for() >= PAGE_AFTER
    }

    fn failing_for(&self) -> Millis {
        self.failing.as_ref().map_or(Millis(0), |failing| failing.end.since(failing.start))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first and last second in which the quorum counts as lost.
    fn lost(is_reached: fn(u64) -> bool) -> Option<(u64, u64)> {
        let mut quorum = Quorum::default();
        let mut seconds = (0..200).filter(|second| {
            quorum.record(is_reached(*second), ShardTime(second * 1_000));
            quorum.is_lost()
        });
        seconds.next().zip(seconds.max())
    }

    #[test]
    fn a_quorum_is_lost_after_20_seconds_even_if_it_flaps_and_only_until_it_returns() {
        assert_eq!(lost(|second| second > 15), None);
        assert_eq!(lost(|second| second > 100), Some((20, 100)));
        assert_eq!(lost(|second| second % 20 > 15), Some((20, 195)));
    }
}
