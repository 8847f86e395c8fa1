//! Processes inbound frames: delivers responses to their callers, and handles calls.

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt};
use model::NodeId;
use tokio::{sync::Semaphore, time::timeout};
use tonic::Status;

use super::{Link, outbound::Full};
use crate::{host::CallHandler, relay::RELAY_GROUP, wire::proto};

/// Maximum number of concurrent calls from one peer.
const MAX_CONCURRENT_CALLS: usize = 4_096;
/// Relayed calls come from several nodes, and must not displace those of the peer itself.
const MAX_RELAYED_CALLS: usize = 4 * MAX_CONCURRENT_CALLS;
/// Upper limit on the deadline of a call.
const MAX_DEADLINE: Duration = raft::MAX_CALL_TIMEOUT;

/// The receiving half of a link.
pub(crate) struct Inbound {
    /// The peer's id, from its Hello.
    from: NodeId,
    link: Arc<Link>,
    handler: CallHandler,
    permits: Arc<Semaphore>,
    relay_permits: Arc<Semaphore>,
}

impl Inbound {
    pub(crate) fn new(from: NodeId, link: Arc<Link>, response: CallHandler) -> Self {
        Self {
            from,
            link,
            handler: response,
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT_CALLS)),
            relay_permits: Arc::new(Semaphore::new(MAX_RELAYED_CALLS)),
        }
    }

    /// Reads frames until either side closes the link. Returns the peer's error status, if any.
    pub(crate) async fn read(
        self,
        mut frames: impl Stream<Item = Result<proto::Frame, Status>> + Unpin,
    ) -> Option<Status> {
        let mut ended = std::pin::pin!(self.link.ended.clone().cancelled_owned());
        let reason = loop {
            let next = tokio::select! {
                biased;
                () = &mut ended => break None,
                next = frames.next() => next,
            };
            match next {
                Some(Ok(frame)) => self.process_frame(frame),
                Some(Err(status)) => break Some(status),
                None => break None,
            }
        };
        self.link.end();
        reason
    }

    fn process_frame(&self, frame: proto::Frame) {
        if frame.anew {
            self.link.signal_reconnect();
        }
        for response in frame.answers {
            self.link.complete_call(response);
        }
        for call in frame.calls {
            self.spawn_call(call);
        }
    }

    fn spawn_call(&self, call: proto::Call) {
        let (permits, limit) = match call.group {
            RELAY_GROUP => (&self.relay_permits, MAX_RELAYED_CALLS),
            _ => (&self.permits, MAX_CONCURRENT_CALLS),
        };
        let Ok(permit) = Arc::clone(permits).try_acquire_owned() else {
            let reason = format!("the peer is at its limit of {limit} concurrent calls");
            return self.reject(call.id, reason);
        };
        let link = Arc::clone(&self.link);
        let work = (self.handler)(self.from, call.group, call.body.into());
        let deadline = Duration::from_millis(call.deadline_ms.into()).min(MAX_DEADLINE);
        tokio::spawn(async move {
            // The caller has given up after the deadline.
            if let Ok(outcome) = timeout(deadline, work).await {
                link.reply(call.id, outcome, call.company);
            }
            drop(permit);
        });
    }

    fn reject(&self, id: u64, reason: String) {
        self.link.reply(id, Err(reason), false);
    }
}

impl Link {
    fn reply(&self, id: u64, outcome: Result<Vec<u8>, String>, batchable: bool) {
        let outcome = match outcome {
            Ok(body) => proto::answer::Outcome::Body(body.into()),
            Err(reason) => proto::answer::Outcome::Refused(reason),
        };
        // If the response cannot be queued, drop it. The caller times out.
        let response = proto::Answer { id, outcome: Some(outcome) };
        if let Err(Full) = self.outbound.respond(response, batchable) {
            self.metrics.responses_dropped.inc();
        }
    }
}
