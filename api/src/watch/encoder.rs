//! The encoding of a watch's messages: server-sent events, gRPC or GraphQL.

use model::{Millis, cursor::Cursor};
use raft::{ReadError, Row};

use super::{recent::SharedChange, select::Kind};

/// Encodes and buffers the messages of a watch.
pub(crate) trait WatchEncoder: Send + 'static {
    /// A batch of encoded messages.
    type Chunk: Send;

    /// Returns true if a change must be sent to this client.
    fn should_send(&mut self, _: Kind, _: &SharedChange) -> bool {
        true
    }

    /// Returns the approximate size of the buffer, in bytes.
    fn bytes(&self) -> usize;

    /// Adds a row of the snapshot. It has no cursor, because a watch cannot resume in the middle of a snapshot.
    fn row(&mut self, row: &Row);

    /// Adds `synced` or `bookmark`: everything up to `cursor` has been sent, and the node's data is at most `age` old.
    fn checkpoint(&mut self, kind: Kind, cursor: &Cursor, age: Millis);

    /// Adds a change, with the cursor after it.
    fn change(&mut self, kind: Kind, cursor: &Cursor, shared: &SharedChange);

    /// Adds a keepalive.
    fn keepalive(&mut self);

    /// Takes all buffered messages.
    fn take(&mut self) -> Self::Chunk;

    /// Returns the final messages. During a snapshot, there is no position to resume from.
    fn end(&mut self, end_reason: &EndReason, place: Option<(&Cursor, Millis)>) -> Self::Chunk;
}

/// The reason why a watch ends.
#[derive(Debug)]
pub(crate) enum EndReason {
    /// The client is too slow.
    Slow,
    /// The node is stopping.
    Stopping,
    /// The changes can no longer be read.
    Lost(ReadError),
    /// The client's credentials are no longer valid.
    Unauthenticated,
}

/// Message for a client whose credentials are no longer valid.
pub(crate) const TOKEN_INVALID: &str =
    "the token was revoked or has expired; reconnect with a valid token";

/// Message for a client that is too slow.
pub(crate) const TOO_SLOW: &str =
    "the client is too slow; reconnect with the last cursor that was received";
