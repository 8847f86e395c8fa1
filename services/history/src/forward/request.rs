//! One remote write request, which any node can send.

use std::{sync::Arc, time::Duration};

use client::retry::retry_after;
use model::legacy_text;
use reqwest::{
    Method, Response, StatusCode,
    header::{CONTENT_ENCODING, CONTENT_TYPE},
};
use serde::{Deserialize, Serialize};
use wire::remote_write::Message;

use crate::{
    Shared, endpoint,
    failover::{Failure, Outbound, Overlap, shared_address},
    settings::RemoteWriteTarget,
};

/// Words in the errors of Prometheus, Thanos and Mimir about the content of a message.
const CONTENT_WORDS: [&str; 4] = ["sample", "series", "label", "out of bounds"];

#[derive(Clone)]
pub(crate) struct WriteRequest {
    pub(crate) receiver: Arc<RemoteWriteTarget>,
    pub(crate) body: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Reference {
    receiver: String,
    body: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum SendOutcome {
    Accepted,
    /// The receiver rejects something in the message.
    Rejected(Rejection),
    /// A retryable failure, and the delay that the receiver has requested.
    Retry(String, Option<Duration>),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Rejection {
    pub(crate) reason: String,
    /// Absent in the response of a 0.4.0 node.
    pub(super) status: Option<u16>,
}

impl Rejection {
    /// Returns true for status 409, with which a receiver does not say which samples it has stored.
    pub(crate) fn is_conflict(&self) -> bool {
        let status = self.status.or_else(|| legacy_text::attempts::http_status(&self.reason));
        status == Some(StatusCode::CONFLICT.as_u16())
    }
}

impl Outbound for WriteRequest {
    const CALL: &'static str = "history-remote-write";
    const OVERLAP: Overlap = Overlap::Never;
    type Reference = Reference;
    type Response = SendOutcome;

    fn reference(&self) -> Reference {
        Reference { receiver: self.receiver.name.clone(), body: self.body.clone() }
    }

    fn resolve(shared: &Shared, reference: Reference) -> Option<Self> {
        let settings = shared.current_settings();
        let receiver = settings.receivers().find(|one| one.name == reference.receiver)?;
        Some(Self { receiver: Arc::new(receiver.clone()), body: reference.body })
    }

    fn server(&self) -> Option<String> {
        shared_address(&self.receiver.endpoint.url)
    }

    fn timeout(&self) -> Duration {
        self.receiver.timeout.as_duration()
    }

    fn probe(&self) -> Self {
        Self { receiver: Arc::clone(&self.receiver), body: Message::default().body() }
    }

    async fn send(&self, shared: &Shared) -> Result<SendOutcome, Failure> {
        let response = self.post().await.map_err(Failure::unreachable)?;
        let status = response.status();
        // The external store has the only copy, so a gateway must not accept or reject samples in its place.
        let is_external = self.receiver.is_external;
        let is_page = is_web_page(&response);
        if is_external && status.is_success() && is_page {
            let reason =
                format!("HTTP {status} with a web page; check the URL and the credentials");
            return Err(Failure::unreachable(reason));
        }
        if status.is_success() {
            return Ok(SendOutcome::Accepted);
        }
        let requested_delay = retry_after(&response, shared.shards.now());
        let reason = endpoint::describe_error(response).await;
        if is_external
            && status == StatusCode::BAD_REQUEST
            && (is_page || self.is_always_the_response(&reason).await)
        {
            return Err(Failure::unreachable(reason));
        }
        match status {
            StatusCode::BAD_REQUEST
            | StatusCode::CONFLICT
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::UNPROCESSABLE_ENTITY => {
                Ok(SendOutcome::Rejected(Rejection { reason, status: Some(status.as_u16()) }))
            }
            // Each node has its own token file, source address and proxy.
            StatusCode::UNAUTHORIZED
            | StatusCode::FORBIDDEN
            | StatusCode::BAD_GATEWAY
            | StatusCode::GATEWAY_TIMEOUT
                if requested_delay.is_none() =>
            {
                Err(Failure::unreachable(reason))
            }
            _ => Ok(SendOutcome::Retry(reason, requested_delay)),
        }
    }
}

fn is_web_page(response: &Response) -> bool {
    response
        .headers()
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"))
}

impl WriteRequest {
    /// True if a message without samples fails in the same way, as plain HTTP to an HTTPS port does.
    async fn is_always_the_response(&self, reason: &str) -> bool {
        if CONTENT_WORDS.iter().any(|word| reason.contains(word)) {
            return false;
        }
        match self.probe().post().await {
            Ok(response) => endpoint::describe_error(response).await == reason,
            Err(_) => true,
        }
    }

    async fn post(&self) -> Result<Response, String> {
        let endpoint = &self.receiver.endpoint;
        let request = endpoint
            .request(Method::POST, endpoint.url.clone())
            .await?
            .header(CONTENT_TYPE, "application/x-protobuf")
            .header(CONTENT_ENCODING, "snappy")
            .header("X-Prometheus-Remote-Write-Version", "0.1.0")
            .timeout(self.timeout())
            .body(self.body.clone());
        endpoint.send(request).await
    }
}
