//! The TLS check: performs a handshake, verifies the certificate, and reports its expiry.

mod declared;
mod findings;
pub(crate) mod old_protocols;
mod starttls;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use client::{
    Budget, Phase, ProbeError,
    dial::Endpoint,
    error::cause,
    graceful_close,
    timings::{Timings, millis, put},
    tls::{CertificateKeys, ClientFiles, Expiry, Identity, NOT_TLS, Session, Trust},
};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared};
use model::{Metrics, Outcome, origins::SecretDestination, spec::Origin};
use tokio::time::{Instant, timeout_at};

use self::starttls::StartTls;

pub use self::declared::TlsCheck;
pub(crate) use self::findings::TlsFindings;

/// The `tls` check kind.
pub const KIND: CheckKind = CheckKind::of::<Tls>();

/// Time for a logout that the result waits for.
const LOGOUT_TIMEOUT: Duration = Duration::from_millis(500);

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
        let mut probe = TlsProbe::new(Arc::clone(&self.0), &check, check_context.origin)?;
        probe.findings = TlsFindings::new(&self.0, check_context.spec, "");
        Ok(Arc::new(probe))
    }
}

/// The probe of one TLS check.
struct TlsProbe {
    shared: Arc<Shared>,
    origin: Origin,
    endpoint: Endpoint,
    identity: Identity,
    certificates: CertificateKeys,
    destinations: Vec<SecretDestination>,
    trust: Trust,
    client: Option<ClientFiles>,
    starttls: Option<StartTls>,
    min_days: u32,
    findings: Option<Box<TlsFindings>>,
}

impl TlsProbe {
    /// Builds the probe, or returns why the check is invalid.
    fn new(shared: Arc<Shared>, check: &TlsCheck, check_context: Origin) -> Result<Self, String> {
        let endpoint = Endpoint::parse(&check.address)
            .ok_or_else(|| format!("{:?} is not host:port", check.address))?;
        let name = check.server_name.clone().unwrap_or_else(|| endpoint.host.to_string());
        let identity = Identity::new(&name)?;
        let trust = check.certificates.trust(&shared.client.tls, check.verify);
        let client = check.certificates.client_files();
        let (starttls, min_days) = (check.starttls, check.min_days);
        Ok(Self {
            shared,
            origin: check_context,
            endpoint,
            identity,
            certificates: check.certificates.clone(),
            destinations: check.destinations(),
            trust,
            client,
            starttls,
            min_days,
            findings: None,
        })
    }

    async fn execute(
        &self,
        budget: Budget,
        timings: &mut Timings,
        metrics: &mut Metrics,
        found_expiry: &mut Option<Expiry>,
    ) -> Result<Outcome, ProbeError> {
        let tls = &self.shared.client.tls;
        self.certificates.authorize(
            &self.shared.client.secrets,
            self.origin,
            &self.destinations,
        )?;
        // Load credentials first, so that an unreadable file causes no connection to the target.
        let credentials = tls.credentials(&self.trust, self.client.as_ref(), budget).await?;
        let dialer = self.shared.client.dialer(self.origin);
        let (mut stream, peer) = dialer.dial(&self.endpoint, budget, timings).await?;
        if let Some(protocol) = self.starttls
            && let Err(error) = starttls::negotiate(protocol, &mut stream, peer, budget).await
        {
            // After a timeout, it may not be the client's turn to send.
            if budget.remaining().is_zero() {
                graceful_close::close(stream);
            } else {
                starttls::close(protocol, stream, false);
            }
            return Err(error);
        }
        let tls_settings = (&self.identity, &credentials);
        let handshake = tls.handshake((stream, peer), tls_settings, &[], budget, timings).await;
        self.assess(handshake.as_ref().ok());
        let session = handshake.map_err(|error| self.with_starttls_hint(error))?;
        put(metrics, "duration_ms", millis(budget.elapsed()));
        let (expiry, verdict) = session.verify(&credentials, &self.identity);
        if let Some(expiry) = &expiry {
            put(metrics, "certificate_expiry_days", expiry.days_left());
        }
        found_expiry.clone_from(&expiry);
        let closed = self.close(session, budget).await;
        verdict.and(closed)?;
        Ok(expiry.map_or_else(Outcome::passed, |expiry| expiry.verdict(self.min_days)))
    }

    fn assess(&self, session: Option<&Session>) {
        let Some(findings) = &self.findings else { return };
        findings.observe(session, &self.identity, |budget| {
            let client = Arc::clone(&self.shared.client);
            let endpoint = self.endpoint.clone();
            let Self { origin, starttls, .. } = *self;
            async move {
                let timings = &mut Timings::default();
                let (mut stream, peer) =
                    client.dialer(origin).dial(&endpoint, budget, timings).await?;
                if let Some(protocol) = starttls {
                    starttls::negotiate(protocol, &mut stream, peer, budget).await?;
                }
                Ok(stream)
            }
        });
    }

    /// Ends the session. The result waits for the server only if it may still reject the client certificate.
    async fn close(&self, mut session: Session, budget: Budget) -> Result<(), ProbeError> {
        if let Some(protocol) = self.starttls {
            if !session.sent_client_certificate() {
                starttls::close(protocol, session.into_stream(), true);
                return Ok(());
            }
            let end = budget.at_most(LOGOUT_TIMEOUT).end();
            let logout = timeout_at(end, starttls::log_out(protocol, session.stream(), true)).await;
            if let Ok(Err(error)) = logout
                && cause::<rustls::Error>(&error).is_some()
            {
                return Err(session.peer().classify_error(&error, Phase::Handshake));
            }
        }
        session.close_checking_client_auth(budget).await
    }

    /// Suggests `starttls`: a server that starts in plain text responds to a handshake with its greeting.
    fn with_starttls_hint(&self, error: ProbeError) -> ProbeError {
        error.map_reason(|reason| match reason {
            NOT_TLS if self.starttls.is_none() => {
                format!("{reason}; if the server starts in plain text, set starttls")
            }
            other => other.to_owned(),
        })
    }
}

impl Probe for TlsProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let mut timings = Timings::default();
            let mut metrics = Metrics::default();
            let mut expiry = None;
            let result = self.execute(budget, &mut timings, &mut metrics, &mut expiry).await;
            if !metrics.extra.contains_key("duration_ms") {
                put(&mut metrics, "duration_ms", millis(budget.elapsed()));
            }
            timings.record(&mut metrics);
            crate::expiry::conclude(result, metrics, expiry.as_ref(), Some(self.min_days))
        })
    }
}
