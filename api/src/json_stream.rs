//! Streams long JSON arrays, serializing them while they are sent.
//!
//! Invariant: however slow the client is, a response holds only one chunk of text and the items not yet serialized.

use axum::{
    body::{Body, Bytes},
    http::{HeaderValue, StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use futures_util::stream;

/// Target size of a chunk, in bytes. The last item may exceed it.
const CHUNK_BYTES: usize = 64 * 1024;

/// Builds a response with a JSON array, using `write` for each item. An array that fits into one chunk gets a
/// `Content-Length`.
pub(crate) fn array<T, W>(items: Vec<T>, write: W) -> Response
where
    T: Send + 'static,
    W: Fn(&mut Vec<u8>, &T) -> serde_json::Result<()> + Send + 'static,
{
    let mut chunks = Chunks { items: items.into_iter(), write, at: At::Begin };
    let body = match chunks.next() {
        // Nothing has been sent yet, so an error can still set the status code.
        None | Some(Err(_)) => return StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        Some(Ok(all)) if matches!(chunks.at, At::End) => Body::from(all),
        Some(Ok(first)) => {
            Body::from_stream(stream::iter(std::iter::once(Ok(first)).chain(chunks)))
        }
    };
    ([(CONTENT_TYPE, HeaderValue::from_static("application/json"))], body).into_response()
}

struct Chunks<T, W> {
    items: std::vec::IntoIter<T>,
    write: W,
    at: At,
}

/// Position in the array.
#[derive(Clone, Copy)]
enum At {
    Begin,
    Item,
    End,
}

impl<T, W: Fn(&mut Vec<u8>, &T) -> serde_json::Result<()>> Iterator for Chunks<T, W> {
    type Item = serde_json::Result<Bytes>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut chunk = Vec::new();
        while !matches!(self.at, At::End) && chunk.len() < CHUNK_BYTES {
            if let Err(error) = self.step(&mut chunk) {
                self.at = At::End;
                return Some(Err(error));
            }
        }
        (!chunk.is_empty()).then(|| Ok(chunk.into()))
    }
}

impl<T, W: Fn(&mut Vec<u8>, &T) -> serde_json::Result<()>> Chunks<T, W> {
    /// Writes one item, or the closing bracket.
    fn step(&mut self, chunk: &mut Vec<u8>) -> serde_json::Result<()> {
        let (before, after) = match (self.at, self.items.as_slice().is_empty()) {
            (At::Begin, _) => (&b"["[..], At::Item),
            (At::Item | At::End, false) => (&b","[..], At::Item),
            (At::Item | At::End, true) => (&b"]"[..], At::End),
        };
        chunk.extend_from_slice(before);
        self.at = after;
        match self.items.next() {
            Some(item) => (self.write)(chunk, &item),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::body::HttpBody;
    use http_body_util::BodyExt;
    use serde_json::{Value, json};

    use super::*;

    fn written(items: Vec<Value>) -> Response {
        array(items, |chunk, item| serde_json::to_writer(chunk, item))
    }

    async fn read(response: Response) -> Value {
        let body = response.into_body().collect().await.unwrap().to_bytes();
        serde_json::from_slice(&body).unwrap()
    }

    #[tokio::test]
    async fn array_round_trips_for_any_number_and_size_of_items() {
        for count in [0, 1, 2, 3_000] {
            let items: Vec<Value> =
                (0..count).map(|n| json!({"n": n, "t": "x".repeat(n)})).collect();
            assert_eq!(read(written(items.clone())).await, Value::Array(items), "{count}");
        }
        let huge = vec![json!("x".repeat(CHUNK_BYTES)), json!(1)];
        assert_eq!(read(written(huge.clone())).await, Value::Array(huge));
    }

    #[tokio::test]
    async fn short_array_has_a_length_and_long_array_is_chunked() {
        let short = written(vec![json!(1), json!(2)]).into_body();
        assert_eq!(short.size_hint().exact(), Some(5));
        let mut long = written(vec![json!("x".repeat(1_000)); 1_000]).into_body();
        assert_eq!(long.size_hint().exact(), None);
        let mut chunks = 0;
        while let Some(frame) = long.frame().await {
            assert!(frame.unwrap().data_ref().unwrap().len() < CHUNK_BYTES + 1_004);
            chunks += 1;
        }
        assert_eq!(chunks, 16);
    }

    #[tokio::test]
    async fn serialization_error_never_yields_a_truncated_array() {
        let fails = |chunk: &mut Vec<u8>, n: &usize| {
            chunk.resize(chunk.len() + *n, b' ');
            (*n > 0).then_some(()).ok_or_else(|| serde::ser::Error::custom("zero"))
        };
        assert_eq!(array(vec![0], fails).status(), StatusCode::INTERNAL_SERVER_ERROR);
        let late = array(vec![CHUNK_BYTES, 0], fails);
        assert_eq!(late.status(), StatusCode::OK);
        assert!(late.into_body().collect().await.is_err());
    }
}
