//! The HTTP check: sends a request, follows redirects, and validates the response.
//!
//! Invariant: a response never uses more than 64 KiB for its head and 1 MiB for its body, even after decompression.

mod answer;
mod body;
mod charset;
mod cookies;
mod credentials;
mod declared;
mod exchange;
pub(super) mod fuzzing;
mod json_path;
mod overheard;
mod pattern;
mod permit;
mod plain;
mod plan;
mod proxy;
mod redirect;
#[cfg(test)]
mod tests;
mod unpack;
mod version1;
mod version2;

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use client::{
    Budget, ProbeError,
    timings::{Timings, millis, put},
    tls::Expiry,
};
use futures_util::future::BoxFuture;
use hyper::{HeaderMap, Request, body::Bytes};
use kit::{CheckKind, Declared, Finding, Probe, Prober, Shared, conclude};
use model::{Metrics, Outcome, spec::Origin};
use tokio::time::Instant;

use self::{
    answer::Answer,
    cookies::Jar,
    credentials::{basic, bearer, whole},
    exchange::{Caller, Seen},
    plan::Plan,
    redirect::{Route, Step},
};

use body::Readers;

pub use self::declared::HttpCheck;

/// The `http` check kind.
pub const KIND: CheckKind = CheckKind::of::<Http>();

/// Builds HTTP probes, which share the threads that evaluate bodies.
struct Http {
    shared: Arc<Shared>,
    readers: Readers,
}

impl Prober for Http {
    type Check = HttpCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, readers: Readers::default() }
    }

    fn probe(&self, check: HttpCheck, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        let (shared, readers) = (Arc::clone(&self.shared), self.readers.clone());
        Ok(Arc::new(HttpProbe::new(shared, readers, &check, declared.origin)?))
    }
}

/// The probe of one HTTP check.
struct HttpProbe {
    shared: Arc<Shared>,
    readers: Readers,
    declared: Origin,
    plan: Plan,
    /// True if earlier runs found that the configured server supports only HTTP/2.
    http2: AtomicBool,
}

/// Measurements of one probe run.
#[derive(Default)]
struct Measured {
    timings: Timings,
    duration: Option<Duration>,
    status: Option<u16>,
    body_bytes: Option<usize>,
    /// The earliest certificate expiry across all redirects.
    expiry: Option<Expiry>,
}

impl HttpProbe {
    /// Builds the probe, or returns why the check is invalid.
    fn new(
        shared: Arc<Shared>,
        readers: Readers,
        check: &HttpCheck,
        declared: Origin,
    ) -> Result<Self, String> {
        let plan = Plan::new(check, declared, &shared.client.tls)?;
        Ok(Self { shared, readers, declared, plan, http2: AtomicBool::new(false) })
    }

    async fn examine(
        &self,
        budget: Budget,
        measured: &mut Measured,
    ) -> Result<Outcome, ProbeError> {
        let first = self.plan.first_step();
        self.plan.permit.ask(&self.shared.client.secrets, &first)?;
        let own_headers = self.own_headers(budget).await?;
        let mut jar = Jar::default();
        let cookies = jar.header(&own_headers, &first);
        let mut route = Route::new(first, cookies, self.plan.redirects);
        loop {
            let step = route.step().clone();
            let request =
                self.plan.request(&step, &own_headers, jar.header(&own_headers, &step))?;
            let answer = self.ask(&step, request, budget, measured).await?;
            jar.take(answer.headers(), &step);
            match route.follow(&answer, |next| jar.header(&own_headers, next)) {
                Ok(false) => return self.judge(answer, budget, measured).await,
                Ok(true) => {
                    answer.finish(budget).await;
                    self.plan.permit.ask(&self.shared.client.secrets, route.step())?;
                }
                Err(fault) => {
                    answer.finish(budget).await;
                    return Err(fault);
                }
            }
        }
    }

    /// Returns the configured headers, with credentials added.
    async fn own_headers(&self, budget: Budget) -> Result<HeaderMap, ProbeError> {
        let mut headers = self.plan.headers.clone();
        if let Some(secret) = &self.plan.bearer {
            let token = bearer(&self.shared.client.secrets, secret, budget).await?;
            headers.insert(hyper::header::AUTHORIZATION, token);
        }
        if let Some(auth) = &self.plan.basic {
            let both = basic(&self.shared.client.secrets, auth, budget).await?;
            headers.insert(hyper::header::AUTHORIZATION, both);
        }
        for (name, secret) in &self.plan.secret_headers {
            headers.insert(name, whole(&self.shared.client.secrets, secret, budget).await?);
        }
        Ok(headers)
    }

    async fn ask(
        &self,
        step: &Step,
        request: Request<Bytes>,
        budget: Budget,
        measured: &mut Measured,
    ) -> Result<Answer, ProbeError> {
        let elsewhere = AtomicBool::new(false);
        let caller = Caller {
            shared: &self.shared,
            dialer: self.shared.client.dialer(self.declared),
            trust: &self.plan.trust,
            client: self.plan.client.as_ref().filter(|_| step.at_home),
            proxy: self.plan.proxy.as_ref(),
            name: self.plan.name_at(step),
            http2: if step.at_home { &self.http2 } else { &elsewhere },
            budget,
        };
        let mut seen = Seen::default();
        let answer = caller.ask(&step.url, request, &mut seen).await;
        measured.timings = seen.timings;
        measured.expiry = measured.expiry.take().into_iter().chain(seen.expiry).min();
        let answer = answer?;
        measured.status = Some(answer.status());
        measured.duration = Some(budget.used());
        Ok(answer)
    }

    async fn judge(
        &self,
        mut answer: Answer,
        budget: Budget,
        measured: &mut Measured,
    ) -> Result<Outcome, ProbeError> {
        let verdict = self.verdict(&mut answer, budget, measured).await;
        answer.finish(budget).await;
        verdict?;
        let min_days = self.plan.min_days.unwrap_or(0);
        let judged = measured.expiry.as_ref().filter(|_| self.plan.min_days.is_some());
        Ok(judged.map_or_else(Outcome::passed, |expiry| expiry.verdict(min_days)))
    }

    async fn verdict(
        &self,
        answer: &mut Answer,
        budget: Budget,
        measured: &mut Measured,
    ) -> Result<(), ProbeError> {
        let status = answer.status();
        if !self.plan.status.iter().any(|range| (range.from..=range.to).contains(&status)) {
            return Err(refused(status, answer));
        }
        if self.plan.checks.is_empty() {
            // Without body assertions, reading the body does not count towards the duration.
            return body::comes_to_its_end(answer, budget).await;
        }
        let content = body::read(answer, budget).await;
        measured.duration = Some(budget.used());
        let content = content?;
        measured.body_bytes = Some(content.len());
        let judged = body::judge(&self.plan.checks, content, &self.readers, budget).await;
        measured.duration = Some(budget.used());
        judged
    }
}

/// Builds the error for an unexpected status. Some servers signal a missing client certificate only by the status.
fn refused(status: u16, answer: &Answer) -> ProbeError {
    let asked = matches!(status, 400 | 401 | 403 | 495 | 496) && answer.peer().wants_certificate();
    let hint = "; the server requested a client certificate; set client_cert_file";
    ProbeError::failed(format!("status {status}{}", if asked { hint } else { "" }))
}

impl Probe for HttpProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let mut measured = Measured::default();
            let result = self.examine(budget, &mut measured).await;
            conclude(result, measured.metrics(budget))
        })
    }
}

impl Measured {
    fn metrics(&self, budget: Budget) -> Metrics {
        let mut metrics = Metrics::default();
        let duration = self.duration.unwrap_or_else(|| budget.used());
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
        metrics
    }
}
