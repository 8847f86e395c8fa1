//! The cursor of a list or watch: one position per shard, opaque to clients (SEMANTICS 13).

use std::{collections::BTreeMap, fmt, str::FromStr};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};

use crate::ShardId;

const VERSION: u8 = 1;
/// Maximum length of a cursor, in characters.
const MAX_TEXT: usize = 32 * 1024;

/// A position in a shard's changes: the log index, and the change within that entry.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// The log index.
    pub index: u64,
    /// The index of the change within the entry.
    pub place: u32,
}

/// The positions up to which a reader has received all changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The cluster incarnation that the positions belong to (SEMANTICS 12).
    pub cluster_incarnation: u64,
    /// The position in each shard. A missing shard has not been read yet.
    pub shards: BTreeMap<ShardId, Position>,
}

/// The error for a string that is not a valid cursor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a cursor; pass one that a list or a watch returned, unchanged")]
pub struct InvalidCursor;

impl Cursor {
    /// Rewinds each shard to its position in `other`, if that is earlier.
    #[must_use]
    pub fn rewind_to(mut self, other: &Self) -> Self {
        for (shard, position) in &mut self.shards {
            if let Some(other) = other.shards.get(shard) {
                *position = (*position).min(*other);
            }
        }
        self
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Watches encode a cursor per message, so avoid reallocations.
        let mut bytes = Vec::with_capacity(16 + 16 * self.shards.len());
        bytes.push(VERSION);
        postcard::to_extend(self, &mut bytes).expect("a cursor is plain data");
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        f.write_str(&URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Cursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        if text.len() > MAX_TEXT {
            return Err(InvalidCursor);
        }
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| InvalidCursor)?;
        let (payload, sum) = bytes.split_last_chunk::<4>().ok_or(InvalidCursor)?;
        let (version, body) = payload.split_first().ok_or(InvalidCursor)?;
        if *version != VERSION || crc32c::crc32c(payload) != u32::from_le_bytes(*sum) {
            return Err(InvalidCursor);
        }
        postcard::from_bytes(body).map_err(|_| InvalidCursor)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn cursor_round_trips(
            incarnation: u64, shards in prop::collection::btree_map(0u32..64, (any::<u64>(), any::<u32>()), 0..64),
        ) {
            let shards = shards
                .into_iter()
                .map(|(shard, (index, place))| (ShardId(shard), Position { index, place }))
                .collect();
            let cursor = Cursor { cluster_incarnation: incarnation, shards };
            prop_assert_eq!(cursor.to_string().parse(), Ok(cursor));
        }

        #[test]
        fn any_other_text_is_rejected_without_a_panic(text in ".{0,80}") {
            prop_assert_eq!(text.parse::<Cursor>(), Err(InvalidCursor));
        }
    }

    #[test]
    fn semantics_13_rewinding_never_moves_a_cursor_forward() {
        let cursor = |places: [(u32, u64); 2]| {
            let at = |(shard, index)| (ShardId(shard), Position { index, place: 0 });
            Cursor { cluster_incarnation: 1, shards: places.map(at).into() }
        };
        let first = cursor([(0, 100), (1, 7)]);
        assert_eq!(first.clone().rewind_to(&cursor([(0, 90), (2, 1)])), cursor([(0, 90), (1, 7)]));
        assert_eq!(first.clone().rewind_to(&cursor([(0, 110), (1, 9)])), first);
    }

    #[test]
    fn a_changed_character_is_noticed() {
        let text = Cursor { cluster_incarnation: 1, shards: BTreeMap::new() }.to_string();
        let other = if text.starts_with('A') { 'B' } else { 'A' };
        assert!(format!("{other}{}", &text[1..]).parse::<Cursor>().is_err());
    }
}
