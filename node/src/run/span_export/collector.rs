//! Sends one batch of spans, with the retries of the OTLP specification ("OTLP/HTTP Response").

use std::{collections::BTreeMap, env, time::Duration};

use client::retry::retry_after;
use history::{Endpoint, read_response};
use model::WallTime;
use opentelemetry_proto::tonic::{
    collector::trace::v1::{ExportTraceServiceRequest, ExportTraceServiceResponse},
    common::v1::InstrumentationScope,
    resource::v1::Resource,
    trace::v1::{ResourceSpans, ScopeSpans},
};
use percent_encoding::percent_decode_str;
use prost::Message;
use reqwest::{Method, StatusCode, header::CONTENT_TYPE};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use traces::{SpanData, attribute};

use crate::config::Config;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before each retry, unless the collector requests a longer one.
const RETRY_DELAYS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: usize = 64 << 10;

/// An OTLP/HTTP receiver.
pub(super) struct Collector {
    endpoint: Endpoint,
    /// The identity of this node.
    resource: Resource,
    /// Ends the wait for a retry.
    stop: CancellationToken,
}

/// Spans that the collector did not accept.
pub(super) struct Loss {
    /// Their number, which may exceed the size of the batch.
    pub(super) spans: u64,
    pub(super) reason: String,
    /// The least delay before a retry; `None` if a retry is pointless.
    retry_after: Option<Duration>,
}

impl Loss {
    fn of_batch(reason: String, retry_after: Option<Duration>) -> Self {
        Self { spans: u64::MAX, reason, retry_after }
    }
}

impl Collector {
    pub(super) fn new(endpoint: Endpoint, config: &Config, stop: CancellationToken) -> Self {
        let defaults = [
            ("service.name", "bellwether".to_owned()),
            ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
            ("service.instance.id", config.node.name.clone()),
            ("bellwether.cluster.name", config.cluster.name.clone()),
        ];
        let mut all = BTreeMap::from(defaults.map(|(key, value)| (key.to_owned(), value)));
        all.extend(environment_attributes());
        let attributes = all.iter().map(|(key, value)| attribute(key, value)).collect();
        Self { endpoint, resource: Resource { attributes, ..Resource::default() }, stop }
    }

    pub(super) async fn export(&self, spans: Vec<SpanData>) -> Result<(), Loss> {
        let body = self.encode(spans);
        for delay in RETRY_DELAYS {
            match self.attempt(body.clone()).await {
                Err(Loss { retry_after: Some(requested), .. }) => {
                    let waiting = sleep(requested.clamp(delay, MAX_RETRY_DELAY));
                    self.stop.run_until_cancelled(waiting).await;
                }
                done => return done,
            }
        }
        self.attempt(body).await
    }

    fn encode(&self, spans: Vec<SpanData>) -> Vec<u8> {
        let scope = InstrumentationScope { name: "bellwether".to_owned(), ..Default::default() };
        let scope_spans = vec![ScopeSpans { scope: Some(scope), spans, ..ScopeSpans::default() }];
        let resource = Some(self.resource.clone());
        let all = ResourceSpans { resource, scope_spans, ..ResourceSpans::default() };
        ExportTraceServiceRequest { resource_spans: vec![all] }.encode_to_vec()
    }

    /// A timeout is not retried: the collector may have the spans, and is already overloaded.
    async fn attempt(&self, body: Vec<u8>) -> Result<(), Loss> {
        let late = |_| Loss::of_batch(format!("no response within {REQUEST_TIMEOUT:?}"), None);
        timeout(REQUEST_TIMEOUT, self.post(body)).await.map_err(late)?
    }

    async fn post(&self, body: Vec<u8>) -> Result<(), Loss> {
        let transient = |reason| Loss::of_batch(reason, Some(Duration::ZERO));
        let request = self.endpoint.request(Method::POST, self.endpoint.url.clone()).await;
        let request = request.map_err(transient)?.header(CONTENT_TYPE, "application/x-protobuf");
        let response = self.endpoint.send(request.body(body)).await.map_err(transient)?;
        if let status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) = response.status() {
            // The body is omitted, because collectors repeat the rejected token in it.
            let reason = format!("HTTP {status}; check the credentials and headers in `tracing`");
            return Err(Loss::of_batch(reason, None));
        }
        let now = WallTime(jiff::Timestamp::now().as_millisecond());
        let delay = matches!(response.status().as_u16(), 429 | 502..=504)
            .then(|| retry_after(&response, now).unwrap_or_default());
        let body = read_response(response, MAX_RESPONSE_BYTES).await;
        partial_loss(&body.map_err(|reason| Loss::of_batch(reason, delay))?).map_or(Ok(()), Err)
    }
}

/// Returns the resource attributes that OpenTelemetry's standard variables set. Later ones take precedence.
fn environment_attributes() -> Vec<(String, String)> {
    let [list, name] = ["OTEL_RESOURCE_ATTRIBUTES", "OTEL_SERVICE_NAME"]
        .map(|variable| env::var(variable).unwrap_or_default());
    let decode = |text: &str| percent_decode_str(text.trim()).decode_utf8_lossy().into_owned();
    let pairs = list.split(',').filter_map(|pair| pair.split_once('='));
    let pairs = pairs.map(|(key, value)| (decode(key), decode(value)));
    let all = pairs.chain([("service.name".to_owned(), name)]);
    all.filter(|(key, value)| !key.is_empty() && !value.is_empty()).collect()
}

/// Returns the spans that are lost despite a 2xx status. Some collectors respond with JSON or nothing.
fn partial_loss(body: &[u8]) -> Option<Loss> {
    // A tracing UI or a sign-in page responds with 200 to any path.
    if body.trim_ascii_start().starts_with(b"<") {
        let reason = "the response is a web page; use the collector's OTLP/HTTP port, usually 4318";
        return Some(Loss::of_batch(reason.to_owned(), None));
    }
    let partial = ExportTraceServiceResponse::decode(body).ok()?.partial_success?;
    let spans = u64::try_from(partial.rejected_spans).ok().filter(|spans| *spans > 0)?;
    let reason = format!("the collector rejected {spans} spans: {:.200}", partial.error_message);
    Some(Loss { spans, reason, retry_after: None })
}
