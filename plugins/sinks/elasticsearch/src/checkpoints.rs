//! Detects lost events by looking up the first and last document that a shard wrote to each index.
//!
//! A deleted index is created again by the next write, but without its first document. One that was restored from a
//! snapshot does not have its last. The checkpoints are the position in the sink's cursor, so they outlive a leader.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::STANDARD};
use client::clock::now;
use kit::sink::{SinkCursor, SinkError, SinkPosition};
use model::{Millis, Offset};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{
    documents::Document,
    indices::{Family, Index},
    lookup::{Lookup, look_up},
    server::Server,
};

/// The time for which a shard retains its events (SEMANTICS 9). An older index cannot be repaired.
const RETENTION: Millis = Millis::from_secs(7 * 86_400);
/// Two for each day that the retention touches. No more fit into the 1,024 bytes of a position.
const MAX_INDICES: usize = 16;

/// The checkpoints of one shard.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Checkpoints {
    /// The last acknowledged offset. A cursor is beyond it only if a reset has skipped events.
    offset: Offset,
    indices: BTreeMap<Index, Checkpoint>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Checkpoint {
    /// The offset before the first document.
    after: Offset,
    /// The ids of the first and the last document.
    ids: [uuid::Bytes; 2],
}

impl Checkpoints {
    /// Returns the checkpoints of a cursor and the offset up to which the server holds all events.
    pub(crate) async fn resume(
        server: &Server,
        cursor: &SinkCursor,
    ) -> Result<(Self, Offset), SinkError> {
        let stored = cursor.position.as_deref().and_then(Self::decode);
        let (mut checkpoints, mut held) = (stored.unwrap_or_default(), cursor.offset);
        checkpoints.prune();
        for index in checkpoints.damaged(server).await? {
            let removed = checkpoints.indices.remove(&index);
            // A repair would send the events that an operator has just skipped.
            if let Some(checkpoint) = removed.filter(|_| cursor.offset <= checkpoints.offset) {
                held = held.min(checkpoint.after);
            }
        }
        checkpoints.indices.retain(|_, checkpoint| checkpoint.after < held);
        Ok((checkpoints, held))
    }

    /// Records stored documents, which are in the order of their offsets.
    pub(crate) fn record(&mut self, documents: &[Document]) {
        for Document { index, id, offset, .. } in documents {
            let (after, id) = (Offset(offset.0.saturating_sub(1)), id.into_bytes());
            self.indices.entry(*index).or_insert(Checkpoint { after, ids: [id; 2] }).ids[1] = id;
        }
        self.prune();
    }

    /// Drops the checkpoints of indices whose events have all expired.
    pub(crate) fn prune(&mut self) {
        let oldest = Index::at(Family::Events, now().minus(RETENTION));
        self.indices.retain(|index, _| *index >= oldest);
        while self.indices.len() > MAX_INDICES {
            self.indices.pop_first();
        }
    }

    /// Moves to an offset, and returns the position to store in the cursor.
    pub(crate) fn advance(&mut self, offset: Offset) -> SinkPosition {
        self.offset = offset;
        let bytes = postcard::to_vec(self).ok();
        SinkPosition { offset, position: bytes.map(|bytes| STANDARD.encode(bytes)) }
    }

    fn decode(position: &str) -> Option<Self> {
        postcard::from_bytes(&STANDARD.decode(position).ok()?).ok()
    }

    /// Returns the indices that have lost documents. One that is closed or unavailable has not.
    pub(crate) async fn damaged(&self, server: &Server) -> Result<Vec<Index>, SinkError> {
        let wanted = self.indices.iter().flat_map(|(index, checkpoint)| {
            checkpoint.ids.map(|id| (*index, Uuid::from_bytes(id)))
        });
        let docs = look_up(server, wanted.collect()).await?;
        let is_lost = |one: &Lookup| {
            one.found == Some(false) || one.error.kind == "index_not_found_exception"
        };
        let pairs = self.indices.keys().zip(docs.chunks(2));
        Ok(pairs.filter(|(_, pair)| pair.iter().any(is_lost)).map(|(index, _)| *index).collect())
    }
}
