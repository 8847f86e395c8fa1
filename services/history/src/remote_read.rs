//! Sends requests to the query API of `history.external` or `history.read_url`, from a node that reaches it.
//!
//! Invariant: the store is told to fail a request that it cannot answer in full.

use std::{sync::Arc, time::Duration};

use client::http::{describe_chain, read_body};
use promql::{
    Error, Series,
    response::{self, Envelope},
};
use reqwest::{Method, Response, StatusCode, header::CONTENT_TYPE};
use serde::{Deserialize, Serialize};
use url::{Url, form_urlencoded::Serializer};

use crate::{
    Endpoint, History, Shared, Unavailable, endpoint,
    failover::{Failure, MAX_RESPONSE_BYTES, Outbound, Overlap, SendError, shared_address},
};

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// The first is for Thanos, the others for VictoriaMetrics, whose cache would move the steps and miss late samples.
const DEFAULT_PARAMETERS: [(&str, &str); 3] =
    [("partial_response", "false"), ("deny_partial_response", "1"), ("nocache", "1")];

/// A response of the store, as a peer passes it on.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RemoteResponse {
    status: u16,
    body: Vec<u8>,
}

/// A successful response.
pub(crate) struct Reply {
    pub(crate) envelope: Envelope,
    pub(crate) body: Vec<u8>,
}

impl RemoteResponse {
    fn into_reply(self) -> Result<Reply, Error> {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::BAD_GATEWAY);
        let envelope = serde_json::from_slice::<Envelope>(&self.body);
        // The body of another response is not quoted, because a proxy's error page may repeat our credentials.
        let reason = envelope.as_ref().ok().and_then(|envelope| envelope.error.as_ref());
        match (status, reason.map(|reason| format!("{reason:.500}"))) {
            (StatusCode::BAD_REQUEST, Some(reason)) => Err(Error::Invalid(reason)),
            (StatusCode::UNPROCESSABLE_ENTITY, Some(reason)) => Err(Error::Execution(reason)),
            (_, Some(reason)) => Err(unavailable(format!("HTTP {status}: {reason}"))),
            (StatusCode::OK, None) => {
                Ok(Reply { envelope: envelope.map_err(undecodable)?, body: self.body })
            }
            (_, None) => Err(unavailable(format!("HTTP {status}"))),
        }
    }
}

impl Reply {
    pub(crate) fn check_complete(&self) -> Result<(), Error> {
        let reason = self.envelope.partial_reason();
        reason.map_or(Ok(()), |reason| {
            Err(unavailable(format!("its result is partial: {reason:.500}")))
        })
    }
}

pub(crate) fn unavailable(reason: impl std::fmt::Display) -> Error {
    Error::Unavailable(format!("cannot read the external store: {reason}"))
}

pub(crate) fn undecodable(error: impl std::fmt::Display) -> Error {
    unavailable(format!(
        "its response is not one of the Prometheus API ({:.200}); check the URL",
        error.to_string()
    ))
}

/// Formats Unix milliseconds for the API.
pub(crate) fn seconds(millis: i64) -> String {
    format!("{:.3}", millis as f64 / 1_000.0)
}

impl History {
    /// Runs a small instant query as it is written, and returns the series with their labels in the store.
    pub(crate) async fn query_store(
        &self,
        store: &Endpoint,
        expr: &str,
        time: i64,
        timeout: Duration,
    ) -> Result<Vec<Series>, Unavailable> {
        let query = Query::new("query", [("query", expr), ("time", &seconds(time))], timeout);
        let request = ReadRequest { store: store.clone(), query, max_bytes: MAX_RESPONSE_BYTES };
        // An alert quotes this error, so it must not change with the peers that tried.
        let reply = self.0.send_read(&request, |error| error.own_reason).await;
        let series = reply.and_then(|reply| {
            reply.check_complete()?;
            Ok(response::value(&reply.body).map_err(undecodable)?.into_series())
        });
        series.map_err(|error| Unavailable(error.to_string()))
    }
}

impl Shared {
    /// Returns the query API of the external store, if there is one.
    pub(crate) fn read_endpoint(&self) -> Option<Endpoint> {
        self.external().map(|one| one.read.clone()).or_else(|| self.settings.read_url.clone())
    }

    pub(crate) async fn read_remote(
        self: &Arc<Self>,
        store: Endpoint,
        query: Query,
        max_bytes: usize,
    ) -> Result<Reply, Error> {
        self.send_read(&ReadRequest { store, query, max_bytes }, |error| error.to_string()).await
    }

    async fn send_read(
        self: &Arc<Self>,
        request: &ReadRequest,
        describe: fn(SendError) -> String,
    ) -> Result<Reply, Error> {
        let is_too_long = |reason: &String| {
            [request.max_bytes, MAX_RESPONSE_BYTES].map(endpoint::too_long).contains(reason)
        };
        match Box::pin(self.read_route.send(self, request)).await {
            Ok(response) => response.into_reply(),
            Err(error) if is_too_long(&error.to_string()) => Err(Error::TooLarge),
            Err(error) => Err(unavailable(describe(error))),
        }
    }
}

#[derive(Clone)]
pub(crate) struct ReadRequest {
    store: Endpoint,
    query: Query,
    max_bytes: usize,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Query {
    path: String,
    form: String,
    may_post: bool,
    timeout: Duration,
}

impl Query {
    /// `route` is the path after `/api/v1/`.
    pub(crate) fn new<'a>(
        route: &str,
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
        timeout: Duration,
    ) -> Self {
        let mut form = Serializer::new(String::new());
        // Servers take the first value of a parameter.
        form.extend_pairs(parameters).extend_pairs(DEFAULT_PARAMETERS);
        let may_post = !route.ends_with("/values") && route != "metadata";
        Self { path: format!("/api/v1/{route}"), form: form.finish(), may_post, timeout }
    }
}

impl Outbound for ReadRequest {
    const CALL: &'static str = "history-remote-read";
    const OVERLAP: Overlap = Overlap::AfterFailedProbe;
    type Reference = Query;
    type Response = RemoteResponse;

    fn reference(&self) -> Query {
        self.query.clone()
    }

    fn resolve(shared: &Shared, query: Query) -> Option<Self> {
        Some(Self { store: shared.read_endpoint()?, query, max_bytes: MAX_RESPONSE_BYTES })
    }

    fn server(&self) -> Option<String> {
        shared_address(&self.store.url)
    }

    fn timeout(&self) -> Duration {
        self.query.timeout
    }

    fn probe(&self) -> Self {
        Self { query: Query::new("query", [("query", "1")], PROBE_TIMEOUT), ..self.clone() }
    }

    async fn send(&self, _: &Shared) -> Result<RemoteResponse, Failure> {
        let mut response = self.request().await.map_err(Failure::unreachable)?;
        let status = response.status().as_u16();
        match read_body(&mut response, self.max_bytes).await {
            Ok(Some(body)) => Ok(RemoteResponse { status, body }),
            Ok(None) => Err(Failure::Final(endpoint::too_long(self.max_bytes))),
            Err(error) => Err(Failure::unreachable(describe_chain(error))),
        }
    }
}

impl ReadRequest {
    async fn request(&self) -> Result<Response, String> {
        let Query { path, form, may_post, timeout } = &self.query;
        let mut url = self.store.url.clone();
        url.set_path(&format!("{}{path}", self.store.url.path().trim_end_matches('/')));
        let request = if *may_post {
            let request = self.store.request(Method::POST, url).await?;
            request.header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(form.clone())
        } else {
            url.set_query(Some(&with_configured(form, &self.store.url)));
            self.store.request(Method::GET, url).await?
        };
        self.store.send(request.timeout(*timeout)).await
    }
}

/// Adds the parameters of the configured URL. They come last, because in a POST request the body has precedence too.
fn with_configured(form: &str, url: &Url) -> String {
    match url.query() {
        Some(configured) => format!("{form}&{configured}"),
        None => form.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_get_request_has_the_parameters_of_the_configured_url() {
        let query = |url: &str| with_configured("limit=1", &url.parse().unwrap());
        assert_eq!(query("http://store/?extra_label=env=prod"), "limit=1&extra_label=env=prod");
        assert_eq!(query("http://store/"), "limit=1");
    }
}
