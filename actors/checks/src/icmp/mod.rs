//! The ICMP check: sends echo requests and measures packet loss.
//!
//! Invariant: no two requests in flight share a sequence number, because datagram sockets match replies only by host
//! and sequence.

mod declared;
mod echo;
mod fallback;
mod series;
#[cfg(test)]
mod tests;

use std::{net::SocketAddr, sync::Arc};

use client::{
    Budget, Phase, ProbeError,
    dial::{Endpoint, Host},
    timings::{Timings, millis, put},
};
use futures_util::future::BoxFuture;
use kit::{CheckKind, Declared, Finding, Probe, Prober, Shared, conclude};
use model::{Metrics, Outcome, Severity, spec::Origin};
use tokio::time::Instant;

use self::series::Series;

use echo::Echoes;

pub use self::declared::IcmpCheck;

/// The `icmp` check kind.
pub const KIND: CheckKind = CheckKind::of::<Icmp>();

/// Default WARNING threshold for packet loss. One lost packet of three is not worth reporting.
const USUAL_LOSS_PERCENT: f64 = 50.0;

/// Builds ICMP probes, which share their sockets.
struct Icmp {
    shared: Arc<Shared>,
    echoes: Arc<Echoes>,
}

impl Prober for Icmp {
    type Check = IcmpCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, echoes: Arc::new(Echoes::new()) }
    }

    fn probe(&self, check: IcmpCheck, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        let has_limits = declared.spec.policy.thresholds.contains_key("loss_percent");
        let both = (Arc::clone(&self.shared), Arc::clone(&self.echoes));
        Ok(Arc::new(IcmpProbe::new(both, &check, declared.origin, has_limits)))
    }
}

/// The probe of one ICMP check.
struct IcmpProbe {
    shared: Arc<Shared>,
    echoes: Arc<Echoes>,
    declared: Origin,
    /// The port is 0, since ICMP has none.
    endpoint: Endpoint,
    count: u16,
    tolerance: Tolerance,
}

/// The packet loss that counts as a failure, in percent.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Tolerance {
    /// CRITICAL above the check's `max_loss_percent`.
    Declared(f64),
    /// CRITICAL at total loss, WARNING above this value. Networks lose packets, and a host that replies is not down.
    Usual(f64),
    /// CRITICAL at total loss. The resource's thresholds handle partial loss.
    ByThresholds,
}

impl IcmpProbe {
    /// Builds the probe. `has_limits` is true if the resource has thresholds on packet loss.
    fn new(
        (shared, echoes): (Arc<Shared>, Arc<Echoes>),
        check: &IcmpCheck,
        declared: Origin,
        has_limits: bool,
    ) -> Self {
        let tolerance = match (check.max_loss_percent, has_limits) {
            (Some(most), _) => Tolerance::Declared(most),
            (None, false) => Tolerance::Usual(USUAL_LOSS_PERCENT),
            (None, true) => Tolerance::ByThresholds,
        };
        let endpoint = Endpoint { host: Host::parse(&check.host), port: 0 };
        Self { shared, echoes, declared, endpoint, count: check.count.max(1), tolerance }
    }

    async fn examine(&self, budget: Budget, metrics: &mut Metrics) -> Result<Outcome, ProbeError> {
        let mut timings = Timings::default();
        let dialer = self.shared.client.dialer(self.declared);
        let found = dialer.peers(&self.endpoint, budget, &mut timings).await;
        timings.record(metrics);
        let mut found = found?;
        let mut fault = None;
        while let Some(address) = found.next().await {
            match self.try_address(address, budget.share(found.left() + 1), metrics).await {
                Ok(verdict) => return verdict,
                Err(later) => fault = Some(ProbeError::last_of(fault, later)),
            }
        }
        Err(found.exhausted(fault))
    }

    /// Returns the outcome for an address that replied at least once. An outer error means that the next address should
    /// be tried.
    async fn try_address(
        &self,
        address: SocketAddr,
        budget: Budget,
        metrics: &mut Metrics,
    ) -> Result<Result<Outcome, ProbeError>, ProbeError> {
        let client = match self.echoes.client(address.ip()) {
            Ok(client) => client,
            Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
                let series = fallback::ask(
                    self.shared.client.dialer(self.declared),
                    address,
                    self.count,
                    budget,
                )
                .await?;
                record(&series, metrics);
                let message = "responded over tcp, icmp is not permitted".to_owned();
                return self.verdict(&series, address, Outcome::Passed { message });
            }
            Err(error) => {
                return Err(ProbeError::io(&error, Phase::Connecting, address.ip()));
            }
        };
        let series = self.echoes.ask(&client, address, self.count, budget).await?;
        record(&series, metrics);
        self.verdict(&series, address, Outcome::passed())
    }

    /// Moves on to the next address only after total loss; otherwise that address would hide partial loss.
    fn verdict(
        &self,
        series: &Series,
        address: SocketAddr,
        passed: Outcome,
    ) -> Result<Result<Outcome, ProbeError>, ProbeError> {
        let verdict = self.judge(series, address).map(|()| passed);
        if series.answered() > 0 { Ok(verdict) } else { verdict.map(Ok) }
    }

    fn judge(&self, series: &Series, address: SocketAddr) -> Result<(), ProbeError> {
        let Some(severity) = self.tolerance.exceeded_by(series.loss_percent()) else {
            return Ok(());
        };
        if let Some(fault) = &series.own_fault {
            // The lost packets may have been dropped on this host too.
            return Err(fault.clone());
        }
        let count = self.count;
        let plural = if count == 1 { "" } else { "s" };
        let address = address.ip();
        let reason = match (&series.refusal, series.answered()) {
            (Some(refusal), 0) => refusal.clone(),
            (None, 0) => format!("no reply to {count} echo request{plural} ({address})"),
            (_, answered) => {
                let lost = usize::from(count) - answered;
                format!("{lost} of {count} echo requests were lost ({address})")
            }
        };
        Err(ProbeError::Failed { severity, reason })
    }
}

impl Tolerance {
    fn exceeded_by(self, loss: f64) -> Option<Severity> {
        match self {
            Self::Declared(most) => (loss > most).then_some(Severity::Critical),
            Self::Usual(_) | Self::ByThresholds if loss >= 100.0 => Some(Severity::Critical),
            Self::Usual(most) => (loss > most).then_some(Severity::Warning),
            Self::ByThresholds => None,
        }
    }
}

impl Probe for IcmpProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(async move {
            let mut metrics = Metrics::default();
            let result = self.examine(Budget::until(deadline), &mut metrics).await;
            conclude(result, metrics)
        })
    }
}

fn record(series: &Series, metrics: &mut Metrics) {
    put(metrics, "loss_percent", series.loss_percent());
    if let Some((average, longest)) = series.round_trips() {
        put(metrics, "rtt_avg_ms", millis(average));
        put(metrics, "rtt_max_ms", millis(longest));
    }
    if let Some(jitter) = series.jitter() {
        put(metrics, "jitter_ms", millis(jitter));
    }
}
