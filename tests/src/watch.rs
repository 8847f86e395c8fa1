//! A black-box watch client: server-sent events with the cursor as their id.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use eventsource_stream::Eventsource;
use futures_util::{Stream, StreamExt, stream::BoxStream};
use serde_json::Value;

/// One message of a watch.
#[derive(Debug, Clone)]
pub struct Change {
    /// `snapshot`, `synced`, `declared`, `updated`, `transition`, `removed`, `bookmark` or
    /// `overflow`.
    pub kind: String,
    /// The cursor for resuming after this message; absent on `snapshot` rows.
    pub cursor: Option<String>,
    /// The payload.
    pub data: Value,
}

impl Change {
    /// The id of the affected resource.
    #[must_use]
    pub fn resource_id(&self) -> Option<&str> {
        self.field("resource_id").as_str()
    }

    /// The reported health status.
    #[must_use]
    pub fn status(&self) -> Option<&str> {
        self.field("health_status").as_str()
    }

    /// The reason for the health status.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        self.field("reason").as_str()
    }

    /// The position among the resource's published events. CloudEvents encode it as a string.
    #[must_use]
    pub fn sequence(&self) -> Option<u64> {
        let sequence = &self.data["sequence"];
        sequence.as_u64().or_else(|| sequence.as_str()?.parse().ok())
    }

    /// Returns a field of the resource row, or of the event payload if the message is a CloudEvent.
    fn field(&self, name: &str) -> &Value {
        let payload = &self.data["data"]["infrastructure_status"];
        if payload.is_null() { &self.data[name] } else { &payload[name] }
    }
}

/// An open watch.
pub struct Watch {
    changes: BoxStream<'static, Result<Change>>,
}

impl Watch {
    pub(crate) fn new(response: reqwest::Response) -> Self {
        Self { changes: read(response).boxed() }
    }

    /// Returns the next message.
    ///
    /// # Errors
    ///
    /// Fails if the stream ends, breaks, or is idle for `limit`.
    pub async fn next(&mut self, limit: Duration) -> Result<Change> {
        match tokio::time::timeout(limit, self.changes.next()).await {
            Err(_) => bail!("no watch message for {limit:?}"),
            Ok(None) => bail!("the watch has ended"),
            Ok(Some(change)) => change,
        }
    }

    /// Returns the next message that `wanted` accepts, skipping others.
    ///
    /// # Errors
    ///
    /// Fails after `limit`, listing the skipped messages.
    pub async fn find(
        &mut self,
        limit: Duration,
        mut wanted: impl FnMut(&Change) -> bool,
    ) -> Result<Change> {
        let mut seen = Vec::new();
        let search = async {
            loop {
                let change = self.next(limit).await?;
                if wanted(&change) {
                    return Ok(change);
                }
                seen.push(format!("{} {}", change.kind, change.data));
            }
        };
        let found = tokio::time::timeout(limit, search).await;
        found
            .context("timed out")
            .and_then(|found| found)
            .with_context(|| format!("received instead:\n{}", seen.join("\n")))
    }

    /// Reads the snapshot, and returns its rows and the first cursor.
    ///
    /// # Errors
    ///
    /// Fails if `synced` does not arrive or a snapshot row has a cursor.
    pub async fn snapshot(&mut self, limit: Duration) -> Result<(Vec<Value>, String)> {
        let mut rows = Vec::new();
        loop {
            let change = self.next(limit).await?;
            match (change.kind.as_str(), change.cursor) {
                ("snapshot", None) => rows.push(change.data),
                ("synced", Some(cursor)) => return Ok((rows, cursor)),
                (kind, cursor) => bail!("{kind} with id {cursor:?} before the watch is synced"),
            }
        }
    }
}

fn read(response: reqwest::Response) -> impl Stream<Item = Result<Change>> + Send {
    response.bytes_stream().eventsource().map(|event| {
        let event = event.context("the watch stream failed")?;
        let data = serde_json::from_str(&event.data).unwrap_or(Value::String(event.data));
        let cursor = Some(event.id).filter(|id| !id.is_empty());
        Ok(Change { kind: event.event, cursor, data })
    })
}
