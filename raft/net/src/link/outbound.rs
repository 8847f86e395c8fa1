//! The outbound queues, and the batching of their messages into frames. Small messages have priority and share frames.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{
    Stream, StreamExt,
    stream::{self, BoxStream},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    task::yield_now,
    time::sleep,
};
use tokio_util::sync::CancellationToken;

use crate::{
    metrics::PeerMetrics,
    wire::{LARGE_CALL_BYTES, MAX_BATCH_BYTES, MAX_FRAME_BYTES, proto},
};

/// Maximum time for which a batchable message waits for others.
const MAX_BATCH_DELAY: Duration = Duration::from_millis(3);
/// Capacities of the queues for small and for large messages.
const SMALL_QUEUE: usize = 8_192;
const LARGE_QUEUE: usize = 256;
/// Memory budget of the queues, in units of `UNIT` bytes. It fits the largest message plus small ones.
const UNIT: usize = 1 << 10;
const UNITS: usize = (MAX_FRAME_BYTES + (32 << 20)) / UNIT;

/// The queue is full, because the peer reads too slowly.
pub(super) struct Full;

/// The outbound frames, starting with the Hello. This is a newtype because the compiler cannot prove the client's
/// bounds for the bare boxed stream.
pub(crate) struct Frames(BoxStream<'static, proto::Frame>);

impl Stream for Frames {
    type Item = proto::Frame;

    fn poll_next(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<proto::Frame>> {
        self.0.as_mut().poll_next(context)
    }
}

enum Message {
    Call(proto::Call),
    Response(proto::Answer),
    Reconnect,
}

struct Queued {
    message: Message,
    size: usize,
    _budget: OwnedSemaphorePermit,
    /// The permit for a large call, released once the message is put into a frame.
    _permit: Option<OwnedSemaphorePermit>,
}

/// The sending half of a link.
pub(super) struct Outbound {
    budget: Arc<Semaphore>,
    small: mpsc::Sender<Queued>,
    batchable: mpsc::Sender<Queued>,
    large: mpsc::Sender<Queued>,
}

/// The queue for a message.
enum Lane {
    /// Sent with the next frame.
    Small,
    /// Waits briefly to be batched, but never delays other messages.
    Batchable,
    /// Sent when no smaller message is waiting. With a permit, only one is queued at a time.
    Large(Option<OwnedSemaphorePermit>),
}

struct FrameBuilder {
    hello: Option<proto::Hello>,
    small: mpsc::Receiver<Queued>,
    batchable: mpsc::Receiver<Queued>,
    large: mpsc::Receiver<Queued>,
    metrics: PeerMetrics,
    ended: CancellationToken,
}

pub(super) fn open(
    hello: proto::Hello,
    metrics: PeerMetrics,
    ended: CancellationToken,
) -> (Outbound, Frames) {
    let (small, small_queue) = mpsc::channel(SMALL_QUEUE);
    let (batchable, batchable_queue) = mpsc::channel(SMALL_QUEUE);
    let (large, large_queue) = mpsc::channel(LARGE_QUEUE);
    let outbound = Outbound { budget: Arc::new(Semaphore::new(UNITS)), small, batchable, large };
    let frame_builder = FrameBuilder {
        hello: Some(hello),
        small: small_queue,
        batchable: batchable_queue,
        large: large_queue,
        metrics,
        ended,
    };
    let frames = stream::unfold(frame_builder, |mut frame_builder| async move {
        let frame = frame_builder.next().await?;
        Some((frame, frame_builder))
    });
    (outbound, Frames(frames.boxed()))
}

impl Outbound {
    /// Queues a call. With a permit in `permit`, it goes to the queue for large messages.
    pub(super) fn call(
        &self,
        call: proto::Call,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<(), Full> {
        let size = call.body.len();
        let lane = match permit {
            Some(permit) => Lane::Large(Some(permit)),
            None if call.company => Lane::Batchable,
            None => Lane::Small,
        };
        self.queue(Message::Call(call), size, lane)
    }

    pub(super) fn respond(&self, response: proto::Answer, is_batchable: bool) -> Result<(), Full> {
        let size = match &response.outcome {
            Some(proto::answer::Outcome::Body(body)) => body.len(),
            Some(proto::answer::Outcome::Refused(reason)) => reason.len(),
            None => 0,
        };
        let lane = match size > LARGE_CALL_BYTES {
            true => Lane::Large(None),
            false if is_batchable => Lane::Batchable,
            false => Lane::Small,
        };
        self.queue(Message::Response(response), size, lane)
    }

    /// Queues a reconnect request. A failure is ignored, because the peer reopens a stuck link anyway.
    pub(super) fn request_reconnect(&self) {
        let _ = self.queue(Message::Reconnect, 0, Lane::Small);
    }

    fn queue(&self, message: Message, size: usize, lane: Lane) -> Result<(), Full> {
        let units = u32::try_from(1 + size / UNIT).map_err(|_| Full)?;
        let budget = Arc::clone(&self.budget).try_acquire_many_owned(units).map_err(|_| Full)?;
        let (queue, permit) = match lane {
            Lane::Small => (&self.small, None),
            Lane::Batchable => (&self.batchable, None),
            Lane::Large(permit) => (&self.large, permit),
        };
        queue.try_send(Queued { message, size, _budget: budget, _permit: permit }).map_err(|_| Full)
    }
}

impl FrameBuilder {
    async fn next(&mut self) -> Option<proto::Frame> {
        if let Some(hello) = self.hello.take() {
            return Some(proto::Frame { hello: Some(hello), ..proto::Frame::default() });
        }
        let mut frame = proto::Frame::default();
        let mut size = tokio::select! {
            biased;
            () = self.ended.cancelled() => return None,
            Some(small) = self.small.recv() => put(&mut frame, small),
            Some(batchable) = self.batchable.recv() => {
                put(&mut frame, batchable) + self.wait_for_batch(&mut frame).await
            }
            Some(large) = self.large.recv() => put(&mut frame, large),
            else => return None,
        };
        // Yield, so that messages that other tasks are about to queue share this frame.
        yield_now().await;
        for queue in [&mut self.small, &mut self.batchable] {
            while size < MAX_BATCH_BYTES
                && let Ok(small) = queue.try_recv()
            {
                size += put(&mut frame, small);
            }
        }
        self.metrics.frames.inc();
        self.metrics.bytes.inc_by(size as u64);
        Some(frame)
    }

    /// Waits for an urgent message or the end of the batching delay.
    async fn wait_for_batch(&mut self, frame: &mut proto::Frame) -> usize {
        tokio::select! {
            biased;
            () = self.ended.cancelled() => 0,
            Some(small) = self.small.recv() => put(frame, small),
            () = sleep(MAX_BATCH_DELAY) => 0,
        }
    }
}

fn put(frame: &mut proto::Frame, queued: Queued) -> usize {
    match queued.message {
        Message::Call(call) => frame.calls.push(call),
        Message::Response(response) => frame.answers.push(response),
        Message::Reconnect => frame.anew = true,
    }
    queued.size
}
