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
    error::unreached,
    timings::{Timings, millis, put},
};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Outcome, Severity, attempt::Cause, spec::Origin};
use tokio::time::Instant;

use self::series::PingStats;

use echo::EchoSockets;

pub use self::declared::IcmpCheck;

/// The `icmp` check kind.
pub const KIND: CheckKind = CheckKind::of::<Icmp>();

/// Default WARNING threshold for packet loss. One lost packet of three is not worth reporting.
const DEFAULT_WARNING_LOSS_PERCENT: f64 = 50.0;

/// Builds ICMP probes, which share their sockets.
struct Icmp {
    shared: Arc<Shared>,
    sockets: Arc<EchoSockets>,
}

impl Prober for Icmp {
    type Check = IcmpCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, sockets: Arc::new(EchoSockets::new()) }
    }

    fn probe(
        &self,
        check: IcmpCheck,
        check_context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let has_thresholds = check_context.spec.policy.thresholds.contains_key("loss_percent");
        let both = (Arc::clone(&self.shared), Arc::clone(&self.sockets));
        Ok(Arc::new(IcmpProbe::new(both, &check, check_context.origin, has_thresholds)))
    }
}

/// The probe of one ICMP check.
struct IcmpProbe {
    shared: Arc<Shared>,
    sockets: Arc<EchoSockets>,
    origin: Origin,
    /// The port is 0, since ICMP has none.
    endpoint: Endpoint,
    count: u16,
    loss_limit: LossLimit,
}

/// The packet loss that counts as a failure, in percent.
#[derive(Debug, Clone, Copy, PartialEq)]
enum LossLimit {
    /// CRITICAL above the check's `max_loss_percent`.
    Configured(f64),
    /// CRITICAL at total loss, WARNING above this value. Networks lose packets, and a host that replies is not down.
    Default(f64),
    /// CRITICAL at total loss. The resource's thresholds handle partial loss.
    ByThresholds,
}

impl IcmpProbe {
    /// Builds the probe. `has_thresholds` is true if the resource has thresholds on packet loss.
    fn new(
        (shared, sockets): (Arc<Shared>, Arc<EchoSockets>),
        check: &IcmpCheck,
        check_context: Origin,
        has_thresholds: bool,
    ) -> Self {
        let loss_limit = match (check.max_loss_percent, has_thresholds) {
            (Some(max), _) => LossLimit::Configured(max),
            (None, false) => LossLimit::Default(DEFAULT_WARNING_LOSS_PERCENT),
            (None, true) => LossLimit::ByThresholds,
        };
        let endpoint = Endpoint { host: Host::parse(&check.host), port: 0 };
        Self {
            shared,
            sockets,
            origin: check_context,
            endpoint,
            count: check.count.max(1),
            loss_limit,
        }
    }

    async fn execute(&self, budget: Budget, metrics: &mut Metrics) -> Result<Outcome, ProbeError> {
        let mut timings = Timings::default();
        let dialer = self.shared.client.dialer(self.origin);
        let found = dialer.peers(&self.endpoint, budget, &mut timings).await;
        timings.record(metrics);
        let mut found = found?;
        let mut error = None;
        while let Some(address) = found.next().await {
            match self.try_address(address, budget.share(found.remaining() + 1), metrics).await {
                Ok(verdict) => return verdict,
                Err(later) => error = Some(ProbeError::last_of(error, later)),
            }
        }
        Err(found.exhausted(error))
    }

    /// Returns the outcome for an address that replied at least once. An outer error means that the next address should
    /// be tried.
    async fn try_address(
        &self,
        address: SocketAddr,
        budget: Budget,
        metrics: &mut Metrics,
    ) -> Result<Result<Outcome, ProbeError>, ProbeError> {
        let client = match self.sockets.client(address.ip()) {
            Ok(client) => client,
            Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
                let ping_stats = fallback::tcp_ping(
                    self.shared.client.dialer(self.origin),
                    address,
                    self.count,
                    budget,
                )
                .await?;
                record(&ping_stats, metrics);
                let message = "responded over tcp, icmp is not permitted".to_owned();
                return self.verdict(&ping_stats, address, Outcome::Passed { message });
            }
            Err(error) => {
                return Err(ProbeError::io(&error, Phase::Connecting, address.ip()));
            }
        };
        let ping_stats = self.sockets.ping(&client, address, self.count, budget).await?;
        record(&ping_stats, metrics);
        self.verdict(&ping_stats, address, Outcome::passed())
    }

    /// Moves on to the next address only after total loss; otherwise that address would hide partial loss.
    fn verdict(
        &self,
        ping_stats: &PingStats,
        address: SocketAddr,
        passed: Outcome,
    ) -> Result<Result<Outcome, ProbeError>, ProbeError> {
        let verdict = self.check_loss(ping_stats, address).map(|()| passed);
        if ping_stats.received() > 0 { Ok(verdict) } else { verdict.map(Ok) }
    }

    fn check_loss(&self, ping_stats: &PingStats, address: SocketAddr) -> Result<(), ProbeError> {
        let Some(severity) = self.loss_limit.exceeded_by(ping_stats.loss_percent()) else {
            return Ok(());
        };
        if let Some(error) = &ping_stats.local_error {
            // The lost packets may have been dropped on this host too.
            return Err(error.clone());
        }
        let count = self.count;
        let plural = if count == 1 { "" } else { "s" };
        let address = address.ip();
        let (cause, reason) = match (&ping_stats.unreachable_reason, ping_stats.received()) {
            (Some(rejection), 0) => (Cause::Unreachable, rejection.clone()),
            (None, 0) => {
                (Cause::Lost, format!("no reply to {count} echo request{plural} ({address})"))
            }
            (_, responded) => {
                let lost = usize::from(count) - responded;
                (Cause::Lost, format!("{lost} of {count} echo requests were lost ({address})"))
            }
        };
        Err(ProbeError::Failed {
            severity,
            reason,
            attempt: unreached(Phase::Waiting, cause, address),
        })
    }
}

impl LossLimit {
    fn exceeded_by(self, loss: f64) -> Option<Severity> {
        match self {
            Self::Configured(max) => (loss > max).then_some(Severity::Critical),
            Self::Default(_) | Self::ByThresholds if loss >= 100.0 => Some(Severity::Critical),
            Self::Default(max) => (loss > max).then_some(Severity::Warning),
            Self::ByThresholds => None,
        }
    }
}

impl Probe for IcmpProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let mut metrics = Metrics::default();
            let result = self.execute(Budget::until(deadline), &mut metrics).await;
            conclude(result, metrics)
        })
    }
}

fn record(ping_stats: &PingStats, metrics: &mut Metrics) {
    put(metrics, "loss_percent", ping_stats.loss_percent());
    if let Some((average, longest)) = ping_stats.round_trips() {
        put(metrics, "rtt_avg_ms", millis(average));
        put(metrics, "rtt_max_ms", millis(longest));
    }
    if let Some(jitter) = ping_stats.jitter() {
        put(metrics, "jitter_ms", millis(jitter));
    }
}
