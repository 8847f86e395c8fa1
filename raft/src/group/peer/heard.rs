//! Tracks a follower's last contact with its leader, and the staleness of its state.
//!
//! Invariant: a replica counts as caught up to a point in time only once it has applied everything committed by then.
//! Contact alone is not enough, since a leader also sends heartbeats to a replica that accepts no entries.

use std::time::Duration;

use tokio::time::Instant;

/// The times of the last leader contact and of last being caught up.
#[derive(Debug, Default)]
pub(crate) struct Heard {
    of_leader: Option<Instant>,
    level: Option<Instant>,
    /// A commit index that is not applied yet, and the time at which the leader announced it.
    awaited: Option<(u64, Instant)>,
}

impl Heard {
    /// Records a leader's message with its commit index, if known. `unheard` is the leader's time without a quorum
    /// response. The message is backdated by it, because the others may have a new leader.
    pub(crate) fn leader(&mut self, committed: Option<u64>, applied: u64, unheard: Duration) {
        let now = Instant::now().checked_sub(unheard).unwrap_or_else(Instant::now);
        self.of_leader = Some(now);
        let Some(committed) = committed else { return };
        if applied >= committed {
            (self.level, self.awaited) = (Some(now), None);
            return;
        }
        let (index, since) = self.awaited.unwrap_or((committed, now));
        if applied >= index {
            (self.level, self.awaited) = (Some(since), Some((committed, now)));
        } else {
            self.awaited = Some((index, since));
        }
    }

    /// Records that this replica leads and heard from a quorum `ago`.
    pub(crate) fn majority(&mut self, ago: Duration) {
        let then = Instant::now().checked_sub(ago);
        *self = Self { of_leader: then, level: then, awaited: None };
    }

    /// Returns the time since the last contact.
    pub(crate) fn silence(&self) -> Option<Duration> {
        self.of_leader.map(|at| at.elapsed())
    }

    /// Returns the time since this replica was last caught up.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.level.map(|at| at.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEAT: Duration = Duration::from_millis(100);

    #[tokio::test(start_paused = true)]
    async fn one_that_is_called_and_takes_nothing_grows_old() {
        let mut heard = Heard::default();
        heard.leader(Some(7), 7, Duration::ZERO);
        for _ in 0..10 {
            tokio::time::advance(BEAT).await;
            heard.leader(Some(9), 7, Duration::ZERO);
        }
        assert_eq!((heard.silence(), heard.age()), (Some(Duration::ZERO), Some(10 * BEAT)));
        heard.leader(Some(9), 9, Duration::ZERO);
        assert_eq!(heard.age(), Some(Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_leader_says_that_is_cut_off_is_as_old_as_its_last_majority() {
        let mut heard = Heard::default();
        heard.leader(Some(7), 7, Duration::ZERO);
        tokio::time::advance(20 * BEAT).await;
        heard.leader(Some(7), 7, 15 * BEAT);
        assert_eq!((heard.silence(), heard.age()), (Some(15 * BEAT), Some(15 * BEAT)));
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_is_always_a_little_behind_is_as_old_as_that() {
        let mut heard = Heard::default();
        for committed in 1..20 {
            tokio::time::advance(BEAT).await;
            heard.leader(Some(committed * 10), (committed - 1) * 10, Duration::ZERO);
        }
        assert_eq!(heard.age(), Some(BEAT));
    }
}
