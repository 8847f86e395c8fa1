//! The TLS check: performs a handshake, verifies the certificate, and reports its expiry.

mod declared;
mod starttls;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use client::{
    Budget, ProbeError,
    dial::Endpoint,
    timings::{Timings, millis, put},
    tls::{ClientFiles, Identity, NOT_TLS, Trust},
};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Outcome, spec::Origin};
use tokio::time::Instant;

use self::starttls::StartTls;

pub use self::declared::TlsCheck;

/// The `tls` check kind.
pub const KIND: CheckKind = CheckKind::of::<Tls>();

/// Builds TLS probes.
struct Tls(Arc<Shared>);

impl Prober for Tls {
    type Check = TlsCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(
        &self,
        check: TlsCheck,
        check_context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        Ok(Arc::new(TlsProbe::new(Arc::clone(&self.0), &check, check_context.origin)?))
    }
}

/// The probe of one TLS check.
struct TlsProbe {
    shared: Arc<Shared>,
    origin: Origin,
    endpoint: Endpoint,
    identity: Identity,
    trust: Trust,
    client: Option<ClientFiles>,
    starttls: Option<StartTls>,
    min_days: u32,
}

impl TlsProbe {
    /// Builds the probe, or returns why the check is invalid.
    fn new(shared: Arc<Shared>, check: &TlsCheck, check_context: Origin) -> Result<Self, String> {
        let endpoint = Endpoint::parse(&check.address)
            .ok_or_else(|| format!("{:?} is not host:port", check.address))?;
        let name = check.server_name.clone().unwrap_or_else(|| endpoint.host.to_string());
        let identity = Identity::new(&name)?;
        let trust = shared.client.tls.trust(check.verify, check.ca_file.as_deref());
        let client = check.client_certificate().as_ref().map(ClientFiles::new);
        let (starttls, min_days) = (check.starttls, check.min_days);
        Ok(Self {
            shared,
            origin: check_context,
            endpoint,
            identity,
            trust,
            client,
            starttls,
            min_days,
        })
    }

    async fn execute(
        &self,
        budget: Budget,
        timings: &mut Timings,
        metrics: &mut Metrics,
    ) -> Result<Outcome, ProbeError> {
        let tls = &self.shared.client.tls;
        // Load credentials first, so that an unreadable file causes no connection to the target.
        let credentials = tls.credentials(&self.trust, self.client.as_ref(), budget).await?;
        let dialer = self.shared.client.dialer(self.origin);
        let (mut stream, peer) = dialer.dial(&self.endpoint, budget, timings).await?;
        if let Some(protocol) = self.starttls {
            starttls::negotiate(protocol, &mut stream, peer, budget).await?;
        }
        let tls_settings = (&self.identity, &credentials);
        let handshake = tls.handshake((stream, peer), tls_settings, &[], budget, timings).await;
        let session = handshake.map_err(|error| self.with_starttls_hint(error))?;
        put(metrics, "duration_ms", millis(budget.elapsed()));
        let (expiry, verdict) = session.verify(&credentials, &self.identity);
        if let Some(expiry) = &expiry {
            put(metrics, "certificate_expiry_days", expiry.days_left());
        }
        let closed = session.close_checking_client_auth(budget).await;
        verdict.and(closed)?;
        Ok(expiry.map_or_else(Outcome::passed, |expiry| expiry.verdict(self.min_days)))
    }

    /// Suggests `starttls`: a server that starts in plain text responds to a handshake with its greeting.
    fn with_starttls_hint(&self, error: ProbeError) -> ProbeError {
        match error {
            ProbeError::Failed { severity, reason }
                if self.starttls.is_none() && reason == NOT_TLS =>
            {
                let reason = format!("{reason}; if the server starts in plain text, set starttls");
                ProbeError::Failed { severity, reason }
            }
            other => other,
        }
    }
}

impl Probe for TlsProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let mut timings = Timings::default();
            let mut metrics = Metrics::default();
            let result = self.execute(budget, &mut timings, &mut metrics).await;
            if !metrics.extra.contains_key("duration_ms") {
                put(&mut metrics, "duration_ms", millis(budget.elapsed()));
            }
            timings.record(&mut metrics);
            conclude(result, metrics)
        })
    }
}
