//! Delivers remote write messages, retrying indefinitely.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use model::Backoff;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info, warn};
use wire::remote_write::{self, Message, Version};

use super::{
    Bisection, Messages, SendOutcome, Splits, WriteRequest, messages::CUSTOM_BUCKETS,
    request::Rejection,
};
use crate::{
    Problem, Shared,
    external::Loss,
    failover::{Route, SendError},
    settings::RemoteWriteTarget,
};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(30), Duration::from_secs(5));
/// After this many consecutive rejections, a rejected part of a message is dropped instead of split further.
const MAX_SPLITS: usize = 256;
/// The same for the backlog of agents. It is enough to isolate a single sample.
const MAX_BACKLOG_SPLITS: usize = 16;
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// A request counts as failing after this time, because the timeouts of all nodes together take minutes.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
/// Rules wait while writes to the external store fail, so its first six retries or so do not count.
const GRACE_PERIOD: Duration = Duration::from_secs(1);
/// Remote write counts as failing once the receiver has accepted nothing of this many messages in a row. A single one
/// may be a duplicate.
const MAX_REJECTED_MESSAGES: usize = 2;

pub(crate) struct RemoteWriter<'a> {
    shared: &'a Arc<Shared>,
    receiver: &'a Arc<RemoteWriteTarget>,
    /// True if the receiver may already have part of the message, which it then rejects as out of order.
    pub(crate) is_resending: bool,
    /// True if the receiver has accepted nothing of the last message of a backlog.
    rejects_backlog: bool,
    warned_at: Option<Instant>,
    route: Arc<Route>,
    /// Number of current messages since the receiver last accepted anything.
    unaccepted_messages: usize,
    failure: Option<Arc<Problem>>,
}

impl<'a> RemoteWriter<'a> {
    pub(crate) fn new(shared: &'a Arc<Shared>, receiver: &'a Arc<RemoteWriteTarget>) -> Self {
        Self {
            shared,
            receiver,
            is_resending: true,
            rejects_backlog: false,
            warned_at: None,
            route: if receiver.is_external {
                Arc::clone(&shared.external.route)
            } else {
                Arc::default()
            },
            unaccepted_messages: 0,
            failure: None,
        }
    }

    pub(crate) async fn deliver(&mut self, messages: &Messages) {
        for message in &messages.old {
            self.deliver_backlog(message).await;
        }
        for message in &messages.current {
            self.unaccepted_messages += usize::from(!self.receiver.is_external);
            self.send_parts(message, None).await;
        }
        for message in &messages.backlog {
            self.deliver_backlog(message).await;
        }
        if messages.unsupported > 0 {
            self.count_dropped(messages.unsupported, CUSTOM_BUCKETS);
        }
    }

    /// Sends a body that the receiver may have already, so that a rejection is no loss.
    pub(crate) async fn deliver_repetition(&mut self, body: Vec<u8>) {
        if let Some(Rejection { reason, .. }) = self.send_with_retries(body).await {
            debug!(reason, "a watermark or a repeated request was rejected");
        }
        self.failure = None;
    }

    /// Sends old samples. A receiver that rejects them all costs one request per message, so that current samples do
    /// not wait behind thousands of them.
    async fn deliver_backlog(&mut self, message: &Message) {
        let max_splits = if self.rejects_backlog { 0 } else { MAX_BACKLOG_SPLITS };
        self.rejects_backlog = !self.send_parts(message, Some(max_splits)).await;
    }

    /// Returns true if any part was accepted.
    async fn send_parts(&mut self, message: &Message, max_splits: Option<usize>) -> bool {
        let mut bisection = Bisection::new(message.entries());
        let mut has_accepted = false;
        while let Some(part) = bisection.next_part() {
            let entries = part.len() as u64;
            let body = message.part(part.clone());
            let copy = self.receiver.is_external.then(|| body.clone());
            let Some(rejection) = self.send_with_retries(body).await else {
                bisection.accept();
                has_accepted = true;
                self.count_sent(entries);
                self.unaccepted_messages = 0;
                self.failure = None;
                if let Some(body) = copy {
                    self.shared.external.recent.lock().push(body);
                }
                continue;
            };
            if let Some(lost) = bisection.reject(part, &rejection, self.limit(max_splits)) {
                self.count_sent(entries - lost);
                self.count_dropped(lost, &rejection.reason);
                // Rules do not miss old or repeated samples, and a conflict does not say which samples were stored.
                if max_splits.is_none()
                    && !self.is_resending
                    && !rejection.is_conflict()
                    && let Some(body) = copy
                    && let Ok(decoded) = remote_write::decode(Version::V1, &body)
                {
                    self.shared.external.losses.lock().record_series(&decoded.batch);
                }
            }
        }
        has_accepted
    }

    fn limit(&self, max_splits: Option<usize>) -> Splits {
        if self.receiver.is_external {
            return max_splits.map_or(Splits::EXTERNAL, Splits::Total);
        }
        let default = if self.is_resending { usize::MAX } else { MAX_SPLITS };
        Splits::Consecutive(max_splits.unwrap_or(default))
    }

    fn count_sent(&self, samples: u64) {
        self.shared.counts.sent.fetch_add(samples, Relaxed);
        if self.receiver.is_external {
            self.shared.external.losses.lock().sent += samples;
        }
    }

    fn count_dropped(&mut self, samples: u64, reason: &str) {
        self.shared.counts.rejected_by_receiver.fetch_add(samples, Relaxed);
        if !self.receiver.is_external {
            self.warn("the remote write receiver rejected samples; dropping them", reason);
            if self.unaccepted_messages >= MAX_REJECTED_MESSAGES {
                self.report_failure(reason);
            }
            return;
        }
        self.failure = None;
        if self.is_resending {
            self.warn("the store rejected samples that it may have received before", reason);
        } else {
            self.shared.external.losses.lock().record(Loss::Rejected, samples, reason);
        }
    }

    /// Retries until the body is accepted or rejected.
    async fn send_with_retries(&mut self, body: Vec<u8>) -> Option<Rejection> {
        let mut backoff = BACKOFF;
        let began = Instant::now();
        let request = WriteRequest { receiver: Arc::clone(self.receiver), body };
        loop {
            let (error, requested_delay) = match self.send(&request).await {
                Ok(SendOutcome::Accepted) => {
                    if backoff.is_at_max() {
                        info!(receiver = self.receiver.name, "remote write has resumed");
                    }
                    return None;
                }
                Ok(SendOutcome::Rejected(rejection)) => return Some(rejection),
                Ok(SendOutcome::Retry(reason, delay)) => (SendError::from(reason), delay),
                Err(error) => (error, None),
            };
            self.is_resending = true;
            self.shared.counts.failed_sends.fetch_add(1, Relaxed);
            let reason = error.to_string();
            self.warn("remote write has failed; the samples stay queued", &reason);
            if !self.receiver.is_external {
                self.report_failure(&reason);
            } else if began.elapsed() > GRACE_PERIOD {
                self.report_failure(&error.own_reason);
            }
            let pause = backoff.next_delay();
            sleep(requested_delay.unwrap_or(pause).clamp(pause, MAX_PAUSE)).await;
        }
    }

    async fn send(&mut self, request: &WriteRequest) -> Result<SendOutcome, SendError> {
        let route = Arc::clone(&self.route);
        let previous_peer = route.peer();
        let mut sending = Box::pin(route.send(self.shared, request));
        let sent = match timeout(STALL_TIMEOUT, &mut sending).await {
            Ok(sent) => sent,
            Err(_) => {
                if self.failure.is_none() {
                    self.report_failure("the receiver does not respond");
                }
                sending.await
            }
        };
        // The attempt of another node may have arrived without a response.
        self.is_resending |= route.peer() != previous_peer;
        if self.receiver.is_external && sent.is_err() {
            self.shared.external.recent.lock().mark_unconfirmed();
        }
        sent
    }

    /// Reports remote write as failing, until the receiver accepts samples.
    pub(crate) fn report_failure(&mut self, reason: &str) {
        let problem = if self.receiver.is_external {
            Problem::ExternalStore { reason: format!("writes fail: {reason}") }
        } else {
            Problem::RemoteWrite { receiver: self.receiver.name.clone(), reason: reason.to_owned() }
        };
        self.failure = Some(self.shared.problems.report(problem));
    }

    /// An empty queue ends a failure, unless it is empty because the receiver rejects everything.
    pub(super) fn report_idle(&mut self) {
        if self.unaccepted_messages < MAX_REJECTED_MESSAGES {
            self.failure = None;
        }
    }

    fn warn(&mut self, what: &str, reason: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() > MAX_PAUSE) {
            self.warned_at = Some(Instant::now());
            warn!(receiver = self.receiver.name, reason, "{what}");
        }
    }
}
