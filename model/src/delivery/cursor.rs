//! The replicated position up to which a sink has acknowledged a shard's events.

use serde::{Deserialize, Serialize};

use crate::Offset;

/// The cursor of one sink in one shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkCursor<P> {
    /// Incremented when an operator resets the sink. Messages of other epochs are ignored.
    pub epoch: u64,
    /// Incremented whenever a publisher starts. Changes from other sessions are rejected.
    pub session: u64,
    /// Every event up to this offset is acknowledged or was skipped by a reset.
    pub offset: Offset,
    /// The position of a message that the sink held at that time. Everything sent beyond `offset` in this epoch comes
    /// after it. `None` if the sink has acknowledged nothing yet.
    pub position: Option<P>,
}

/// A change to a cursor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change<P> {
    /// Starts a new session for a publisher.
    Take {
        /// The session that the publisher last read from the cursor.
        after: u64,
    },
    /// Records the sink's position: forward, or backward after a loss. The next one may be proposed only once the
    /// outcome of this one is known.
    Tell {
        /// The session.
        session: u64,
        /// The sink holds every event up to this offset.
        offset: Offset,
        /// See [`SinkCursor::position`].
        position: Option<P>,
    },
    /// Moves the cursor at an operator's request, to resend or skip events. The position is preserved as evidence of
    /// what the sink held.
    Reset {
        /// Every event up to this offset counts as acknowledged.
        offset: Offset,
    },
}

/// The error for a change from a session that a newer one has fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("session {0} of the sink's cursor is over")]
pub struct StaleSession(pub u64);

/// The cursor of a sink that holds no events.
impl<P> Default for SinkCursor<P> {
    fn default() -> Self {
        Self { epoch: 0, session: 0, offset: Offset(0), position: None }
    }
}

impl<P> SinkCursor<P> {
    /// Applies a change, in the order of the shard's log.
    ///
    /// # Errors
    ///
    /// The change is from a fenced session; the cursor is unchanged.
    pub fn change(&mut self, change: Change<P>) -> Result<(), StaleSession> {
        match change {
            Change::Take { after: session } | Change::Tell { session, .. }
                if session != self.session =>
            {
                return Err(StaleSession(session));
            }
            Change::Take { .. } => self.session = self.session.saturating_add(1),
            Change::Tell { offset, position, .. } => {
                (self.offset, self.position) = (offset, position);
            }
            Change::Reset { offset } => {
                // The epoch only has to differ, so it may wrap.
                self.epoch = self.epoch.wrapping_add(1);
                (self.session, self.offset) = (self.session.saturating_add(1), offset);
            }
        }
        Ok(())
    }
}
