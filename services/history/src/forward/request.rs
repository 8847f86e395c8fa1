//! One remote write request, which any node can send.

use std::{sync::Arc, time::Duration};

use client::{http::describe_chain, retry::retry_after};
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
    Rejected(String),
    /// A retryable failure, and the delay that the receiver has requested.
    Retry(String, Option<Duration>),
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
        let response = self.post().await.map_err(Failure::Unreachable)?;
        let status = response.status();
        if status.is_success() {
            return Ok(SendOutcome::Accepted);
        }
        let requested_delay = retry_after(&response, shared.shards.now());
        let reason = endpoint::describe_error(response).await;
        match status {
            StatusCode::BAD_REQUEST
            | StatusCode::CONFLICT
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::UNPROCESSABLE_ENTITY => Ok(SendOutcome::Rejected(reason)),
            // Each node has its own token file, source address and proxy.
            StatusCode::UNAUTHORIZED
            | StatusCode::FORBIDDEN
            | StatusCode::BAD_GATEWAY
            | StatusCode::GATEWAY_TIMEOUT
                if requested_delay.is_none() =>
            {
                Err(Failure::Unreachable(reason))
            }
            _ => Ok(SendOutcome::Retry(reason, requested_delay)),
        }
    }
}

impl WriteRequest {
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
        client::http::send(request).await.map_err(describe_chain)
    }
}
