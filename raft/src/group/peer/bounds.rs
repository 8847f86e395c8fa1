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

use super::message::{Append, Ballot, SnapshotChunk, Transfer};
use crate::store::types::{MAX_TERM_JUMP, StoredLogId, StoredVote};

/// No group ever reaches this term or index.
const IMPOSSIBLE: u64 = 1 << 62;

/// A rate-limited log of rejected peer messages, which may repeat indefinitely. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct RejectionLog(Arc<Mutex<Option<Instant>>>);

/// Minimum interval between two warnings.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

impl RejectionLog {
    pub(super) fn warn(&self, group: u64, node: NodeId, reason: &str) {
        let mut last_warned = self.0.lock();
        if last_warned.is_none_or(|at| at.elapsed() > WARN_INTERVAL) {
            *last_warned = Some(Instant::now());
            warn!(group, %node, "rejected a message from another node: {reason}");
        }
    }
}

/// Rejects a vote whose term is impossible or more than `max` ahead of this replica's.
pub(super) fn check_term(vote: StoredVote, ours: u64, max: u64) -> Result<(), String> {
    if vote.term < IMPOSSIBLE && vote.term <= ours.saturating_add(max) {
        return Ok(());
    }
    Err(format!(
        "implausible term jump from {ours} to {}: restart the node that sent it, and if that does not help, \
         remove it and let it join again",
        vote.term
    ))
}

/// Returns how many terms a leader may be ahead. A replica with an empty log accepts any possible term.
pub(super) fn max_leader_term_jump(last: Option<StoredLogId>) -> u64 {
    if last.is_some() { 2 * MAX_TERM_JUMP } else { IMPOSSIBLE }
}

fn is_possible(id: Option<StoredLogId>, vote: StoredVote) -> bool {
    id.is_none_or(|id| id.term <= vote.term && id.index < IMPOSSIBLE)
}

fn check_log_ids(ids: &[Option<StoredLogId>], vote: StoredVote) -> Result<(), String> {
    let is_valid = ids.iter().all(|id| is_possible(*id, vote));
    is_valid.then_some(()).ok_or_else(|| "the message contains an impossible log id".to_owned())
}

impl Append {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        check_log_ids(&[self.previous, self.committed], self.vote)
    }
}

impl Ballot {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        check_log_ids(&[self.last], self.vote)
    }
}

impl SnapshotChunk {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        check_log_ids(&[self.applied.last, self.applied.members_at], self.vote)
    }
}

impl Transfer {
    pub(super) fn is_bounded(&self) -> Result<(), String> {
        check_log_ids(&[self.last], self.vote)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(term: u64) -> StoredVote {
        StoredVote { term, node: 1, committed: false }
    }

    #[test]
    fn only_terms_that_elections_can_reach_are_accepted() {
        assert!(
            check_term(vote(8), 7, MAX_TERM_JUMP).is_ok()
                && check_term(vote(1), 7, MAX_TERM_JUMP).is_ok()
        );
        assert!(check_term(vote(7 + MAX_TERM_JUMP), 7, MAX_TERM_JUMP).is_ok());
        for far in [8 + MAX_TERM_JUMP, IMPOSSIBLE, u64::MAX - 1, u64::MAX] {
            let reason = check_term(vote(far), 7, MAX_TERM_JUMP).unwrap_err();
            assert!(reason.contains("restart the node"), "{reason}");
        }
        let entry = StoredLogId { term: 7, index: 1 };
        assert!(
            check_term(vote(8 + MAX_TERM_JUMP), 7, max_leader_term_jump(Some(entry))).is_ok(),
            "a leader may be beyond the limit for candidates"
        );
        assert!(
            check_term(vote(u64::MAX / 8), 0, max_leader_term_jump(None)).is_ok(),
            "a new replica joins any group"
        );
        assert!(check_term(vote(u64::MAX), 0, max_leader_term_jump(None)).is_err());
    }

    #[test]
    fn a_log_id_must_not_exceed_the_votes_term_or_the_maximum_index() {
        for (term, index, is_valid) in [(7, 1, true), (8, 1, false), (7, u64::MAX, false)] {
            let last = Some(StoredLogId { term, index });
            assert_eq!(
                Ballot { vote: vote(7), last, transfer: false }.is_bounded().is_ok(),
                is_valid
            );
        }
    }
}
