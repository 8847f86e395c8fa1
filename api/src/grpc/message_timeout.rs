//! Ends a stream if its client starts a message and does not finish it, because the partial message stays in memory.
//!
//! A message consists of a compression flag (1 byte), a length (4 bytes) and the payload (gRPC over HTTP/2,
//! `Length-Prefixed-Framing`).

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::time::{Sleep, sleep};
use tonic::Status;

const PREFIX_BYTES: usize = 5;

/// A request body that enforces a timeout per message.
pub(super) struct MessageTimeoutBody {
    body: Body,
    message: Framing,
    timeout: Duration,
    /// Deadline of the message in progress.
    deadline: Option<Pin<Box<Sleep>>>,
}

/// Framing state of the current message.
#[derive(Default)]
struct Framing {
    head: [u8; PREFIX_BYTES],
    of_head: usize,
    missing: usize,
}

impl MessageTimeoutBody {
    pub(super) fn new(body: Body, time_limit: Duration) -> Self {
        Self { body, message: Framing::default(), timeout: time_limit, deadline: None }
    }
}

impl HttpBody for MessageTimeoutBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Ready(Some(Ok(frame))) => {
                if frame.data_ref().is_some_and(|data| self.message.consume(data)) {
                    self.deadline = None;
                }
                Poll::Ready(Some(Ok(frame)))
            }
            Poll::Pending if self.message.is_partial() => {
                let time_limit = self.timeout;
                let deadline = self.deadline.get_or_insert_with(|| Box::pin(sleep(time_limit)));
                ready!(deadline.as_mut().poll(context));
                let detail =
                    format!("a message was started but not finished within {time_limit:?}");
                Poll::Ready(Some(Err(axum::Error::new(Status::deadline_exceeded(detail)))))
            }
            other => other,
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Framing {
    /// Consumes received bytes. Returns true if they completed a message.
    fn consume(&mut self, mut bytes: &[u8]) -> bool {
        let mut finished = false;
        while let Some((first, others)) = bytes.split_first() {
            if self.missing > 0 {
                let taken = self.missing.min(bytes.len());
                self.missing -= taken;
                bytes = &bytes[taken..];
            } else {
                self.head[self.of_head] = *first;
                self.of_head += 1;
                bytes = others;
                if self.of_head < PREFIX_BYTES {
                    continue;
                }
                let [_, length @ ..] = self.head;
                (self.of_head, self.missing) = (0, u32::from_be_bytes(length) as usize);
            }
            finished |= self.missing == 0;
        }
        finished
    }

    fn is_partial(&self) -> bool {
        self.of_head > 0 || self.missing > 0
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, stream};
    use http_body_util::BodyExt;

    use super::*;

    #[test]
    fn message_boundaries_are_found_for_any_frame_size() {
        let sent =
            [&[0, 0, 0, 0, 2, 7, 7][..], &[0, 0, 0, 0, 0], &[1, 0, 0, 1, 0], &[9; 256]].concat();
        for chunk in 1..sent.len() {
            let mut framing = Framing::default();
            let finished = sent.chunks(chunk).filter(|bytes| framing.consume(bytes)).count();
            assert!(!framing.is_partial() && (1..=3).contains(&finished), "{chunk}");
        }
        let mut framing = Framing::default();
        assert!(!framing.consume(&sent[..6]) && framing.is_partial());
    }

    #[tokio::test(start_paused = true)]
    async fn incomplete_message_times_out_but_idle_stream_does_not() {
        let reported = |bytes: &'static [u8]| {
            let body = stream::iter([Ok::<_, axum::Error>(Bytes::from_static(bytes))]);
            MessageTimeoutBody::new(
                Body::from_stream(body.chain(stream::pending())),
                Duration::from_secs(90),
            )
        };
        let hour = Duration::from_secs(3_600);
        let mut silent = reported(&[0, 0, 0, 0, 1, 7]);
        assert!(silent.frame().await.unwrap().is_ok());
        assert!(tokio::time::timeout(hour, silent.frame()).await.is_err());
        let mut half = reported(&[0, 0, 0, 0, 2, 7]);
        assert!(half.frame().await.unwrap().is_ok());
        let ended = tokio::time::timeout(hour, half.frame()).await.unwrap().unwrap().unwrap_err();
        assert!(ended.to_string().contains("not finished within 90s"), "{ended}");
    }
}
