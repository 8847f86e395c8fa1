//! Errors that end a publisher session.

use std::time::Duration;

use kit::sink::SinkError;
use model::{Offset, ShardId};
use raft::{ProposeError, ReadError};

/// The remedy for a shard that was rolled back to an earlier state.
const ROLLBACK_REMEDY: &str = "restore the data directory, start a single node once with --accept-data-loss, or point the sink at a new \
 destination";

#[derive(Debug, thiserror::Error)]
pub(super) enum PublishError {
    #[error(transparent)]
    Sink(#[from] SinkError),
    #[error("{sink} has not responded for {} s; retrying", .waited.as_secs())]
    TimedOut { sink: String, waited: Duration },
    #[error(
        "{sink} acknowledged offset {held} of shard {shard}, but was only sent events up to {sent}"
    )]
    NeverSent { sink: String, shard: ShardId, held: Offset, sent: Offset },
    #[error(
        "{sink} has shard {shard} up to offset {held}, but the shard ends at {head}: the shard has lost \
         acknowledged events; {ROLLBACK_REMEDY}"
    )]
    Ahead { sink: String, shard: ShardId, held: Offset, head: Offset },
    #[error(
        "{sink} has a different event at offset {held} than shard {shard}: the shard has lost acknowledged \
         events; {ROLLBACK_REMEDY}"
    )]
    Diverged { sink: String, shard: ShardId, held: Offset },
    #[error(
        "the outbox of shard {shard} is missing offset {offset}; restore the node's data directory"
    )]
    Missing { shard: ShardId, offset: Offset },
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("cannot store the cursor because shard {0} has no quorum; retrying")]
    NoQuorum(ShardId),
    #[error(
        "another publisher of shard {shard} has started, or the sink was reset; starting a new session"
    )]
    Outdated { shard: ShardId },
    #[error("the cursor update was rejected: {0}")]
    Cursor(String),
}
