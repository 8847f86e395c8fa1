//! Encodes a watch as gRPC messages.

mod stall;

use api_types::v1::{self, WatchMessage};
use axum::body::Bytes;
use model::{HealthStatus, Kinds, Millis, cursor::Cursor};
use prost::Message as _;
use raft::Row;
use tonic::Status;

use super::encode;
use crate::{
    error::{ApiError, Kind},
    watch::{EndReason, SharedChange, TOKEN_INVALID, TOO_SLOW, WatchEncoder, WatchKind},
};

pub(super) use stall::StallGuardedStream;

/// Buffered messages that have not been sent yet.
#[derive(Default)]
pub(super) struct Messages {
    kinds: Kinds,
    waiting: Vec<Result<WatchMessage, Status>>,
    bytes: usize,
}

impl Messages {
    pub(super) fn new(kinds: Kinds) -> Self {
        Self { kinds, ..Self::default() }
    }

    fn push(&mut self, message: WatchMessage) {
        self.bytes += message.encoded_len();
        self.waiting.push(Ok(message));
    }
}

impl WatchEncoder for Messages {
    type Chunk = Vec<Result<WatchMessage, Status>>;

    fn bytes(&self) -> usize {
        self.bytes
    }

    fn row(&mut self, row: &Row) {
        let resource = Some(encode_resource(row, self.kinds));
        self.push(WatchMessage { resource, ..message(WatchKind::Snapshot, None) });
    }

    fn checkpoint(&mut self, kind: WatchKind, cursor: &Cursor, age: Millis) {
        let age = Some(encode::duration(age));
        self.push(WatchMessage { age, ..message(kind, Some(cursor)) });
    }

    fn change(&mut self, kind: WatchKind, cursor: &Cursor, shared: &SharedChange) {
        let resource = Some(shared.message(|row| encode_resource(row, self.kinds)).clone());
        let previous = shared.change.previous.filter(|_| kind == WatchKind::Transition);
        let previous_status =
            previous.map_or(0, |status: HealthStatus| encode::health(status).into());
        let cursor = shared.cursor_text(cursor).into_owned();
        self.push(WatchMessage { cursor, resource, previous_status, ..message(kind, None) });
    }

    /// Does nothing: the HTTP/2 connection has its own keepalive.
    fn keepalive(&mut self) {}

    fn take(&mut self) -> Self::Chunk {
        self.bytes = 0;
        std::mem::take(&mut self.waiting)
    }

    fn end(&mut self, end_reason: &EndReason, place: Option<(&Cursor, Millis)>) -> Self::Chunk {
        let error = match end_reason {
            EndReason::Slow => ApiError::new(Kind::TooManyRequests, TOO_SLOW),
            EndReason::Lost(error) => ApiError::from(error.clone()),
            EndReason::Unauthenticated => ApiError::new(Kind::Unauthenticated, TOKEN_INVALID),
            EndReason::Stopping => {
                if let Some((cursor, age)) = place {
                    self.checkpoint(WatchKind::Bookmark, cursor, age);
                }
                let detail = "the node is stopping; resume on another node with the last cursor";
                ApiError::new(Kind::Unavailable, detail)
            }
        };
        // Buffered messages are flushed only on shutdown; a slow client loses them.
        let mut last =
            if matches!(end_reason, EndReason::Stopping) { self.take() } else { Vec::new() };
        last.push(Err(error.into()));
        last
    }
}

fn message(kind: WatchKind, cursor: Option<&Cursor>) -> WatchMessage {
    let cursor = cursor.map(ToString::to_string).unwrap_or_default();
    WatchMessage {
        kind: to_proto_kind(kind).into(),
        cursor,
        resource: None,
        previous_status: 0,
        age: None,
    }
}

fn encode_resource(row: &Row, kinds: Kinds) -> Bytes {
    encode::resource(row, kinds).encode_to_vec().into()
}

const fn to_proto_kind(kind: WatchKind) -> v1::WatchKind {
    match kind {
        WatchKind::Snapshot => v1::WatchKind::Snapshot,
        WatchKind::Synced => v1::WatchKind::Synced,
        WatchKind::Declared => v1::WatchKind::Declared,
        WatchKind::Updated => v1::WatchKind::Updated,
        WatchKind::Transition => v1::WatchKind::Transition,
        WatchKind::Removed => v1::WatchKind::Removed,
        WatchKind::Bookmark => v1::WatchKind::Bookmark,
        // Overflow is reported as a status in gRPC.
        WatchKind::Overflow => v1::WatchKind::Unspecified,
    }
}
