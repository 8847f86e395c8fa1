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

use super::streams::Untaken;

/// The default maximum frame size of HTTP/2.
const PIECE: usize = 16 * 1024;

type Next = Option<Result<Frame<Bytes>, axum::Error>>;

/// A response body split into chunks. With HTTP/1 it is passed through.
pub(super) struct Portions {
    body: Body,
    /// Remainder of a frame that was larger than a chunk.
    rest: Bytes,
    untaken: Option<Untaken>,
}

impl Portions {
    /// Wraps a body. Must be called in the task that will send it.
    pub(super) fn of(body: Body) -> Self {
        Self { body, rest: Bytes::new(), untaken: Untaken::here() }
    }

    fn poll_piece(&mut self, context: &mut Context<'_>) -> Poll<Next> {
        if self.rest.is_empty() {
            let next = ready!(Pin::new(&mut self.body).poll_frame(context));
            match next {
                Some(Ok(frame)) if frame.data_ref().is_some_and(|data| data.len() > PIECE) => {
                    self.rest = frame.into_data().unwrap_or_default();
                }
                whole => return Poll::Ready(whole),
            }
        }
        let piece = self.rest.split_to(self.rest.len().min(PIECE));
        // Copy the chunk: a slice would keep the whole buffer alive while the client leaves the last chunk unread.
        Poll::Ready(Some(Ok(Frame::data(Bytes::copy_from_slice(&piece)))))
    }
}

impl HttpBody for Portions {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Next> {
        if self.untaken.is_none() {
            return Pin::new(&mut self.body).poll_frame(context);
        }
        let next = self.poll_piece(context);
        if let Some(untaken) = &self.untaken {
            untaken.note(next.is_ready());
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
    async fn handed_out(bytes: &Bytes) -> (Vec<Bytes>, HeaderMap) {
        let trailers = HeaderMap::from_iter([(STATUS, HeaderValue::from_static("0"))]);
        let body = Full::new(bytes.clone()).with_trailers(ready(Some(Ok(trailers))));
        let (mut body, mut pieces) = (Portions::of(Body::new(body)), Vec::new());
        loop {
            match body.frame().await.unwrap().unwrap().into_data() {
                Ok(piece) => pieces.push(piece),
                Err(last) => return (pieces, last.into_trailers().unwrap()),
            }
        }
    }

    #[tokio::test]
    async fn over_http_2_an_answer_comes_whole_and_in_small_pieces() {
        for (size, count) in [(1, 1), (PIECE, 1), (PIECE + 1, 2), (5 * PIECE, 5)] {
            let bytes: Bytes = (0..=u8::MAX).cycle().take(size).collect();
            let (pieces, trailers) = Untaken::default().known_to(handed_out(&bytes)).await;
            assert_eq!((pieces.len(), pieces.concat()), (count, bytes.to_vec()));
            assert_eq!(trailers[STATUS], "0");
        }
    }

    #[tokio::test]
    async fn over_http_1_an_answer_is_as_it_was() {
        let bytes = Bytes::from(vec![7; 5 * PIECE]);
        let (pieces, _) = handed_out(&bytes).await;
        assert_eq!(pieces, [bytes]);
    }

    #[tokio::test]
    async fn an_answer_says_how_long_it_is_and_ends_with_its_last_piece() {
        let told = async {
            let mut body = Portions::of(Body::from(vec![7; 2 * PIECE]));
            let mut told = vec![(body.size_hint().exact(), body.is_end_stream())];
            while let Some(piece) = body.frame().await {
                piece.unwrap();
                told.push((body.size_hint().exact(), body.is_end_stream()));
            }
            told
        };
        let [whole, half] = [2 * PIECE as u64, PIECE as u64].map(Some);
        let expected = [(whole, false), (half, false), (Some(0), true)];
        assert_eq!(Untaken::default().known_to(told).await, expected);
    }
}
