//! One connection to a peer. It carries the calls and responses of both nodes, on one stream in each direction.
//!
//! The link is symmetric: it does not matter which node dialled.

mod inbound;
mod outbound;
#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use prost::bytes::Bytes;
use raft::{Call, Priority};
use tokio::{
    sync::{Notify, Semaphore, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use crate::{
    metrics::PeerMetrics,
    text::{MAX_REASON_BYTES, sanitize},
    wire::{LARGE_CALL_BYTES, proto},
};
pub(crate) use inbound::Inbound;
pub(crate) use outbound::Frames;
use outbound::{Full, Outbound};

/// The reason a call got no response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The call was not sent.
    NotSent(String),
    /// The call timed out, and may have been delivered.
    TimedOut,
    /// The connection broke, and the call may have been delivered.
    Lost,
    /// The peer rejected the call, with this reason.
    Rejected(String),
}

type Outcome = Result<Bytes, String>;

/// A connection to a peer.
pub(crate) struct Link {
    outbound: Outbound,
    pending: Arc<PendingCalls>,
    /// Admits one large call at a time, so that a small message never waits behind two.
    large: Arc<Semaphore>,
    ended: CancellationToken,
    /// Signals that the link should be reopened.
    reconnect: Notify,
    metrics: PeerMetrics,
}

/// Calls that are awaiting a response.
#[derive(Default)]
struct PendingCalls {
    last: AtomicU64,
    calls: Mutex<HashMap<u64, oneshot::Sender<Outcome>>>,
}

/// A call's entry in the table of pending calls. Removed when dropped.
struct PendingCall<'a> {
    id: u64,
    pending: &'a PendingCalls,
}

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        self.pending.calls.lock().remove(&self.id);
    }
}

impl Link {
    /// Creates a link and the stream of frames to send to the peer. Cancelling `ended` closes it.
    pub(crate) fn new(
        hello: proto::Hello,
        metrics: &PeerMetrics,
        ended: CancellationToken,
    ) -> (Arc<Self>, Frames) {
        let (outbound, frames) = outbound::open(hello, metrics.clone(), ended.clone());
        let (pending_calls, large) = (Arc::default(), Arc::new(Semaphore::new(1)));
        let metrics = metrics.clone();
        let reconnect = Notify::new();
        (
            Arc::new(Self { outbound, pending: pending_calls, large, ended, reconnect, metrics }),
            frames,
        )
    }

    /// Sends a call and waits for its response.
    pub(crate) async fn call(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let deadline = call.deadline;
        timeout(deadline, self.call_without_timeout(call)).await.unwrap_or(Err(Failure::TimedOut))
    }

    async fn call_without_timeout(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let bulk = call.priority == Priority::Bulk;
        let permit = match bulk || call.body.len() > LARGE_CALL_BYTES {
            true => Arc::clone(&self.large).acquire_owned().await.ok(),
            false => None,
        };
        let (slot, response) = self.pending.register();
        // Check only after registering the call, so that a link that ends later still wakes this caller.
        if self.ended.is_cancelled() {
            return Err(Failure::NotSent("the connection is closed".to_owned()));
        }
        let deadline = u32::try_from(call.deadline.as_millis()).unwrap_or(u32::MAX);
        let (id, group) = (slot.id, call.group);
        let (company, body) = (call.priority == Priority::Batched, call.body.into());
        let message = proto::Call { id, group, deadline_ms: deadline, body, company };
        self.outbound
            .call(message, permit)
            .map_err(|Full| Failure::NotSent("the send queue is full".to_owned()))?;
        self.metrics.calls.inc();
        let outcome = response.await.map_err(|_| Failure::Lost)?;
        outcome.map(Vec::from).map_err(Failure::Rejected)
    }

    fn complete_call(&self, response: proto::Answer) {
        // The caller may have timed out.
        let Some(caller) = self.pending.calls.lock().remove(&response.id) else { return };
        let outcome = match response.outcome {
            Some(proto::answer::Outcome::Body(body)) => Ok(body),
            Some(proto::answer::Outcome::Refused(reason)) => {
                Err(sanitize(&reason, MAX_REASON_BYTES))
            }
            None => Err("the peer sent an empty response".to_owned()),
        };
        let _ = caller.send(outcome);
    }

    /// Requests that the peer, which dialled this link, reconnect.
    pub(crate) fn request_reconnect(&self) {
        self.outbound.request_reconnect();
    }

    /// Signals the local dialer to reconnect.
    pub(crate) fn signal_reconnect(&self) {
        self.reconnect.notify_one();
    }

    /// Waits until the link ends (false) or should be reopened (true).
    pub(crate) async fn closed_or_reconnect(&self) -> bool {
        tokio::select! {
            biased;
            () = self.ended.cancelled() => false,
            () = self.reconnect.notified() => true,
        }
    }

    /// Closes the link and fails all pending calls.
    pub(crate) fn end(&self) {
        self.ended.cancel();
        self.pending.calls.lock().clear();
    }
}

impl PendingCalls {
    fn register(&self) -> (PendingCall<'_>, oneshot::Receiver<Outcome>) {
        let id = self.last.fetch_add(1, Ordering::Relaxed) + 1;
        let (caller, response) = oneshot::channel();
        self.calls.lock().insert(id, caller);
        (PendingCall { id, pending: self }, response)
    }
}
