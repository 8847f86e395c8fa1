//! Decodes the events of a watch, one per line.
//!
//! kube's decoder does not return a line that it cannot decode, so tolerating an unreadable field would mean buffering
//! every field of every object.

use std::io::ErrorKind;

use futures_util::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, Stream, stream};
use kube::core::{Status, WatchEvent};
use serde::Deserialize;
use serde_json::Value;

use super::Item;
use crate::api_error::ApiError;

/// Several times the API server's limit for a request body, 3 MiB, since JSON is larger than the stored object.
const MAX_EVENT_BYTES: u64 = 32 << 20;

/// Returns the events in a response body. A truncated last line is dropped, and the next watch gets it again.
pub(crate) fn events<T: Item>(
    body: impl AsyncBufRead,
    classify: impl Fn(kube::Error) -> ApiError + Copy,
) -> impl Stream<Item = Result<WatchEvent<T>, ApiError>> {
    stream::try_unfold(Box::pin(body), move |mut body| async move {
        let mut line = Vec::new();
        while line.trim_ascii().is_empty() {
            line.clear();
            match (&mut body).take(MAX_EVENT_BYTES).read_until(b'\n', &mut line).await {
                Ok(0) => return Ok(None),
                Ok(bytes) if bytes as u64 == MAX_EVENT_BYTES => {
                    let limit = MAX_EVENT_BYTES >> 20;
                    return Err(ApiError::Remote(format!("a watch event exceeds {limit} MiB")));
                }
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(None),
                Err(error) => return Err(classify(kube::Error::ReadEvents(error))),
            }
        }
        if let Some(event) = decode_change(&line) {
            return Ok(Some((event, body)));
        }
        match serde_json::from_slice(&line) {
            Ok(event) => Ok(Some((decode_tolerantly(event)?, body))),
            Err(error) if error.is_eof() => Ok(None),
            Err(error) => {
                let status = serde_json::from_slice::<Box<Status>>(&line);
                Err(classify(status.map_or(kube::Error::SerdeError(error), kube::Error::Api)))
            }
        }
    })
}

/// An event about an object. Decoding [`WatchEvent`] would compile a second, buffering decoder for each kind.
#[derive(Deserialize)]
struct Change<T> {
    r#type: ChangeType,
    object: T,
}

#[derive(Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum ChangeType {
    Added,
    Modified,
    Deleted,
}

/// Returns `None` for bookmarks, errors and unreadable objects.
fn decode_change<T: Item>(line: &[u8]) -> Option<WatchEvent<T>> {
    let change: Change<T> = serde_json::from_str(str::from_utf8(line).ok()?).ok()?;
    if !change.object.has_name() {
        return None;
    }
    Some(match change.r#type {
        ChangeType::Added => WatchEvent::Added(change.object),
        ChangeType::Modified => WatchEvent::Modified(change.object),
        ChangeType::Deleted => WatchEvent::Deleted(change.object),
    })
}

fn decode_tolerantly<T: Item>(event: WatchEvent<Value>) -> Result<WatchEvent<T>, ApiError> {
    let nameless = || ApiError::Remote("the watch returned an object without a name".to_owned());
    let decode = |manifest| T::decode(manifest).ok_or_else(nameless);
    Ok(match event {
        WatchEvent::Added(manifest) => WatchEvent::Added(decode(manifest)?),
        WatchEvent::Modified(manifest) => WatchEvent::Modified(decode(manifest)?),
        WatchEvent::Deleted(manifest) => WatchEvent::Deleted(decode(manifest)?),
        WatchEvent::Bookmark(mark) => WatchEvent::Bookmark(mark),
        WatchEvent::Error(status) => WatchEvent::Error(status),
    })
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, io};

    use super::*;
    use crate::{Object, nodes::Node};

    async fn read(body: impl AsyncBufRead) -> Vec<String> {
        let events = events::<Object<Node>>(body, |error| ApiError::Remote(error.to_string()));
        let described = events.map(|event| match event {
            Ok(WatchEvent::Added(node)) if node.unreadable.is_some() => {
                format!("unreadable {}", node.name)
            }
            Ok(WatchEvent::Added(node)) => node.name.to_string(),
            Ok(other) => format!("{other:?}"),
            Err(error) => error.text().to_owned(),
        });
        described.collect().await
    }

    #[tokio::test]
    async fn an_unreadable_or_truncated_event_does_not_affect_the_others() {
        let body = br#"{"type":"ADDED","object":{"metadata":{"name":"a"},"spec":7}}

            {"object":{"metadata":{"name":"b"}},"type":"ADDED"}
            {"type":"ADDED","object":{"metadata":{"name":"c"#;
        assert_eq!(read(&body[..]).await, ["unreadable node:a", "node:b"]);
    }

    #[tokio::test]
    async fn a_nameless_or_endless_event_is_an_error() {
        let nameless = br#"{"type":"ADDED","object":{}}"#;
        assert_eq!(read(&nameless[..]).await, ["the watch returned an object without a name"]);
        let endless = io::Cursor::new(vec![b'x'; 33 << 20]);
        assert_eq!(read(endless).await, ["a watch event exceeds 32 MiB"]);
    }
}
