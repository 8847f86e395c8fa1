//! The `http_steps` check: a sequence of HTTP checks that share cookies and variables.
//!
//! Invariant: cookies and variables last for one run, and all steps share its timeout.

pub(super) mod capture;
mod declared;
mod step;
mod validate;
mod variables;

use std::{collections::BTreeSet, sync::Arc};

use client::{
    Budget,
    timings::{millis, put},
};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared};
use model::{Metrics, Outcome};
use tokio::time::Instant;

pub use self::declared::StepsCheck;
use self::step::{Session, Step};
use super::{Http, HttpProbe, Measurements};

/// The `http_steps` check kind.
pub const KIND: CheckKind = CheckKind::of::<Steps>();

struct Steps(Http);

impl Prober for Steps {
    type Check = StepsCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self(Http::new(shared))
    }

    fn probe(
        &self,
        check: StepsCheck,
        context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let Http { shared, body_threads } = &self.0;
        let mut servers = BTreeSet::new();
        let steps = check.requests().zip(&check.steps).zip(1..).map(|((request, keys), number)| {
            HttpProbe::new(Arc::clone(shared), body_threads.clone(), &request, context.origin)
                .and_then(|mut http| {
                    let server = http.plan.url.origin().ascii_serialization();
                    if servers.insert(server.clone()) {
                        http.report_findings(context, &server);
                    }
                    Step::new(number, keys, http)
                })
                .map_err(|error| format!("step {number}: {error}"))
        });
        Ok(Arc::new(StepsProbe(steps.collect::<Result<_, _>>()?)))
    }
}

struct StepsProbe(Vec<Step>);

impl Probe for StepsProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let (budget, mut session) = (Budget::until(deadline), Session::default());
            let (mut result, mut metrics, mut expiries) =
                (Ok(Outcome::passed()), Metrics::default(), Vec::new());
            for (n, step) in self.0.iter().enumerate() {
                let (rest, mut measurements) = (budget.share(1), Measurements::default());
                let outcome = step.run(&mut session, rest, &mut measurements).await;
                put(&mut metrics, &format!("step_duration_ms:{}", n + 1), millis(rest.elapsed()));
                expiries
                    .extend(measurements.expiry.map(|expiry| (expiry, step.http.plan.min_days)));
                // A certificate warning is retained, but does not end the run.
                if !outcome.as_ref().is_ok_and(Outcome::is_passed) {
                    result = outcome;
                }
                if result.is_err() {
                    break;
                }
            }
            put(&mut metrics, "duration_ms", millis(budget.elapsed()));
            if let Some((expiry, _)) = expiries.iter().min() {
                put(&mut metrics, "certificate_expiry_days", expiry.days_left());
            }
            let expiring = expiries.iter().filter(|(expiry, min_days)| {
                min_days.is_some_and(|min_days| !expiry.verdict(min_days).is_passed())
            });
            let (expiry, min_days) = expiring.min().map(|(expiry, days)| (expiry, *days)).unzip();
            crate::expiry::conclude(result, metrics, expiry, min_days.flatten())
        })
    }
}
