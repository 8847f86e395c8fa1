//! The gRPC check: one call of the health checking protocol over HTTP/2.

mod declared;
pub(crate) mod health;

use std::sync::Arc;

use client::{Budget, Phase, ProbeError, tls::NOT_TLS};
use futures_util::future::BoxFuture;
use hyper::header::{CONTENT_TYPE, HeaderValue, TE};
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared};
use model::Outcome;
use tokio::time::Instant;

pub use self::declared::GrpcCheck;
use super::{BodyThreads, HttpProbe, HttpResponse, Measurements, Prepared, Version, body};

/// The `grpc` check kind.
pub const KIND: CheckKind = CheckKind::of::<Grpc>();

struct Grpc(Arc<Shared>);

impl Prober for Grpc {
    type Check = GrpcCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(&self, check: GrpcCheck, context: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        let mut http = HttpProbe::new(
            Arc::clone(&self.0),
            BodyThreads::default(),
            &check.request,
            context.origin,
        )?;
        http.required_version = Some(Version::Http2);
        http.report_findings(context, "");
        Ok(Arc::new(GrpcProbe { http, service: check.service }))
    }
}

struct GrpcProbe {
    http: HttpProbe,
    service: String,
}

impl GrpcProbe {
    async fn execute(
        &self,
        budget: Budget,
        measurements: &mut Measurements,
    ) -> Result<Outcome, ProbeError> {
        let Prepared { hop, mut headers, .. } = self.http.prepare(budget).await?;
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        headers.insert(TE, HeaderValue::from_static("trailers"));
        let request =
            self.http.plan.request(&hop, &headers, None)?.map(|_| health::request(&self.service));
        let response = self.http.send(&hop, request, budget, measurements).await;
        let is_plain = hop.url.scheme() == "http" && measurements.timings.connect.is_some();
        let mut response = response.map_err(|error| with_tls_hint(error, is_plain))?;
        let verdict = self.evaluate(&mut response, budget).await;
        measurements.duration = Some(budget.elapsed());
        response.finish(budget).await;
        verdict.map(|()| self.http.certificate_outcome(measurements))
    }

    async fn evaluate(
        &self,
        response: &mut HttpResponse,
        budget: Budget,
    ) -> Result<(), ProbeError> {
        let (status, peer) = (response.status(), response.peer().address());
        // A call that fails at once has its status in the headers.
        if response.headers().contains_key("grpc-status") {
            health::call_status(response.headers(), &self.service).map_err(ProbeError::failed)?;
        }
        if status != 200 {
            return Err(ProbeError::failed(format!(
                "{peer} returned HTTP status {status} instead of a gRPC response"
            )));
        }
        let body = body::read(response, budget).await?.decompress()?;
        let trailers =
            budget.run(response.trailers(), || ProbeError::timed_out(Phase::Body, peer)).await?;
        health::call_status(trailers.as_ref().unwrap_or(response.headers()), &self.service)
            .and_then(|()| health::serving_status(&body, &self.service))
            .map_err(ProbeError::failed)
    }
}

/// Names the `tls` key if it may be the cause. A TLS server just closes a plain connection.
fn with_tls_hint(mut error: ProbeError, is_plain_connection: bool) -> ProbeError {
    if let ProbeError::Failed { reason, .. } = &mut error {
        if reason == NOT_TLS {
            reason.push_str("; check the port, or set `tls: false`");
        } else if is_plain_connection {
            reason.push_str("; check the port, or set `tls: true` if the server uses TLS");
        }
    }
    error
}

impl Probe for GrpcProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let (budget, mut measurements) = (Budget::until(deadline), Measurements::default());
            let result = self.execute(budget, &mut measurements).await;
            self.http.conclude(result, &Measurements { status: None, ..measurements }, budget)
        })
    }
}
