//! One request to a log store, which any node can send.

use std::time::Duration;

use client::http::{Redactor, describe_chain, read_body};
use logquery::{Error, Request};
use reqwest::{Method, Response, StatusCode, header::CONTENT_TYPE};
use serde::{Deserialize, Serialize};

use super::LogStore;
use crate::{
    Endpoint, Shared, endpoint,
    failover::{Failure, MAX_RESPONSE_BYTES, Outbound, Overlap, shared_address},
};

/// As for the external store of samples.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Half of what a peer can pass on.
const MAX_BODY_BYTES: usize = MAX_RESPONSE_BYTES / 2;

#[derive(Clone)]
pub(crate) struct LogRequest {
    endpoint: Endpoint,
    timeout: Duration,
    reference: Reference,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Reference {
    store: String,
    /// `None` for a probe, for which any response counts.
    request: Option<Request>,
}

impl LogRequest {
    pub(super) fn new(store: &LogStore, request: Option<Request>) -> Self {
        Self {
            endpoint: store.endpoint.clone(),
            timeout: store.timeout.as_duration(),
            reference: Reference { store: store.name.clone(), request },
        }
    }

    async fn response(&self) -> Result<Response, String> {
        let mut url = self.endpoint.url.clone();
        let builder = match &self.reference.request {
            None => self.endpoint.request(Method::GET, url).await?,
            Some(Request { path, content_type, body }) => {
                url.set_path(&format!("{}{path}", self.endpoint.url.path().trim_end_matches('/')));
                let builder = self.endpoint.request(Method::POST, url).await?;
                builder.header(CONTENT_TYPE, content_type).body(body.clone())
            }
        };
        self.endpoint.send(builder.timeout(self.timeout())).await
    }
}

impl Outbound for LogRequest {
    const CALL: &'static str = "history-log-store";
    const OVERLAP: Overlap = Overlap::AfterFailedProbe;
    type Reference = Reference;
    type Response = Result<Vec<u8>, Error>;

    fn reference(&self) -> Reference {
        self.reference.clone()
    }

    fn resolve(shared: &Shared, reference: Reference) -> Option<Self> {
        let settings = shared.current_settings();
        let store = settings.log_stores.iter().find(|store| store.name == reference.store)?;
        Some(Self::new(store, reference.request))
    }

    fn server(&self) -> Option<String> {
        shared_address(&self.endpoint.url)
    }

    /// The caller gives up first, so that the other nodes do not repeat a query that is merely slow.
    fn timeout(&self) -> Duration {
        if self.reference.request.is_some() { self.timeout + PROBE_TIMEOUT } else { PROBE_TIMEOUT }
    }

    fn probe(&self) -> Self {
        let mut probe = self.clone();
        probe.reference.request = None;
        probe
    }

    async fn send(&self, _: &Shared) -> Result<Self::Response, Failure> {
        let mut response = self.response().await.map_err(Failure::unreachable)?;
        let body = read_body(&mut response, MAX_BODY_BYTES).await;
        let Some(body) = body.map_err(describe_chain).map_err(Failure::unreachable)? else {
            let reason = endpoint::too_long(MAX_BODY_BYTES);
            return Ok(Err(Error::Query(format!("{reason}; request fewer lines or groups"))));
        };
        if response.status() == StatusCode::OK {
            return Ok(Ok(body));
        }
        let text = Redactor::of(&response).redact(&String::from_utf8_lossy(&body));
        Ok(Err(Error::of_response(response.status().as_u16(), &text)))
    }
}
