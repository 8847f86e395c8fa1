//! The NTP check: queries a time server, and compares its clock with the monitor's.

mod declared;
pub(crate) mod packet;
#[cfg(test)]
mod tests;

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use client::{
    Budget, Phase, ProbeError,
    dial::Endpoint,
    timings::{Timings, millis, put},
};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Millis, Miss, Outcome, observation::Fault, spec::Origin};
use tokio::{
    net::UdpSocket,
    time::{Instant, timeout},
};

pub use self::declared::NtpCheck;
use self::packet::Sample;

/// The `ntp` check kind.
pub const KIND: CheckKind = CheckKind::of::<Ntp>();

/// Time until a lost request is retried: the shortest spacing that servers accept by default.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// chrony rejects a source beyond this (chrony.conf(5), `maxdistance`).
const MAX_ROOT_DISTANCE: Millis = Millis::from_secs(3);

struct Ntp(Arc<Shared>);

impl Prober for Ntp {
    type Check = NtpCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(&self, check: NtpCheck, context: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        let endpoint = Endpoint::parse(&check.address)
            .ok_or_else(|| format!("{:?} is not host:port", check.address))?;
        Ok(Arc::new(NtpProbe {
            shared: Arc::clone(&self.0),
            origin: context.origin,
            endpoint,
            check,
        }))
    }
}

struct NtpProbe {
    shared: Arc<Shared>,
    origin: Origin,
    endpoint: Endpoint,
    check: NtpCheck,
}

impl NtpProbe {
    /// Returns the sample of the first address that replies.
    async fn sample(&self, budget: Budget, timings: &mut Timings) -> Result<Sample, ProbeError> {
        let dialer = self.shared.client.dialer(self.origin);
        let (mut peers, mut error) = (dialer.peers(&self.endpoint, budget, timings).await?, None);
        while let Some(peer) = peers.next().await {
            let reply = async {
                query(peer).await.map_err(|error| ProbeError::io(&error, Phase::Waiting, peer))
            };
            let share = budget.share(peers.remaining() + 1);
            match share.run(reply, || ProbeError::timed_out(Phase::Waiting, peer)).await {
                Ok(sample) => return usable(sample, peer),
                Err(later) => error = Some(ProbeError::last_of(error, later)),
            }
        }
        Err(peers.exhausted(error))
    }

    fn faults(&self, sample: &Sample) -> Vec<Fault> {
        let mut faults = Vec::new();
        let mut add = |code, reason: String, value, limit| {
            faults.push(Fault::new(code, reason).warning(Millis(0)).measuring(value, Some(limit)));
        };
        let (offset, stratum) = (sample.offset_ms.abs(), sample.stratum);
        // An asymmetric path, or a busy monitor, shifts the offset by up to half of the delay.
        let at_least = offset - sample.delay_ms / 2.0;
        if let Some(max) = self.check.max_offset.filter(|max| at_least > millis(max.as_duration()))
        {
            let direction = if sample.offset_ms > 0.0 { "ahead of" } else { "behind" };
            let reason = format!(
                "the server's clock is {offset:.0} ms {direction} the monitor's; the limit is {max}"
            );
            add("offset", reason, offset.round(), millis(max.as_duration()));
        }
        let max = self.check.max_root_distance.unwrap_or(MAX_ROOT_DISTANCE);
        if max > Millis(0) && sample.root_distance_ms > millis(max.as_duration()) {
            let reason = format!(
                "the server's root distance is {:.0} ms, so clients may reject it; the limit is {max}",
                sample.root_distance_ms
            );
            add(
                "root_distance",
                reason,
                sample.root_distance_ms.round(),
                millis(max.as_duration()),
            );
        }
        if let Some(max) = self.check.max_stratum.filter(|max| stratum > *max) {
            let reason = format!("the server has stratum {stratum}; the limit is {max}");
            add("stratum", reason, stratum.into(), max.into());
        }
        faults
    }
}

fn usable(sample: Sample, peer: SocketAddr) -> Result<Sample, ProbeError> {
    match sample.kiss_code.as_ref() {
        Some(b"RATE") => Err(ProbeError::missed(
            Miss::Permission,
            format!("the NTP server {peer} rate-limits the monitor; raise `interval`"),
        )),
        Some(b"DENY" | b"RSTR") => {
            Err(ProbeError::failed(format!("the NTP server {peer} denies access")))
        }
        _ if sample.is_synchronized => Ok(sample),
        _ => Err(ProbeError::failed(format!("the NTP server {peer} is not synchronized"))),
    }
}

/// Sends requests until one gets a reply.
async fn query(peer: SocketAddr) -> io::Result<Sample> {
    let own: IpAddr =
        if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((own, 0)).await?;
    socket.connect(peer).await?;
    loop {
        if let Ok(result) = timeout(RETRY_INTERVAL, exchange(&socket)).await {
            return result;
        }
    }
}

async fn exchange(socket: &UdpSocket) -> io::Result<Sample> {
    let (nonce, mut reply) = (rand::random(), [0; packet::LENGTH]);
    let (started, sent) = (Instant::now(), packet::timestamp(client::clock::precise_now()));
    socket.send(&packet::request(nonce)).await?;
    loop {
        let length = socket.recv(&mut reply).await?;
        if let Some(sample) = Sample::parse(&reply[..length], nonce, sent, started.elapsed()) {
            return Ok(sample);
        }
    }
}

impl Probe for NtpProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let (mut timings, mut metrics) = (Timings::default(), Metrics::default());
            let sample = self.sample(budget, &mut timings).await;
            put(&mut metrics, "duration_ms", millis(budget.elapsed()));
            timings.record(&mut metrics);
            if let Ok(sample) = &sample {
                for (name, value) in [
                    ("offset_ms", sample.offset_ms),
                    ("delay_ms", sample.delay_ms),
                    ("stratum", sample.stratum.into()),
                    ("root_distance_ms", sample.root_distance_ms),
                ] {
                    put(&mut metrics, name, (value * 1e3).round() / 1e3);
                }
            }
            let result = sample.map(|sample| {
                let faults = self.faults(&sample);
                let Some(first) = faults.first() else { return Outcome::passed() };
                let outcome = Outcome::warning(&first.reason);
                metrics.facts_mut().faults = faults;
                outcome
            });
            conclude(result, metrics)
        })
    }
}
