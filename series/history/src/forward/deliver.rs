//! Delivers one remote write message, retrying indefinitely.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use client::{http::describe_chain, retry::retry_after};
use model::Backoff;
use reqwest::{
    Method, StatusCode,
    header::{CONTENT_ENCODING, CONTENT_TYPE},
};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};
use wire::remote_write::Message;

use crate::{Shared, Unavailable, endpoint, settings::RemoteWriteTarget};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(30), Duration::from_secs(5));
/// After this many consecutive rejections, a rejected part of a message is dropped instead of split further.
const MAX_SPLITS: usize = 256;
/// The same for the backlog of agents. It is enough to isolate a single sample.
const MAX_BACKLOG_SPLITS: usize = 16;
const MAX_PAUSE: Duration = Duration::from_secs(60);

pub(super) struct RemoteWriter<'a> {
    shared: &'a Shared,
    receiver: &'a RemoteWriteTarget,
    /// True if the receiver may already have part of the message, which it then rejects as out of order.
    pub(super) is_resending: bool,
    /// True if the receiver has accepted nothing of the last message of a backlog.
    rejects_backlog: bool,
    warned_at: Option<Instant>,
}

enum SendOutcome {
    Accepted,
    /// The receiver rejects something in the message.
    Rejected(String),
    /// Retryable failure of the receiver, the network or the credentials.
    Retry(String, Option<Duration>),
}

impl<'a> RemoteWriter<'a> {
    pub(super) fn new(shared: &'a Shared, receiver: &'a RemoteWriteTarget) -> Self {
        Self { shared, receiver, is_resending: true, rejects_backlog: false, warned_at: None }
    }

    /// Sends a message. A rejected one is resent in halves, because Prometheus drops a whole message for one bad
    /// sample.
    ///
    /// # Errors
    ///
    /// Fails if this node is no longer the leader.
    pub(super) async fn deliver(&mut self, message: &Message) -> Result<(), Unavailable> {
        self.send_parts(message, None).await.map(drop)
    }

    /// Sends old samples of agents. A receiver that rejects them all costs one request per message, so that current
    /// samples do not wait behind thousands of them.
    ///
    /// # Errors
    ///
    /// Fails if this node is no longer the leader.
    pub(super) async fn deliver_backlog(&mut self, message: &Message) -> Result<(), Unavailable> {
        let max_splits = if self.rejects_backlog { 0 } else { MAX_BACKLOG_SPLITS };
        self.rejects_backlog = !self.send_parts(message, Some(max_splits)).await?;
        Ok(())
    }

    /// Returns true if any part was accepted.
    async fn send_parts(
        &mut self,
        message: &Message,
        max_splits: Option<usize>,
    ) -> Result<bool, Unavailable> {
        let (mut waiting, mut splits, mut has_accepted) = (vec![(0, message.entries())], 0, false);
        while let Some((from, to)) = waiting.pop() {
            let rejection = self.send_with_retries(message.part(from..to)).await?;
            let may_split =
                max_splits.map_or(self.is_resending || splits < MAX_SPLITS, |max| splits < max);
            match rejection {
                None => {
                    self.shared.counts.sent.fetch_add((to - from) as u64, Relaxed);
                    (splits, has_accepted) = (0, true);
                }
                Some(_) if to - from > 1 && may_split => {
                    waiting.extend([(from.midpoint(to), to), (from, from.midpoint(to))]);
                    splits += 1;
                }
                Some(reason) => {
                    self.shared.counts.rejected_by_receiver.fetch_add((to - from) as u64, Relaxed);
                    self.warn("the remote write receiver rejected samples; dropping them", &reason);
                }
            }
        }
        Ok(has_accepted)
    }

    /// Retries until the body is accepted or rejected. Returns the reason for a rejection.
    async fn send_with_retries(&mut self, body: Vec<u8>) -> Result<Option<String>, Unavailable> {
        let mut backoff = BACKOFF;
        while self.shared.shards.leads_meta() {
            match self.send(body.clone()).await {
                SendOutcome::Accepted if backoff.is_at_max() => {
                    info!(receiver = self.receiver.name, "remote write has resumed");
                }
                SendOutcome::Accepted => {}
                SendOutcome::Rejected(reason) => return Ok(Some(reason)),
                SendOutcome::Retry(reason, requested_delay) => {
                    self.is_resending = true;
                    self.shared.counts.failed_sends.fetch_add(1, Relaxed);
                    self.warn("remote write has failed; the samples stay queued", &reason);
                    let pause = backoff.next_delay();
                    sleep(requested_delay.unwrap_or(pause).clamp(pause, MAX_PAUSE)).await;
                    continue;
                }
            }
            return Ok(None);
        }
        Err(Unavailable(
            "this node is no longer the leader; another node takes over sending".to_owned(),
        ))
    }

    async fn send(&self, body: Vec<u8>) -> SendOutcome {
        let endpoint = &self.receiver.endpoint;
        let request = match endpoint.request(Method::POST, endpoint.url.clone()).await {
            Ok(request) => request
                .header(CONTENT_TYPE, "application/x-protobuf")
                .header(CONTENT_ENCODING, "snappy"),
            Err(reason) => return SendOutcome::Retry(reason, None),
        };
        let request = request
            .header("X-Prometheus-Remote-Write-Version", "0.1.0")
            .timeout(self.receiver.timeout.as_duration())
            .body(body);
        let response = match client::http::send(request).await {
            Ok(response) if response.status().is_success() => return SendOutcome::Accepted,
            Ok(response) => response,
            Err(error) => return SendOutcome::Retry(describe_chain(error), None),
        };
        let requested_delay = retry_after(&response, self.shared.shards.now());
        let status = response.status();
        let reason = endpoint::describe_error(response).await;
        match status {
            StatusCode::BAD_REQUEST
            | StatusCode::CONFLICT
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::UNPROCESSABLE_ENTITY => SendOutcome::Rejected(reason),
            _ => SendOutcome::Retry(reason, requested_delay),
        }
    }

    fn warn(&mut self, what: &str, reason: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() > MAX_PAUSE) {
            self.warned_at = Some(Instant::now());
            warn!(receiver = self.receiver.name, reason, "{what}");
        }
    }
}
