//! The domain check: looks up the expiry of a registration by RDAP (RFC 9082).
//!
//! Invariant: only a registry's or registrar's statement about the domain fails the check. Any error of the registry is a miss.

mod cache;
mod declared;
pub(crate) mod rdap;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use client::{Budget, ProbeError, clock, dns::names, retry::parse_retry_after, timings::put};
use futures_util::future::BoxFuture;
use hyper::{
    Response, StatusCode,
    header::{CONTENT_TYPE, RETRY_AFTER},
};
use jiff::Timestamp;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Miss, Outcome, diagnosis::Diagnosis, redact, spec::Origin};
use serde_json::json;
use tokio::time::Instant;

pub use self::declared::DomainCheck;
use self::{
    cache::{Cache, Cached, DAY, FetchError, HOUR},
    rdap::{Bootstrap, Registration},
};
use crate::http::download::download;

/// The `domain` check kind.
pub const KIND: CheckKind = CheckKind::of::<Domain>();

const IANA_BOOTSTRAP_URL: &str = "https://data.iana.org/rdap/dns.json";
const MAX_BOOTSTRAP_FILES: usize = 16;
/// A domain has up to two records.
const MAX_REGISTRATIONS: usize = 40_000;

/// Builds domain probes, which share the caches.
#[derive(Clone)]
struct Domain {
    shared: Arc<Shared>,
    bootstraps: Arc<Cache<Bootstrap>>,
    registrations: Arc<Cache<Registration>>,
}

impl Prober for Domain {
    type Check = DomainCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            bootstraps: Arc::new(Cache::new(MAX_BOOTSTRAP_FILES)),
            registrations: Arc::new(Cache::new(MAX_REGISTRATIONS)),
        }
    }

    fn probe(
        &self,
        check: DomainCheck,
        context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        Ok(Arc::new(DomainProbe { prober: self.clone(), origin: context.origin, check }))
    }
}

struct DomainProbe {
    prober: Domain,
    origin: Origin,
    check: DomainCheck,
}

impl DomainProbe {
    async fn execute(
        &self,
        budget: Budget,
        metrics: &mut Metrics,
        diagnosis: &mut Diagnosis,
    ) -> Result<Outcome, ProbeError> {
        let name = names::to_unicode(&self.check.name);
        let now = Timestamp::from_millisecond(clock::now().0).unwrap_or(Timestamp::MAX);
        let outcome = |record: &Registration| record.outcome(&name, self.check.min_days, now);
        // A failing domain is refreshed more often, so that its renewal is noticed soon.
        let max_age = |record: &Registration| {
            if outcome(record).is_none_or(|outcome| outcome.is_passed()) { DAY } else { HOUR }
        };
        let server = self.server(budget).await?;
        let url = format!("{}/domain/{}", server.trim_end_matches('/'), self.check.name);
        let fetch = Box::pin(self.fetch(&url, budget, registration));
        let Cached { value, age, refresh_error } =
            self.prober.registrations.get(self.cache_key(&url), budget, max_age, fetch).await?;
        if let Some(days) = value.days_left(now) {
            // A date that passed after the last response proves nothing: the domain may have been renewed.
            if let Some(error) =
                refresh_error.filter(|_| days < 0.0 && -days < age.div_duration_f64(DAY))
            {
                return Err(error);
            }
            put_days(metrics, days);
        }
        if self.check.registrar != Some(false)
            && outcome(&value).is_none_or(|outcome| outcome.is_passed())
        {
            match self.days_at_registrar(&value, budget, now).await {
                Some(days) => {
                    put_days(metrics, value.days_left(now).map_or(days, |own| own.min(days)));
                    return Ok(self.registrar_outcome(&name, days));
                }
                None if value.is_provisional => {
                    return Ok(Outcome::warning(format!(
                        "{name} reached its expiry date, and the registrar has not confirmed the registry's \
                         automatic renewal; if it is paid for, set `registrar: false`"
                    )));
                }
                None if value.related.is_some() => diagnosis
                    .add_not_monitored("expiry at the registrar: its RDAP server gives no date"),
                None => {}
            }
        }
        outcome(&value).ok_or_else(|| {
            ProbeError::missed(
                Miss::NoRoute,
                format!("the registry publishes no expiry date for {name}"),
            )
        })
    }

    /// Registries such as that of .com add a year at expiry, paid or not. Only the registrar has the contract's date.
    async fn days_at_registrar(
        &self,
        registry: &Registration,
        budget: Budget,
        now: Timestamp,
    ) -> Option<f64> {
        let url = registry.related.as_ref()?;
        let max_age = |record: &Registration| match record.days_left(now) {
            Some(days) if days < f64::from(self.check.min_days) => HOUR,
            _ => DAY,
        };
        let fetch = Box::pin(self.fetch(url, budget, registration));
        let cached =
            self.prober.registrations.get(self.cache_key(url), budget, max_age, fetch).await;
        cached.ok()?.value.days_left(now)
    }

    /// Never CRITICAL, because the registry still publishes the domain.
    fn registrar_outcome(&self, name: &str, days: f64) -> Outcome {
        let min_days = self.check.min_days;
        if days < 0.0 {
            Outcome::warning(format!("{name} has expired at its registrar"))
        } else if days < f64::from(min_days) {
            Outcome::warning(format!("{name} expires at its registrar within {min_days} days"))
        } else {
            Outcome::passed()
        }
    }

    /// Returns the base URL of the domain's RDAP server.
    async fn server(&self, budget: Budget) -> Result<String, ProbeError> {
        let DomainCheck { name, rdap_url, bootstrap_url, .. } = &self.check;
        if let Some(url) = rdap_url {
            return Ok(url.clone());
        }
        let url = bootstrap_url.as_deref().unwrap_or(IANA_BOOTSTRAP_URL);
        let fetch =
            Box::pin(self.fetch(url, budget, |response| Ok(Bootstrap::parse(body(response)?)?)));
        let bootstrap =
            self.prober.bootstraps.get(self.cache_key(url), budget, |_| DAY, fetch).await?;
        bootstrap.value.server(name).map(str::to_owned).ok_or_else(|| {
            let detail = format!(
                "no RDAP server is listed for {name}; if its registry has one, set `rdap_url`"
            );
            ProbeError::missed(Miss::NoRoute, detail)
        })
    }

    /// Checks share a response only if the same address policy, proxy and CAs apply to them.
    fn cache_key(&self, url: &str) -> String {
        json!([url, self.origin == Origin::Api, self.check.connection]).to_string()
    }

    async fn fetch<T>(
        &self,
        url: &str,
        budget: Budget,
        parse: fn(&Document) -> Result<T, String>,
    ) -> Result<T, FetchError> {
        let mut keys = self.check.connection.clone();
        keys.insert("headers".into(), json!({"accept": "application/rdap+json, application/json"}));
        keys.insert("follow_redirects".into(), 5.into());
        let response = download(&self.prober.shared, self.origin, url, keys, budget).await;
        let retry_after = response.as_ref().ok().and_then(retry_after).unwrap_or_default();
        response.and_then(|response| parse(&response).map_err(ProbeError::failed)).map_err(
            |error| {
                let miss = if let ProbeError::Missed { reason, .. } = error {
                    reason
                } else {
                    Miss::NoRoute
                };
                let detail =
                    format!("RDAP request to {} failed: {}", redact::url(url), error.into_detail());
                FetchError { error: ProbeError::missed(miss, detail), retry_after }
            },
        )
    }
}

fn put_days(metrics: &mut Metrics, days: f64) {
    put(metrics, "domain_expiry_days", (days * 100.0).floor() / 100.0);
}

type Document = Response<Vec<u8>>;

fn registration(response: &Document) -> Result<Registration, String> {
    let content_type = response.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    // Any other 404 may come from a proxy or a wrong base URL.
    if response.status() == StatusCode::NOT_FOUND
        && (content_type.is_some_and(|name| name.starts_with("application/rdap+json"))
            || rdap::is_not_found(response.body()))
    {
        return Ok(Registration::default());
    }
    Ok(Registration::parse(body(response)?)?)
}

fn body(response: &Document) -> Result<&[u8], String> {
    match response.status() {
        StatusCode::OK => Ok(response.body()),
        status => Err(format!("the server returned {status}")),
    }
}

fn retry_after(response: &Document) -> Option<Duration> {
    parse_retry_after(response.headers().get(RETRY_AFTER)?.to_str().ok()?, clock::now())
}

impl Probe for DomainProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let mut metrics = Metrics::default();
            let mut diagnosis = Diagnosis { is_reachable: true, ..Diagnosis::default() };
            let result = self.execute(Budget::until(deadline), &mut metrics, &mut diagnosis).await;
            match conclude(result, metrics) {
                ProbeResult::Concluded { outcome, metrics } => {
                    ProbeResult::Diagnosed { outcome, metrics, diagnosis: Arc::new(diagnosis) }
                }
                missed => missed,
            }
        })
    }
}
