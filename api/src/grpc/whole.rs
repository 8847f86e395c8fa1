//! Ends a stream if its client starts a message and does not finish it, because the partial message stays in memory.
//!
//! A message consists of a compression flag (1 byte), a length (4 bytes) and the payload (gRPC over HTTP/2,
//! `Length-Prefixed-Message`).

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::time::{Sleep, sleep};
use tonic::Status;

const HEAD: usize = 5;

/// A request body that enforces a timeout per message.
pub(super) struct Whole {
    body: Body,
    message: Message,
    patience: Duration,
    /// Deadline of the message in progress.
    late: Option<Pin<Box<Sleep>>>,
}

/// Framing state of the current message.
#[derive(Default)]
struct Message {
    head: [u8; HEAD],
    of_head: usize,
    missing: usize,
}

impl Whole {
    pub(super) fn new(body: Body, patience: Duration) -> Self {
        Self { body, message: Message::default(), patience, late: None }
    }
}

impl HttpBody for Whole {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Ready(Some(Ok(frame))) => {
                if frame.data_ref().is_some_and(|data| self.message.take(data)) {
                    self.late = None;
                }
                Poll::Ready(Some(Ok(frame)))
            }
            Poll::Pending if self.message.is_begun() => {
                let patience = self.patience;
                let late = self.late.get_or_insert_with(|| Box::pin(sleep(patience)));
                ready!(late.as_mut().poll(context));
                let detail = format!("a message was started but not finished within {patience:?}");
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

impl Message {
    /// Consumes received bytes. Returns true if they completed a message.
    fn take(&mut self, mut bytes: &[u8]) -> bool {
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
                if self.of_head < HEAD {
                    continue;
                }
                let [_, length @ ..] = self.head;
                (self.of_head, self.missing) = (0, u32::from_be_bytes(length) as usize);
            }
            finished |= self.missing == 0;
        }
        finished
    }

    fn is_begun(&self) -> bool {
        self.of_head > 0 || self.missing > 0
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, stream};
    use http_body_util::BodyExt;

    use super::*;

    #[test]
    fn messages_are_told_apart_wherever_they_are_cut() {
        let sent =
            [&[0, 0, 0, 0, 2, 7, 7][..], &[0, 0, 0, 0, 0], &[1, 0, 0, 1, 0], &[9; 256]].concat();
        for piece in 1..sent.len() {
            let mut message = Message::default();
            let finished = sent.chunks(piece).filter(|bytes| message.take(bytes)).count();
            assert!(!message.is_begun() && (1..=3).contains(&finished), "{piece}");
        }
        let mut message = Message::default();
        assert!(!message.take(&sent[..6]) && message.is_begun());
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_that_is_never_finished_ends_the_stream_and_silence_does_not() {
        let told = |bytes: &'static [u8]| {
            let body = stream::iter([Ok::<_, axum::Error>(Bytes::from_static(bytes))]);
            Whole::new(Body::from_stream(body.chain(stream::pending())), Duration::from_secs(90))
        };
        let hour = Duration::from_secs(3_600);
        let mut silent = told(&[0, 0, 0, 0, 1, 7]);
        assert!(silent.frame().await.unwrap().is_ok());
        assert!(tokio::time::timeout(hour, silent.frame()).await.is_err());
        let mut half = told(&[0, 0, 0, 0, 2, 7]);
        assert!(half.frame().await.unwrap().is_ok());
        let ended = tokio::time::timeout(hour, half.frame()).await.unwrap().unwrap().unwrap_err();
        assert!(ended.to_string().contains("not finished within 90s"), "{ended}");
    }
}
