//! Encodes a watch as server-sent events.

use axum::body::Bytes;
use model::{HealthStatus, Kinds, Millis, cursor::Cursor};
use raft::{Change, Row};
use serde::Serialize;
use serde_json::json;

use super::{
    encoder::{EndReason, TOKEN_INVALID, TOO_SLOW, WatchEncoder},
    field_filter::FieldFilter,
    recent::SharedChange,
    select::Kind,
};
use crate::view::{Fields, resource_view};

#[derive(Serialize)]
struct ChangeView<R> {
    #[serde(flatten)]
    row: R,
    #[serde(skip_serializing_if = "Option::is_none")]
    previous_status: Option<HealthStatus>,
}

impl<R> ChangeView<R> {
    fn of(kind: Kind, change: &Change, row: R) -> Self {
        Self { row, previous_status: change.previous.filter(|_| kind == Kind::Transition) }
    }
}

/// Sets the client's reconnect delay to 2 seconds. It is appended to the first event, because many clients treat a
/// block with only `retry` as an event.
const RETRY_FIELD: &[u8] = b"retry: 2000\n\n";
/// A comment that keeps proxies from closing an idle stream.
const KEEPALIVE: &[u8] = b": alive\n\n";

/// Buffered events that have not been sent yet.
pub(super) struct SseEncoder {
    kinds: Kinds,
    field_filter: Option<FieldFilter>,
    written: Vec<u8>,
    /// True once the first event has been written.
    sent_retry: bool,
}

impl SseEncoder {
    /// Creates an encoder for the given fields of each resource, or for all of them.
    pub(super) fn new(kinds: Kinds, fields: Option<Fields>) -> Self {
        Self {
            kinds,
            field_filter: fields.map(FieldFilter::new),
            written: Vec::new(),
            sent_retry: false,
        }
    }

    fn push(&mut self, head: &[u8], data: &[u8]) {
        self.written.reserve(head.len() + data.len());
        self.written.extend_from_slice(head);
        self.written.extend_from_slice(data);
        if !std::mem::replace(&mut self.sent_retry, true) {
            // Replace the empty line that ends the event.
            self.written.pop();
            self.written.extend_from_slice(RETRY_FIELD);
        }
    }
}

impl WatchEncoder for SseEncoder {
    type Chunk = Bytes;

    fn should_send(&mut self, kind: Kind, shared: &SharedChange) -> bool {
        self.field_filter
            .as_mut()
            .is_none_or(|field_filter| field_filter.should_send(kind, &shared.change, self.kinds))
    }

    fn bytes(&self) -> usize {
        self.written.len()
    }

    fn row(&mut self, row: &Row) {
        let frame = match &self.field_filter {
            Some(field_filter) => {
                encode(Kind::Snapshot, None, &field_filter.fields.of(row, self.kinds))
            }
            None => encode(Kind::Snapshot, None, &resource_view(row, self.kinds)),
        };
        self.push(&frame, &[]);
    }

    fn checkpoint(&mut self, kind: Kind, cursor: &Cursor, age: Millis) {
        let id = cursor.to_string();
        let place = json!({ "cursor": id, "age_ms": age.0 });
        self.push(&encode(kind, Some(&id), &place), &[]);
    }

    fn change(&mut self, kind: Kind, cursor: &Cursor, shared: &SharedChange) {
        let id = shared.cursor_text(cursor);
        let Some(field_filter) = &self.field_filter else {
            return self.push(head(kind, Some(&id)).as_bytes(), shared.data(kind, self.kinds));
        };
        let view = ChangeView::of(
            kind,
            &shared.change,
            field_filter.fields.of(&shared.change.row, self.kinds),
        );
        self.push(&encode(kind, Some(&id), &view), &[]);
    }

    fn keepalive(&mut self) {
        self.written.extend_from_slice(KEEPALIVE);
    }

    fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.written).into()
    }

    fn end(&mut self, end_reason: &EndReason, place: Option<(&Cursor, Millis)>) -> Bytes {
        match end_reason {
            EndReason::Slow => overflow(TOO_SLOW),
            EndReason::Lost(error) => overflow(&error.to_string()),
            EndReason::Unauthenticated => overflow(TOKEN_INVALID),
            EndReason::Stopping => {
                if let Some((cursor, age)) = place {
                    self.checkpoint(Kind::Bookmark, cursor, age);
                }
                self.take()
            }
        }
    }
}

/// Encodes the data of a change, which all watches share. Each watch prepends its own [`head`].
pub(super) fn data(kind: Kind, change: &Change, kinds: Kinds) -> Bytes {
    let view = ChangeView::of(kind, change, resource_view(&change.row, kinds));
    let mut written = String::new();
    push_data(&mut written, &view);
    written.into()
}

/// Encodes the event that ends the watch with an error.
fn overflow(detail: &str) -> Bytes {
    encode(Kind::Overflow, None, &json!({ "detail": detail }))
}

fn encode(kind: Kind, id: Option<&str>, data: &impl Serialize) -> Bytes {
    let mut frame = head(kind, id);
    push_data(&mut frame, data);
    frame.into()
}

/// Returns the lines of an event that precede its data.
fn head(kind: Kind, id: Option<&str>) -> String {
    let name = kind.name();
    match id {
        Some(id) => ["event: ", name, "\nid: ", id, "\n"].concat(),
        None => format!("event: {name}\n"),
    }
}

fn push_data(frame: &mut String, data: &impl Serialize) {
    frame.push_str("data: ");
    // Compact JSON holds no line break, so one `data` line is the whole of it.
    frame.push_str(&serde_json::to_string(data).expect("views are maps with string keys"));
    frame.push_str("\n\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_one_event() {
        let cursor = Cursor::default();
        let mut sse_encoder = SseEncoder::new(Kinds::default(), None);
        sse_encoder.checkpoint(Kind::Synced, &cursor, Millis(7));
        assert_eq!(
            String::from_utf8(sse_encoder.take().to_vec()).unwrap(),
            format!(
                "event: synced\nid: {cursor}\ndata: {{\"age_ms\":7,\"cursor\":\"{cursor}\"}}\nretry: 2000\n\n"
            )
        );
        sse_encoder.checkpoint(Kind::Bookmark, &cursor, Millis(7));
        assert!(sse_encoder.take().ends_with(b"}\n\n"), "`retry` is sent only once");
        let text = String::from_utf8(overflow("a\nb").to_vec()).unwrap();
        assert_eq!(text, "event: overflow\ndata: {\"detail\":\"a\\nb\"}\n\n");
    }
}
