//! The number of voters per shard. It is declared here because it belongs to no service: the bootstrap and the API
//! write it, and replica placement reads it.

use raft::{ProposeError, Shards};
use serde_json::Value;

use crate::{Collection, Limits, Prefix, write};

/// The number of voters while none is stored, which is also the only one up to version 0.4.0.
pub const DEFAULT: usize = 3;
/// The first rules version whose nodes read the record. An older leader of `meta` would go back to three voters.
pub const VOTER_RULES: u32 = 9;

static VOTERS: Collection<usize> = Collection::json(Prefix::Voters, Limits::NONE);

/// Parses a number of voters.
///
/// # Errors
/// It is neither 3 nor 5. `meta` has at most five voters, so shards would gain nothing from more.
pub fn parse(value: &Value) -> Result<usize, String> {
    match value.as_u64() {
        Some(3) => Ok(3),
        Some(5) => Ok(5),
        _ => Err("expected 3 or 5".to_owned()),
    }
}

/// Returns the number of voters, from the local replica.
#[must_use]
pub fn get(shards: &Shards) -> usize {
    VOTERS.get(shards, "").unwrap_or(DEFAULT)
}

/// Stores a number from [`parse`].
///
/// # Errors
/// See [`ProposeError`]. A retry is safe.
pub async fn set(shards: &Shards, voters: usize) -> Result<(), ProposeError> {
    write(shards, vec![VOTERS.put("", &voters)]).await.map(drop)
}
