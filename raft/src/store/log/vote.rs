//! Repairs the stored vote when a group is opened.
//!
//! Older versions accepted any vote from another node, even for an implausible term. No election can follow the highest
//! term, and consensus would crash on every start, so such a vote is reset.

use std::io;

use tracing::warn;

use super::{Keys, Kind, read_vote};
use crate::store::{
    disk::{Batch, Disk, Space},
    record::encode,
    types::{LogId, MAX_TERM_JUMP, StoredVote},
};

/// Number of terms to skip. It exceeds the elections possible since the last entry, so this replica never votes twice
/// in a term.
const SKIPPED_TERMS: u64 = 1 << 20;

/// Verifies the vote against the last log id, and resets an implausible one.
pub(super) fn repair(disk: &dyn Disk, keys: Keys, last: Option<LogId>) -> io::Result<()> {
    let Some(vote) = read_vote(disk, keys)?.as_ref().map(StoredVote::from) else { return Ok(()) };
    let began = last.map_or(0, |id| id.leader_id.term);
    if vote.term <= began.saturating_add(MAX_TERM_JUMP) {
        return Ok(());
    }
    let term = began.saturating_add(SKIPPED_TERMS);
    let group = keys.group();
    warn!(
        group,
        "a stored vote for term {} is impossible, and was replaced by term {term}", vote.term
    );
    let key = keys.single(Kind::Vote);
    let value = encode(&key, &StoredVote { term, committed: false, ..vote });
    let mut batch = Batch::default();
    batch.put(Space::Log, key, value);
    disk.write(&batch)?;
    disk.sync()
}
