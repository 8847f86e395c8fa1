//! Processes inbound frames: delivers responses to their callers, and handles calls.

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt};
use model::NodeId;
use tokio::{sync::Semaphore, time::timeout};
use tonic::Status;

use super::{Link, outlet::Full};
use crate::{host::AnswerCall, wire::proto};

/// Maximum number of concurrent calls from one peer.
const AT_ONCE: usize = 4_096;
/// Upper limit on the deadline of a call.
const LONGEST: Duration = raft::LONGEST_CALL;

/// The receiving half of a link.
pub(crate) struct Inlet {
    /// The peer's id, from its Hello.
    from: NodeId,
    link: Arc<Link>,
    answer: AnswerCall,
    room: Arc<Semaphore>,
}

impl Inlet {
    pub(crate) fn new(from: NodeId, link: Arc<Link>, answer: AnswerCall) -> Self {
        Self { from, link, answer, room: Arc::new(Semaphore::new(AT_ONCE)) }
    }

    /// Reads frames until either side closes the link. Returns the peer's error status, if any.
    pub(crate) async fn read(
        self,
        mut frames: impl Stream<Item = Result<proto::Frame, Status>> + Unpin,
    ) -> Option<Status> {
        let mut ended = std::pin::pin!(self.link.ended.clone().cancelled_owned());
        let why = loop {
            let next = tokio::select! {
                biased;
                () = &mut ended => break None,
                next = frames.next() => next,
            };
            match next {
                Some(Ok(frame)) => self.take(frame),
                Some(Err(status)) => break Some(status),
                None => break None,
            }
        };
        self.link.end();
        why
    }

    fn take(&self, frame: proto::Frame) {
        if frame.anew {
            self.link.open_anew();
        }
        for answer in frame.answers {
            self.link.answered(answer);
        }
        for call in frame.calls {
            self.begin(call);
        }
    }

    fn begin(&self, call: proto::Call) {
        let Ok(room) = Arc::clone(&self.room).try_acquire_owned() else {
            let why = format!("the peer is at its limit of {AT_ONCE} concurrent calls");
            return self.refuse(call.id, why);
        };
        let link = Arc::clone(&self.link);
        let work = (self.answer)(self.from, call.group, call.body.into());
        let deadline = Duration::from_millis(call.deadline_ms.into()).min(LONGEST);
        tokio::spawn(async move {
            // The caller has given up after the deadline.
            if let Ok(outcome) = timeout(deadline, work).await {
                link.reply(call.id, outcome, call.company);
            }
            drop(room);
        });
    }

    fn refuse(&self, id: u64, why: String) {
        self.link.reply(id, Err(why), false);
    }
}

impl Link {
    fn reply(&self, id: u64, outcome: Result<Vec<u8>, String>, company: bool) {
        let outcome = match outcome {
            Ok(body) => proto::answer::Outcome::Body(body.into()),
            Err(why) => proto::answer::Outcome::Refused(why),
        };
        // If the response cannot be queued, drop it. The caller times out.
        let answer = proto::Answer { id, outcome: Some(outcome) };
        if let Err(Full) = self.outlet.answer(answer, company) {
            self.metrics.answers_dropped.inc();
        }
    }
}
