//! Follows the watch stream and reconnects after disconnects.
//!
//! Invariant: the stream resumes at its last cursor. If that is impossible, a note is printed.

use std::{ops::ControlFlow, time::Duration};

use eventsource_stream::{Event, Eventsource};
use futures_util::StreamExt;
use model::Backoff;
use reqwest::StatusCode;
use serde_json::Value;

use crate::{
    client::{Client, Query},
    error::CliError,
    output::note,
    rows::text,
    text::printable,
};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));

/// One event of the stream.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    /// `snapshot`, `declared`, `updated`, `transition` or `removed`.
    pub(crate) kind: String,
    /// The cursor for resuming after this event; `None` for `snapshot` rows.
    pub(crate) cursor: Option<String>,
    /// The payload.
    pub(crate) data: Value,
}

/// Calls `take` for every change after `cursor`, or without a cursor for all rows and then every change. Runs until the
/// process is interrupted or `take` fails.
///
/// # Errors
///
/// The first connection fails, the node rejects the request, or `take` fails.
pub(crate) async fn follow(
    client: &Client,
    query: &Query,
    cursor: Option<String>,
    mut take: impl FnMut(Change) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut position = StreamPosition { cursor, is_stale: false };
    let mut backoff = BACKOFF;
    let mut first = true;
    loop {
        match client.watch(query, position.cursor.as_deref()).await {
            Ok(response) => {
                if !first {
                    note(if position.cursor.is_some() {
                        "reconnected"
                    } else {
                        "reconnected, starting from a new snapshot"
                    });
                }
                first = false;
                let mut events = response.bytes_stream().eventsource();
                while let Some(Ok(event)) = events.next().await {
                    if position.advance(event, &mut take)?.is_break() {
                        break;
                    }
                    backoff.reset();
                }
                note(&format!("{} closed the connection", client.display_url()));
            }
            Err(CliError::Api(rejection)) if rejection.status == StatusCode::GONE => {
                note(
                    "the node no longer retains all changes since the disconnect; some are missing from this output",
                );
                position.cursor = None;
            }
            Err(CliError::Api(rejection)) if first || !is_retryable(rejection.status) => {
                return Err(CliError::Api(rejection));
            }
            Err(error) if first => return Err(error),
            Err(error) => note(error.to_string().lines().next().unwrap_or_default()),
        }
        let pause = backoff.next_delay();
        note(&format!("retrying in {} ms", pause.as_millis()));
        tokio::time::sleep(pause).await;
    }
}

/// Returns true if a retry may succeed. When many clients reconnect at once, some are rate limited.
fn is_retryable(status: StatusCode) -> bool {
    status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
}

/// The client's position in the stream.
struct StreamPosition {
    cursor: Option<String>,
    /// True if the node last reported that it lags behind the quorum of some shard.
    is_stale: bool,
}

/// The lag at which the user is warned.
const STALE_AFTER_MS: u64 = 3_000;

impl StreamPosition {
    /// Prints a note when the stream becomes stale, and when it recovers.
    fn note_age(&mut self, data: &str) {
        let data: Value = serde_json::from_str(data).unwrap_or_default();
        let age = data["age_ms"].as_u64().unwrap_or_default();
        let is_stale = age >= STALE_AFTER_MS;
        if is_stale != self.is_stale {
            note(&match is_stale {
                true => format!(
                    "changes of the last {} s may be missing: the node is partitioned, lagging or out of disk \
                     space; use another node",
                    age / 1_000
                ),
                false => "the node has caught up".to_owned(),
            });
        }
        self.is_stale = is_stale;
    }

    fn advance(
        &mut self,
        event: Event,
        take: &mut impl FnMut(Change) -> Result<(), CliError>,
    ) -> Result<ControlFlow<()>, CliError> {
        let cursor = Some(event.id).filter(|id| !id.is_empty());
        match event.event.as_str() {
            "overflow" => {
                let data: Value = serde_json::from_str(&event.data).unwrap_or_default();
                note(&printable(text(&data, "detail")));
                return Ok(ControlFlow::Break(()));
            }
            "synced" | "bookmark" => self.note_age(&event.data),
            kind => {
                let data = serde_json::from_str(&event.data).unwrap_or(Value::String(event.data));
                take(Change { kind: kind.to_owned(), cursor: cursor.clone(), data })?;
            }
        }
        // Advance the cursor only after the event was handled.
        self.cursor = cursor.or(self.cursor.take());
        Ok(ControlFlow::Continue(()))
    }
}
