//! Splits an HTTP/2 response body into small chunks, so that the library buffers little of it, and records whether the
//! client reads them.
//!
//! The library polls for a chunk, waits until the client's window has space for part of it, and then polls for the
//! next.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};

use super::streams::StallTracker;

/// The default maximum frame size of HTTP/2.
const CHUNK_BYTES: usize = 16 * 1024;

type Next = Option<Result<Frame<Bytes>, axum::Error>>;

/// A response body split into chunks. With HTTP/1 it is passed through.
pub(super) struct ChunkedBody {
    body: Body,
    /// Remainder of a frame that was larger than a chunk.
    rest: Bytes,
    stall_tracker: Option<StallTracker>,
}

impl ChunkedBody {
    /// Wraps a body. Must be called in the task that will send it.
    pub(super) fn of(body: Body) -> Self {
        Self { body, rest: Bytes::new(), stall_tracker: StallTracker::current() }
    }

    fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<Next> {
        if self.rest.is_empty() {
            let next = ready!(Pin::new(&mut self.body).poll_frame(context));
            match next {
                Some(Ok(frame))
                    if frame.data_ref().is_some_and(|data| data.len() > CHUNK_BYTES) =>
                {
                    self.rest = frame.into_data().unwrap_or_default();
                }
                whole => return Poll::Ready(whole),
            }
        }
        let chunk = self.rest.split_to(self.rest.len().min(CHUNK_BYTES));
        // Copy the chunk: a slice would keep the whole buffer alive while the client leaves the last chunk unread.
        Poll::Ready(Some(Ok(Frame::data(Bytes::copy_from_slice(&chunk)))))
    }
}

impl HttpBody for ChunkedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Next> {
        if self.stall_tracker.is_none() {
            return Pin::new(&mut self.body).poll_frame(context);
        }
        let next = self.poll_chunk(context);
        if let Some(tracker) = &self.stall_tracker {
            tracker.set_waiting(next.is_ready());
        }
        next
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint() + SizeHint::with_exact(self.rest.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use axum::http::{HeaderMap, HeaderName, HeaderValue};
    use http_body_util::{BodyExt, Full};

    use super::*;

    const STATUS: HeaderName = HeaderName::from_static("grpc-status");

    /// Collects the chunks and trailers of a response.
    async fn collect_chunks(bytes: &Bytes) -> (Vec<Bytes>, HeaderMap) {
        let trailers = HeaderMap::from_iter([(STATUS, HeaderValue::from_static("0"))]);
        let body = Full::new(bytes.clone()).with_trailers(ready(Some(Ok(trailers))));
        let (mut body, mut chunks) = (ChunkedBody::of(Body::new(body)), Vec::new());
        loop {
            match body.frame().await.unwrap().unwrap().into_data() {
                Ok(chunk) => chunks.push(chunk),
                Err(last) => return (chunks, last.into_trailers().unwrap()),
            }
        }
    }

    #[tokio::test]
    async fn http_2_response_is_split_into_small_chunks() {
        for (size, count) in [(1, 1), (CHUNK_BYTES, 1), (CHUNK_BYTES + 1, 2), (5 * CHUNK_BYTES, 5)]
        {
            let bytes: Bytes = (0..=u8::MAX).cycle().take(size).collect();
            let (chunks, trailers) = StallTracker::default().scoped(collect_chunks(&bytes)).await;
            assert_eq!((chunks.len(), chunks.concat()), (count, bytes.to_vec()));
            assert_eq!(trailers[STATUS], "0");
        }
    }

    #[tokio::test]
    async fn http_1_response_is_unchanged() {
        let bytes = Bytes::from(vec![7; 5 * CHUNK_BYTES]);
        let (chunks, _) = collect_chunks(&bytes).await;
        assert_eq!(chunks, [bytes]);
    }

    #[tokio::test]
    async fn size_hint_and_end_of_stream_track_the_chunks() {
        let reported = async {
            let mut body = ChunkedBody::of(Body::from(vec![7; 2 * CHUNK_BYTES]));
            let mut reported = vec![(body.size_hint().exact(), body.is_end_stream())];
            while let Some(chunk) = body.frame().await {
                chunk.unwrap();
                reported.push((body.size_hint().exact(), body.is_end_stream()));
            }
            reported
        };
        let [whole, half] = [2 * CHUNK_BYTES as u64, CHUNK_BYTES as u64].map(Some);
        let expected = [(whole, false), (half, false), (Some(0), true)];
        assert_eq!(StallTracker::default().scoped(reported).await, expected);
    }
}
