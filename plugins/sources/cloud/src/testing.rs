//! Test helpers shared by the cloud sources: a mock API server and assertions on listings.

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    http::{HeaderMap, Response, Uri},
};
use model::{HealthStatus, Millis, WallTime};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;
use url::Url;

use crate::{
    Caller, CloudResource, Http, MetricQuery, MetricTarget, Provider, Scope, Series, State,
    calls::CallLimits,
    declared::{Common, Settings},
    findings::{self, Subject, Verdict},
    services::ManagedService,
};

/// A mock server on loopback that stops when dropped.
pub struct Server {
    /// The base URL.
    pub url: Url,
    _serving: AbortOnDropHandle<()>,
}

/// A request received by the mock server.
#[derive(Debug)]
pub struct Request {
    /// The path.
    pub path: String,
    /// The decoded query string.
    pub query: String,
    /// The body.
    pub body: String,
    headers: HeaderMap,
}

/// A response of the mock server.
#[derive(Debug, Clone)]
pub struct MockResponse {
    status: u16,
    headers: Vec<(&'static str, String)>,
    body: Vec<u8>,
}

impl Request {
    /// Returns a header value, or an empty string if it is missing.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

impl MockResponse {
    /// Creates a response.
    pub fn new(status: u16, body: impl std::fmt::Display) -> Self {
        Self::binary(status, body.to_string().as_bytes())
    }

    /// Creates a response whose body is not text.
    #[must_use]
    pub fn binary(status: u16, body: &[u8]) -> Self {
        Self { status, headers: Vec::new(), body: body.to_vec() }
    }

    /// Adds a header.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }
}

impl Server {
    /// Starts a server with the given handler.
    pub async fn start(answer: impl Fn(&Request) -> MockResponse + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a loopback port is free");
        let url = format!("http://{}", listener.local_addr().expect("the listener is bound"))
            .parse()
            .expect("a URL");
        let answer = Arc::new(answer);
        let router = Router::new().fallback(
            async move |uri: Uri, headers: HeaderMap, body: axum::body::Bytes| {
                let body = String::from_utf8_lossy(&body).into_owned();
                let pairs = url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
                let query = pairs.map(|(name, value)| format!("{name}={value}&")).collect();
                let answer = answer(&Request { path: uri.path().to_owned(), query, body, headers });
                let response = Response::builder().status(answer.status);
                let response = answer
                    .headers
                    .iter()
                    .fold(response, |response, (name, value)| response.header(*name, value));
                response
                    .body(axum::body::Body::from(answer.body))
                    .expect("the mock response is valid")
            },
        );
        let serving = tokio::spawn(async {
            axum::serve(listener, router).await.expect("the mock server runs");
        });
        Self { url, _serving: AbortOnDropHandle::new(serving) }
    }
}

/// Creates an HTTP client.
#[must_use]
pub fn http() -> Http {
    Http::new(Duration::from_secs(30)).expect("the system has certificates")
}

/// Creates a caller with its own rate limiters.
#[must_use]
pub fn caller(account: &str, region: &str) -> Caller {
    CallLimits::new(1_000.0).caller(account, region)
}

/// Builds the settings of a source named `prod` from these keys.
#[must_use]
pub fn settings(keys: &Value) -> Settings {
    let common: Common = serde_json::from_value(keys.clone()).expect("a test's keys are valid");
    common.settings("test", "prod").expect("a test's keys are valid")
}

/// Builds a metric query.
#[must_use]
pub fn metric_query(class: &'static str, handles: &[&str], series: &[Series]) -> MetricQuery {
    let metric_target = |handle: &&str| MetricTarget {
        class,
        handle: (*handle).to_owned(),
        group: "here".to_owned(),
        ..MetricTarget::default()
    };
    let (from, to, step) = (WallTime(0), WallTime(600_000), Millis(300_000));
    MetricQuery {
        meters: handles.iter().map(metric_target).collect(),
        unwatched: 0,
        series: series.to_vec(),
        custom: None,
        from,
        to,
        step,
    }
}

/// Builds the query for the first metric of an entry of `services`.
#[must_use]
pub fn service_query(service: Value) -> MetricQuery {
    let service: ManagedService = serde_json::from_value(service).expect("a test's keys are valid");
    let custom = Arc::new(service).series().next();
    MetricQuery { custom, ..metric_query("", &[""], &[Series::mean("")]) }
}

/// Lists and assesses a scope, and asserts each resource's verdict on a rule: `pass`, `none`, `unknown: ` and part of the
/// reason, or the end of the evidence.
pub async fn assert_verdicts(
    provider: &dyn Provider,
    scope: &Scope,
    rule: &str,
    expected: &[&str],
) {
    let caller = caller(&scope.account, &scope.region);
    let mut listing = provider.list(&caller, scope).await.expect("the listing succeeds");
    let mut subjects: Vec<_> = listing.resources.iter_mut().map(Subject::take).collect();
    findings::evaluate(provider, &caller, &mut subjects).await;
    assert_eq!(subjects.len(), expected.len());
    for (index, (subject, &expected)) in subjects.iter().zip(expected).enumerate() {
        let verdict = subject.posture.verdicts.iter().find(|(id, _)| *id == rule);
        let is_expected = match verdict.map(|(_, verdict)| verdict) {
            Some(Verdict::Pass) => expected == "pass",
            Some(Verdict::Fail(evidence)) => evidence.ends_with(expected),
            Some(Verdict::NotAssessed(reason)) => {
                expected.strip_prefix("unknown: ").is_some_and(|words| reason.contains(words))
            }
            Some(Verdict::Expected { .. }) | None => expected == "none",
        };
        assert!(is_expected, "resource {index} has {verdict:?}, not {expected:?}");
    }
}

/// Returns the identities of a resource's WARNING and CRITICAL faults, as `code` or `code/subject`. A rule without a
/// result has a `?` appended.
#[must_use]
pub fn fault_ids(resource: &CloudResource) -> Vec<String> {
    let faults = resource.state.iter().flat_map(|state| state.to_observation().faults);
    let ids = faults.filter_map(|fault| match fault.id() {
        (code, _) if fault.is_unmeasured() => Some(format!("{code}?")),
        _ if fault.severity().is_none() => None,
        (code, Some(subject)) => Some(format!("{code}/{subject}")),
        (code, None) => Some(code.to_owned()),
    });
    ids.collect()
}

/// Asserts the health status and part of the reason of each resource. A resource whose health could not be fetched is
/// UNKNOWN.
#[track_caller]
pub fn assert_states<const N: usize>(resources: &[CloudResource], rows: [(HealthStatus, &str); N]) {
    assert_eq!(resources.len(), N, "{resources:#?}");
    for (resource, (status, words)) in resources.iter().zip(rows) {
        let state =
            resource.state.clone().unwrap_or_else(|error| State::unknown(error.to_string()));
        assert!(
            state.status() == status && state.reason().contains(words),
            "{} is {state:?}, not {status} with {words:?}",
            resource.id
        );
    }
}
