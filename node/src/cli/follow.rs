//! Follows the stream of changes through disconnects.
//!
//! Invariant: after a disconnect it resumes where it was; where it cannot, it says so.

use std::{ops::ControlFlow, time::Duration};

use eventsource_stream::{Event, Eventsource};
use futures_util::StreamExt;
use model::Backoff;
use reqwest::StatusCode;
use serde_json::Value;

use super::{
    client::{Client, Query},
    error::CliError,
    output::note,
    rows::text,
    text::printable,
};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));

/// One line of the stream.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    /// `snapshot`, `declared`, `updated`, `transition` or `removed`.
    pub(crate) kind: String,
    /// Where to resume after it; none on `snapshot` rows.
    pub(crate) cursor: Option<String>,
    /// What it tells.
    pub(crate) data: Value,
}

/// Calls `take` for every change after a place, or for all rows and then every change, until the process is interrupted
/// or `take` fails.
///
/// # Errors
/// Where the first connection fails, the node refuses the question, or `take` fails.
pub(crate) async fn follow(
    client: &Client,
    query: &Query,
    cursor: Option<String>,
    mut take: impl FnMut(Change) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut place = Place { cursor, is_cut_off: false };
    let mut backoff = BACKOFF;
    let mut first = true;
    loop {
        match client.watch(query, place.cursor.as_deref()).await {
            Ok(response) => {
                if !first {
                    note(if place.cursor.is_some() {
                        "connected again"
                    } else {
                        "connected again, from the start"
                    });
                }
                first = false;
                let mut events = response.bytes_stream().eventsource();
                while let Some(Ok(event)) = events.next().await {
                    if place.advance(event, &mut take)?.is_break() {
                        break;
                    }
                    backoff.reset();
                }
                note(&format!("{} has ended the connection", client.shown()));
            }
            Err(CliError::Refused(refusal)) if refusal.status == StatusCode::GONE => {
                note("the node no longer keeps all changes since then; some are missing here");
                place.cursor = None;
            }
            Err(CliError::Refused(refusal)) if first || !is_passing(refusal.status) => {
                return Err(CliError::Refused(refusal));
            }
            Err(error) if first => return Err(error),
            Err(error) => note(error.to_string().lines().next().unwrap_or_default()),
        }
        let pause = backoff.next_delay();
        note(&format!("trying again in {} ms", pause.as_millis()));
        tokio::time::sleep(pause).await;
    }
}

/// Whether another try may be answered: where many come back at once, some wait for a place.
fn is_passing(status: StatusCode) -> bool {
    status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
}

/// How far the stream was read.
struct Place {
    cursor: Option<String>,
    /// Whether the node lacked what a majority of some shard has when it was heard of last.
    is_cut_off: bool,
}

/// A node that lacks what others have for so long is told of.
const CUT_OFF_MS: u64 = 3_000;

impl Place {
    /// Says so where what is shown may be old, and again where it no longer is.
    fn note_age(&mut self, data: &str) {
        let data: Value = serde_json::from_str(data).unwrap_or_default();
        let age = data["age_ms"].as_u64().unwrap_or_default();
        let is_cut_off = age >= CUT_OFF_MS;
        if is_cut_off != self.is_cut_off {
            note(&match is_cut_off {
                true => format!(
                    "the node may lack what changed in the last {} s: it is cut off, behind, or its disk is full; ask another",
                    age / 1_000
                ),
                false => "the node has everything again".to_owned(),
            });
        }
        self.is_cut_off = is_cut_off;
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
        // Only what was taken is behind us.
        self.cursor = cursor.or(self.cursor.take());
        Ok(ControlFlow::Continue(()))
    }
}
