//! The HTTP check: sends a request, follows redirects, and validates the response. The kinds that build on its
//! requests are submodules: [`steps`], [`grpc`] and [`websocket`].
//!
//! Invariant: a check's response uses at most 300 KiB for its head and 1 MiB for its body, even after decompression.

mod assertion;
mod body;
mod charset;
mod cookies;
mod credentials;
mod declared;
mod decompress;
pub(crate) mod download;
mod error_page;
mod exchange;
pub(super) mod fuzzing;
pub mod grpc;
mod http1;
mod http2;
mod json_path;
mod oauth2;
mod pattern;
mod permit;
mod plan;
mod proxy;
mod reasons;
mod redirect;
mod response;
mod sniff;
pub mod steps;
#[cfg(test)]
mod tests;
pub mod websocket;

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use client::{
    Budget, ProbeError, scrub,
    timings::{Timings, millis, put},
    tls::Expiry,
};
use futures_util::future::BoxFuture;
use hyper::{HeaderMap, Method, Request, body::Bytes};
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared};
use model::{Metrics, Outcome, details::Details, spec::Origin};
use parking_lot::Mutex;
use tokio::time::Instant;

use self::{
    assertion::{Assertion, Recorded},
    cookies::CookieJar,
    credentials::{basic, bearer, secret_header},
    exchange::{RequestStats, Requester},
    plan::Plan,
    redirect::{Hop, RedirectChain},
    response::HttpResponse,
    sniff::Version,
};

use crate::tls::TlsFindings;
use body::{BodyThreads, RawBody};

pub use self::declared::{HttpCheck, keys::http_key};

/// The `http` check kind.
pub const KIND: CheckKind = CheckKind::of::<Http>();

/// Builds HTTP probes, which share the threads that evaluate bodies.
struct Http {
    shared: Arc<Shared>,
    body_threads: BodyThreads,
}

impl Prober for Http {
    type Check = HttpCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, body_threads: BodyThreads::default() }
    }

    fn probe(
        &self,
        check: HttpCheck,
        check_context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let (shared, body_threads) = (Arc::clone(&self.shared), self.body_threads.clone());
        let mut probe = HttpProbe::new(shared, body_threads, &check, check_context.origin)?;
        probe.report_findings(check_context, "");
        Ok(Arc::new(probe))
    }
}

/// The probe of one HTTP check.
struct HttpProbe {
    shared: Arc<Shared>,
    body_threads: BodyThreads,
    origin: Origin,
    plan: Plan,
    /// True if earlier runs found that the configured server supports only HTTP/2.
    http2: AtomicBool,
    /// The HTTP version of a protocol that works over only one.
    required_version: Option<Version>,
    findings: Option<Box<TlsFindings>>,
    /// See [`Measurements::error_page`].
    last_error_page: Mutex<Option<Arc<Details>>>,
}

/// The first request of a run, with its secrets authorized and read.
struct Prepared {
    hop: Hop,
    headers: HeaderMap,
    body: Bytes,
}

/// Measurements of one probe run.
#[derive(Default)]
struct Measurements {
    timings: Timings,
    duration: Option<Duration>,
    status: Option<u16>,
    body_bytes: Option<usize>,
    recorded: Recorded,
    /// The earliest certificate expiry across all redirects.
    expiry: Option<Expiry>,
    /// The start of the body that came with an unexpected error status.
    error_page: Option<Arc<Details>>,
}

impl HttpProbe {
    /// Builds the probe, or returns why the check is invalid.
    fn new(
        shared: Arc<Shared>,
        body_threads: BodyThreads,
        check: &HttpCheck,
        check_context: Origin,
    ) -> Result<Self, String> {
        let plan = Plan::new(check, check_context, &shared.client.tls)?;
        Ok(Self {
            shared,
            body_threads,
            origin: check_context,
            plan,
            http2: AtomicBool::new(false),
            required_version: None,
            findings: None,
            last_error_page: Mutex::default(),
        })
    }

    /// Assesses the TLS of the server in the check's URL, but not of those that it redirects to.
    fn report_findings(&mut self, context: CheckContext<'_>, subject: &str) {
        if self.plan.url.scheme() == "https" {
            self.findings = TlsFindings::new(&self.shared, context.spec, subject);
        }
    }

    async fn execute(
        &self,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<Outcome, ProbeError> {
        let mut revocable = self.plan.oauth2.as_deref();
        loop {
            let first = self.prepare(budget).await?;
            let (hop, response) =
                self.fetch(first, &mut CookieJar::default(), budget, measurements).await?;
            // A token that was revoked before it expired is no outage, so it is replaced once.
            let status = response.status();
            let is_rejected = endpoint::OAuth2::is_rejection(status) && !self.expects(status);
            let Some(tokens) = revocable.take().filter(|_| is_rejected) else {
                return self.evaluate(&hop, response, budget, measurements).await;
            };
            tokens.expire();
            response.finish(budget).await;
        }
    }

    fn expects(&self, status: u16) -> bool {
        self.plan.status.iter().any(|range| (range.from..=range.to).contains(&status))
    }

    async fn prepare(&self, budget: Budget) -> Result<Prepared, ProbeError> {
        let hop = self.plan.first_step();
        self.plan.secret_guard.authorize(&self.shared.client.secrets, &hop)?;
        let headers = self.configured_headers(budget).await?;
        // A secret may have been replaced in between, by one with other origins.
        self.plan.secret_guard.authorize(&self.shared.client.secrets, &hop)?;
        Ok(Prepared { hop, headers, body: self.plan.body.clone() })
    }

    /// Sends a request and follows its redirects. Returns the last request and the head of its response.
    async fn fetch(
        &self,
        prepared: Prepared,
        cookie_jar: &mut CookieJar,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<(Hop, HttpResponse), ProbeError> {
        let Prepared { hop: first, headers: own_headers, body } = prepared;
        record_credentials(&first, &own_headers, &body);
        let cookies = cookie_jar.header(&own_headers, &first);
        let mut redirect_chain = RedirectChain::new(first, cookies, self.plan.redirects);
        loop {
            let hop = redirect_chain.step().clone();
            let request =
                self.plan.request(&hop, &own_headers, cookie_jar.header(&own_headers, &hop))?;
            let request = request.map(|empty| if hop.with_body { body.clone() } else { empty });
            let response = self.send(&hop, request, budget, measurements).await;
            let response = response.map_err(|error| reasons::with_scheme_hint(&hop, error))?;
            cookie_jar.store(response.headers(), &hop);
            match redirect_chain.follow(&response, |next| cookie_jar.header(&own_headers, next)) {
                Ok(false) => return Ok((hop, response)),
                Ok(true) => {
                    response.finish(budget).await;
                    self.plan
                        .secret_guard
                        .authorize(&self.shared.client.secrets, redirect_chain.step())?;
                }
                Err(error) => {
                    response.finish(budget).await;
                    return Err(error);
                }
            }
        }
    }

    /// Returns the configured headers, with credentials added.
    async fn configured_headers(&self, budget: Budget) -> Result<HeaderMap, ProbeError> {
        let mut headers = self.plan.headers.clone();
        if let Some(secret) = &self.plan.bearer {
            let token = bearer(&self.shared.client.secrets, secret, budget).await?;
            headers.insert(hyper::header::AUTHORIZATION, token);
        }
        if let Some(auth) = &self.plan.basic {
            let both = basic(&self.shared.client.secrets, auth, budget).await?;
            headers.insert(hyper::header::AUTHORIZATION, both);
        }
        if let Some(tokens) = &self.plan.oauth2 {
            let token = tokens.authorization(&self.shared.client, self.origin, budget);
            headers.insert(hyper::header::AUTHORIZATION, Box::pin(token).await?);
        }
        for (name, secret) in &self.plan.secret_headers {
            headers.insert(name, secret_header(&self.shared.client.secrets, secret, budget).await?);
        }
        Ok(headers)
    }

    async fn send(
        &self,
        hop: &Hop,
        request: Request<Bytes>,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<HttpResponse, ProbeError> {
        let elsewhere = AtomicBool::new(false);
        let requester = Requester {
            shared: &self.shared,
            origin: self.origin,
            findings: self
                .findings
                .as_deref()
                .filter(|_| hop.url.authority() == self.plan.url.authority()),
            trust: &self.plan.trust,
            client: self.plan.client.as_ref().filter(|_| hop.on_configured_host),
            proxy: self.plan.proxy.as_ref(),
            name: self.plan.tls_name(hop),
            http2: if hop.on_configured_host { &self.http2 } else { &elsewhere },
            required_version: self.required_version,
            budget,
        };
        let mut stats = RequestStats::default();
        let response = requester.send(&hop.url, request, &mut stats).await;
        measurements.timings = stats.timings;
        measurements.expiry = measurements.expiry.take().into_iter().chain(stats.expiry).min();
        let response = response?;
        measurements.status = Some(response.status());
        measurements.duration = Some(budget.elapsed());
        Ok(response)
    }

    async fn evaluate(
        &self,
        hop: &Hop,
        mut response: HttpResponse,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<Outcome, ProbeError> {
        let verdict = self.check_response(hop, &mut response, budget, measurements).await;
        response.finish(budget).await;
        verdict.map(|()| self.certificate_outcome(measurements))
    }

    /// Returns the outcome of a run that has passed so far.
    fn certificate_outcome(&self, measurements: &Measurements) -> Outcome {
        let min_days = self.plan.min_days.unwrap_or(0);
        let judged = measurements.expiry.as_ref().filter(|_| self.plan.min_days.is_some());
        judged.map_or_else(Outcome::passed, |expiry| expiry.verdict(min_days))
    }

    fn conclude(
        &self,
        result: Result<Outcome, ProbeError>,
        measurements: &Measurements,
        budget: Budget,
    ) -> ProbeResult {
        let metrics = measurements.metrics(budget);
        crate::expiry::conclude(result, metrics, measurements.expiry.as_ref(), self.plan.min_days)
    }

    fn check_status(&self, hop: &Hop, response: &HttpResponse) -> Result<(), ProbeError> {
        let status = response.status();
        if !self.expects(status) {
            return Err(reasons::unexpected_status(hop, response, &self.plan.status));
        }
        Ok(())
    }

    async fn check_response(
        &self,
        hop: &Hop,
        response: &mut HttpResponse,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<(), ProbeError> {
        if let Err(error) = self.check_status(hop, response) {
            measurements.error_page = error_page::read(response, budget).await.map(Arc::new);
            return Err(error);
        }
        let assertions = &self.plan.assertions;
        let needs_body = assertions.iter().any(Assertion::is_on_body);
        let content = if needs_body {
            let content = body::read(response, budget).await;
            measurements.duration = Some(budget.elapsed());
            let content = content?;
            measurements.body_bytes = Some(content.len());
            content
        } else {
            // Without body assertions, reading the body does not count towards the duration.
            let received = body::drain(response, budget).await?;
            // Only the header has the size of a body that is too large to read, or that HEAD omits.
            let announced = response.content_length().and_then(|bytes| bytes.try_into().ok());
            measurements.body_bytes =
                announced.or((hop.method != Method::HEAD).then_some(received));
            RawBody::default()
        };
        if assertions.is_empty() {
            return Ok(());
        }
        let headers = response.headers().clone();
        let recorded = &mut measurements.recorded;
        let verdict =
            assertion::evaluate(assertions, headers, content, &self.body_threads, budget, recorded)
                .await;
        if needs_body {
            measurements.duration = Some(budget.elapsed());
        }
        verdict.map_err(|error| reasons::with_request(hop, error))
    }
}

/// Records the credentials of a request, which its response may repeat.
fn record_credentials(hop: &Hop, headers: &HeaderMap, body: &[u8]) {
    scrub::record(|sent| {
        sent.exempt(hop.url.host_str().unwrap_or_default());
        sent.add_headers(headers);
        sent.add_query(&hop.url);
        sent.add_free_text(&String::from_utf8_lossy(body));
    });
}

impl Probe for HttpProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let mut measurements = Measurements::default();
            let result = self.execute(budget, &mut measurements).await;
            *self.last_error_page.lock() = measurements.error_page.take();
            self.conclude(result, &measurements, budget)
        })
    }

    fn details(&self) -> Option<Arc<Details>> {
        self.last_error_page.lock().clone()
    }
}

impl Measurements {
    fn metrics(&self, budget: Budget) -> Metrics {
        let mut metrics = Metrics::default();
        let duration = self.duration.unwrap_or_else(|| budget.elapsed());
        put(&mut metrics, "duration_ms", millis(duration));
        self.timings.record(&mut metrics);
        if let Some(status) = self.status {
            put(&mut metrics, "status_code", f64::from(status));
        }
        if let Some(bytes) = self.body_bytes {
            put(&mut metrics, "body_bytes", f64::from(u32::try_from(bytes).unwrap_or(u32::MAX)));
        }
        if let Some(expiry) = &self.expiry {
            put(&mut metrics, "certificate_expiry_days", expiry.days_left());
        }
        for (name, value) in &self.recorded {
            put(&mut metrics, name, *value);
        }
        metrics
    }
}
