//! Bounds checks for terms and log ids in messages from other replicas.
//!
//! openraft increments terms and indexes and assumes that they never overflow. After a vote for the highest term,
//! consensus would crash, and again on every restart. A term that elections cannot have reached is therefore rejected,
//! in requests and in responses.

use std::{sync::Arc, time::Duration};

use model::NodeId;
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::warn;

use super::message::{Append, Ballot, Piece, Transfer};
use crate::store::types::{LEAP, StoredLogId, StoredVote};

/// No group ever reaches this term or index.
const NEVER: u64 = 1 << 62;

/// A rate-limited log of rejected peer messages, which may repeat indefinitely. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Doubts(Arc<Mutex<Option<Instant>>>);

/// Minimum interval between two warnings.
const QUIET: Duration = Duration::from_secs(60);

impl Doubts {
    pub(super) fn tell(&self, group: u64, node: NodeId, why: &str) {
        let mut told = self.0.lock();
        if told.is_none_or(|at| at.elapsed() > QUIET) {
            *told = Some(Instant::now());
            warn!(group, %node, "rejected a message from another node: {why}");
        }
    }
}

/// Rejects a vote whose term is impossible or more than `most` ahead of this replica's.
pub(super) fn near(vote: StoredVote, ours: u64, most: u64) -> Result<(), String> {
    if vote.term < NEVER && vote.term <= ours.saturating_add(most) {
        return Ok(());
    }
    Err(format!(
        "implausible term jump from {ours} to {}: restart the node that sent it, and if that does not help, \
         remove it and let it join again",
        vote.term
    ))
}

/// Returns how many terms a leader may be ahead. A replica with an empty log accepts any possible term.
pub(super) fn ahead(last: Option<StoredLogId>) -> u64 {
    if last.is_some() { 2 * LEAP } else { NEVER }
}

fn can_be(id: Option<StoredLogId>, vote: StoredVote) -> bool {
    id.is_none_or(|id| id.term <= vote.term && id.index < NEVER)
}

fn all_can_be(ids: &[Option<StoredLogId>], vote: StoredVote) -> Result<(), String> {
    let sound = ids.iter().all(|id| can_be(*id, vote));
    sound.then_some(()).ok_or_else(|| "the message contains an impossible log id".to_owned())
}

impl Append {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        all_can_be(&[self.previous, self.committed], self.vote)
    }
}

impl Ballot {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        all_can_be(&[self.last], self.vote)
    }
}

impl Piece {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        all_can_be(&[self.applied.last, self.applied.members_at], self.vote)
    }
}

impl Transfer {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        all_can_be(&[self.last], self.vote)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(term: u64) -> StoredVote {
        StoredVote { term, node: 1, committed: false }
    }

    #[test]
    fn a_term_is_near_if_elections_can_have_led_to_it() {
        assert!(near(vote(8), 7, LEAP).is_ok() && near(vote(1), 7, LEAP).is_ok());
        assert!(near(vote(7 + LEAP), 7, LEAP).is_ok());
        for far in [8 + LEAP, NEVER, u64::MAX - 1, u64::MAX] {
            let why = near(vote(far), 7, LEAP).unwrap_err();
            assert!(why.contains("restart the node"), "{why}");
        }
        let entry = StoredLogId { term: 7, index: 1 };
        assert!(
            near(vote(8 + LEAP), 7, ahead(Some(entry))).is_ok(),
            "a leader may be beyond the limit for candidates"
        );
        assert!(near(vote(u64::MAX / 8), 0, ahead(None)).is_ok(), "a new replica joins any group");
        assert!(near(vote(u64::MAX), 0, ahead(None)).is_err());
    }

    #[test]
    fn a_place_in_the_log_is_of_no_later_term_and_has_one_after_it() {
        for (term, index, sound) in [(7, 1, true), (8, 1, false), (7, u64::MAX, false)] {
            let last = Some(StoredLogId { term, index });
            assert_eq!(Ballot { vote: vote(7), last, transfer: false }.is_bounded().is_ok(), sound);
        }
    }
}
