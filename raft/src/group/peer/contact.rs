//! Tracks a follower's last contact with its leader, and the staleness of its state.
//!
//! Invariant: a replica counts as caught up to a point in time only once it has applied everything committed by then.
//! Contact alone is not enough, since a leader also sends heartbeats to a replica that accepts no entries.

use std::time::Duration;

use tokio::time::Instant;

/// The times of the last leader contact and of last being caught up.
#[derive(Debug, Default)]
pub(crate) struct LeaderContact {
    last_contact: Option<Instant>,
    caught_up_at: Option<Instant>,
    /// A commit index that is not applied yet, and the time at which the leader announced it.
    awaited: Option<(u64, Instant)>,
}

impl LeaderContact {
    /// Records a leader's message with its commit index, if known. `unheard` is the leader's time without a quorum
    /// response. The message is backdated by it, because the others may have a new leader.
    pub(crate) fn on_leader_message(
        &mut self,
        committed: Option<u64>,
        applied: u64,
        unheard: Duration,
    ) {
        let now = Instant::now().checked_sub(unheard).unwrap_or_else(Instant::now);
        self.last_contact = Some(now);
        let Some(committed) = committed else { return };
        if applied >= committed {
            (self.caught_up_at, self.awaited) = (Some(now), None);
            return;
        }
        let (index, since) = self.awaited.unwrap_or((committed, now));
        if applied >= index {
            (self.caught_up_at, self.awaited) = (Some(since), Some((committed, now)));
        } else {
            self.awaited = Some((index, since));
        }
    }

    /// Records that this replica leads and heard from a quorum `ago`.
    pub(crate) fn on_quorum_response(&mut self, ago: Duration) {
        let then = Instant::now().checked_sub(ago);
        *self = Self { last_contact: then, caught_up_at: then, awaited: None };
    }

    /// Returns the time since the last contact.
    pub(crate) fn since_contact(&self) -> Option<Duration> {
        self.last_contact.map(|at| at.elapsed())
    }

    /// Returns the time since this replica was last caught up.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.caught_up_at.map(|at| at.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEAT: Duration = Duration::from_millis(100);

    #[tokio::test(start_paused = true)]
    async fn a_replica_that_gets_heartbeats_but_applies_nothing_becomes_stale() {
        let mut contact = LeaderContact::default();
        contact.on_leader_message(Some(7), 7, Duration::ZERO);
        for _ in 0..10 {
            tokio::time::advance(BEAT).await;
            contact.on_leader_message(Some(9), 7, Duration::ZERO);
        }
        assert_eq!(
            (contact.since_contact(), contact.age()),
            (Some(Duration::ZERO), Some(10 * BEAT))
        );
        contact.on_leader_message(Some(9), 9, Duration::ZERO);
        assert_eq!(contact.age(), Some(Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn messages_of_an_isolated_leader_are_as_old_as_its_last_quorum() {
        let mut contact = LeaderContact::default();
        contact.on_leader_message(Some(7), 7, Duration::ZERO);
        tokio::time::advance(20 * BEAT).await;
        contact.on_leader_message(Some(7), 7, 15 * BEAT);
        assert_eq!((contact.since_contact(), contact.age()), (Some(15 * BEAT), Some(15 * BEAT)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_constant_lag_gives_a_constant_age() {
        let mut contact = LeaderContact::default();
        for committed in 1..20 {
            tokio::time::advance(BEAT).await;
            contact.on_leader_message(Some(committed * 10), (committed - 1) * 10, Duration::ZERO);
        }
        assert_eq!(contact.age(), Some(BEAT));
    }
}
