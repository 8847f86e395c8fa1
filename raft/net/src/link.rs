//! One connection to a peer. It carries the calls and responses of both nodes, on one stream in each direction.
//!
//! The link is symmetric: it does not matter which node dialled.

mod inlet;
mod outlet;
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
use raft::{Call, Haste};
use tokio::{
    sync::{Notify, Semaphore, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use crate::{
    metrics::PeerMetrics,
    text::{REASON, tidy},
    wire::{LARGE, proto},
};
pub(crate) use inlet::Inlet;
pub(crate) use outlet::Frames;
use outlet::{Full, Outlet};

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
    Refused(String),
}

type Outcome = Result<Bytes, String>;

/// A connection to a peer.
pub(crate) struct Link {
    outlet: Outlet,
    waiting: Arc<Waiting>,
    /// Admits one large call at a time, so that a small message never waits behind two.
    large: Arc<Semaphore>,
    ended: CancellationToken,
    /// Signals that the link should be reopened.
    anew: Notify,
    metrics: PeerMetrics,
}

/// Calls that are awaiting a response.
#[derive(Default)]
struct Waiting {
    last: AtomicU64,
    calls: Mutex<HashMap<u64, oneshot::Sender<Outcome>>>,
}

/// A call's entry in the table of pending calls. Removed when dropped.
struct Awaited<'a> {
    id: u64,
    waiting: &'a Waiting,
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        self.waiting.calls.lock().remove(&self.id);
    }
}

impl Link {
    /// Creates a link and the stream of frames to send to the peer. Cancelling `ended` closes it.
    pub(crate) fn new(
        hello: proto::Hello,
        metrics: &PeerMetrics,
        ended: CancellationToken,
    ) -> (Arc<Self>, Frames) {
        let (outlet, frames) = outlet::open(hello, metrics.clone(), ended.clone());
        let (waiting, large) = (Arc::default(), Arc::new(Semaphore::new(1)));
        let metrics = metrics.clone();
        let anew = Notify::new();
        (Arc::new(Self { outlet, waiting, large, ended, anew, metrics }), frames)
    }

    /// Sends a call and waits for its response.
    pub(crate) async fn call(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let deadline = call.deadline;
        timeout(deadline, self.call_for_long(call)).await.unwrap_or(Err(Failure::TimedOut))
    }

    async fn call_for_long(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let bulk = call.haste == Haste::Bulk;
        let turn = match bulk || call.body.len() > LARGE {
            true => Arc::clone(&self.large).acquire_owned().await.ok(),
            false => None,
        };
        let (place, answer) = self.waiting.enter();
        // Check only after registering the call, so that a link that ends later still wakes this caller.
        if self.ended.is_cancelled() {
            return Err(Failure::NotSent("the connection is closed".to_owned()));
        }
        let deadline = u32::try_from(call.deadline.as_millis()).unwrap_or(u32::MAX);
        let (id, group) = (place.id, call.group);
        let (company, body) = (call.haste == Haste::Company, call.body.into());
        let message = proto::Call { id, group, deadline_ms: deadline, body, company };
        self.outlet
            .call(message, turn)
            .map_err(|Full| Failure::NotSent("the send queue is full".to_owned()))?;
        self.metrics.calls.inc();
        let outcome = answer.await.map_err(|_| Failure::Lost)?;
        outcome.map(Vec::from).map_err(Failure::Refused)
    }

    fn answered(&self, answer: proto::Answer) {
        // The caller may have timed out.
        let Some(caller) = self.waiting.calls.lock().remove(&answer.id) else { return };
        let outcome = match answer.outcome {
            Some(proto::answer::Outcome::Body(body)) => Ok(body),
            Some(proto::answer::Outcome::Refused(why)) => Err(tidy(&why, REASON)),
            None => Err("the peer sent an empty response".to_owned()),
        };
        let _ = caller.send(outcome);
    }

    /// Requests that the peer, which dialled this link, reconnect.
    pub(crate) fn ask_for_another(&self) {
        self.outlet.ask_for_another();
    }

    /// Signals the local dialer to reconnect.
    pub(crate) fn open_anew(&self) {
        self.anew.notify_one();
    }

    /// Waits until the link ends (false) or should be reopened (true).
    pub(crate) async fn served(&self) -> bool {
        tokio::select! {
            biased;
            () = self.ended.cancelled() => false,
            () = self.anew.notified() => true,
        }
    }

    /// Closes the link and fails all pending calls.
    pub(crate) fn end(&self) {
        self.ended.cancel();
        self.waiting.calls.lock().clear();
    }
}

impl Waiting {
    fn enter(&self) -> (Awaited<'_>, oneshot::Receiver<Outcome>) {
        let id = self.last.fetch_add(1, Ordering::Relaxed) + 1;
        let (caller, answer) = oneshot::channel();
        self.calls.lock().insert(id, caller);
        (Awaited { id, waiting: self }, answer)
    }
}
