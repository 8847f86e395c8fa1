//! Opens TCP connections to a host and port.
//!
//! Invariant: every address of a name is tried before connecting fails (RFC 8305, section 5). An unresponsive address
//! of either family delays the next attempt only briefly.

mod endpoint;
mod peers;

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use model::{Miss, attempt::Cause};
use tokio::{
    net::TcpStream,
    time::{Instant, sleep_until},
};

pub use self::{
    endpoint::{Endpoint, Host},
    peers::{Dialer, Peers},
};
pub use crate::address::Address;
use crate::{
    budget::Budget,
    error::{Phase, ProbeError},
    timings::Timings,
};

/// Delay before the next address is tried in parallel (RFC 8305, section 8).
const CONNECTION_ATTEMPT_DELAY: Duration = Duration::from_millis(250);

impl Dialer<'_> {
    /// Connects to the first address that the address policy allows and that accepts.
    pub async fn dial(
        self,
        endpoint: &Endpoint,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<(TcpStream, SocketAddr), ProbeError> {
        let peers = self.peers(endpoint, budget, timings).await?;
        match first_to_accept(peers, budget).await {
            Ok((stream, peer, time)) => {
                timings.connect = Some(time);
                Ok((stream, peer))
            }
            Err(error) => Err(slow_resolver_error(endpoint, budget, timings).unwrap_or(error)),
        }
    }
}

async fn first_to_accept(
    mut peers: Peers<'_>,
    budget: Budget,
) -> Result<(TcpStream, SocketAddr, Duration), ProbeError> {
    let mut trying = FuturesUnordered::new();
    let (mut next_at, mut has_more) = (Instant::now(), true);
    let mut error: Option<ProbeError> = None;
    while has_more || !trying.is_empty() {
        let next = async {
            // Even an expired timer waits for the next millisecond, which would add to every response time.
            if next_at > Instant::now() {
                sleep_until(next_at).await;
            }
            peers.next().await
        };
        tokio::select! {
            biased;
            Some(done) = trying.next() => match done {
                Ok(connected) => return Ok(connected),
                Err(later) => {
                    error = Some(ProbeError::last_of(error, later));
                    next_at = Instant::now();
                }
            },
            found = next, if has_more => match found {
                Some(peer) => {
                    trying.push(connect_to(peer, budget));
                    let attempts = u32::try_from(peers.remaining() + 1).unwrap_or(u32::MAX);
                    next_at = Instant::now() + CONNECTION_ATTEMPT_DELAY.min(budget.remaining() / attempts);
                }
                None => has_more = false,
            },
        }
    }
    Err(peers.exhausted(error))
}

async fn connect_to(
    peer: SocketAddr,
    budget: Budget,
) -> Result<(TcpStream, SocketAddr, Duration), ProbeError> {
    let started = Instant::now();
    let stream = connect(peer, budget).await?;
    Ok((stream, peer, started.elapsed()))
}

/// Returns a miss if resolution used most of the budget, because the time that remained proves nothing about the
/// target.
fn slow_resolver_error(
    endpoint: &Endpoint,
    budget: Budget,
    timings: &Timings,
) -> Option<ProbeError> {
    let resolving = timings.resolve?;
    (budget.remaining().is_zero() && resolving > budget.elapsed() / 2).then(|| {
        let detail =
            format!("resolving {} took {} ms of the time", endpoint.host, resolving.as_millis());
        ProbeError::missed(Miss::Resolver, detail)
    })
}

async fn connect(peer: SocketAddr, budget: Budget) -> Result<TcpStream, ProbeError> {
    let connecting = async {
        let stream =
            TcpStream::connect(peer).await.map_err(|error| classify_connect_error(&error, peer))?;
        // A connection to a closed local port in the ephemeral range can connect to itself.
        if reached_itself(&stream, peer) {
            return Err(ProbeError::io(
                &io::ErrorKind::ConnectionRefused.into(),
                Phase::Connecting,
                peer,
            ));
        }
        // A request is one small write, so Nagle's algorithm would only add to the measured time.
        stream
            .set_nodelay(true)
            .map_err(|error| ProbeError::io(&error, Phase::Connecting, peer))?;
        Ok(stream)
    };
    budget.run(connecting, || ProbeError::timed_out(Phase::Connecting, peer)).await
}

fn reached_itself(stream: &TcpStream, peer: SocketAddr) -> bool {
    stream.local_addr().is_ok_and(|own| own == peer)
}

/// Classifies a connect error. "Network unreachable" can come from a router (a failure) or from a missing local route
/// (a miss).
fn classify_connect_error(error: &io::Error, peer: SocketAddr) -> ProbeError {
    if error.kind() == io::ErrorKind::NetworkUnreachable && has_route(peer) {
        let reason = format!("network unreachable: {peer}");
        return ProbeError::unreached(Phase::Connecting, Cause::Unreachable, peer, reason);
    }
    ProbeError::io(error, Phase::Connecting, peer)
}

/// Returns true if this host has a route to the address. Sends nothing, since UDP has no handshake.
fn has_route(peer: SocketAddr) -> bool {
    let own: IpAddr = match peer {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    UdpSocket::bind((own, 0)).and_then(|socket| socket.connect(peer)).is_ok()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn semantics_4_a_network_that_a_router_cannot_reach_is_no_miss() {
        let unreachable = io::Error::from(io::ErrorKind::NetworkUnreachable);
        let here = SocketAddr::from(([127, 0, 0, 1], 9));
        let reported = classify_connect_error(&unreachable, here);
        assert_eq!(reported.attempt().cause, Cause::Unreachable);
        assert_eq!(reported.into_detail(), "network unreachable: 127.0.0.1:9");
        // A socket cannot send to the broadcast address without `SO_BROADCAST`.
        let nowhere = SocketAddr::from(([255, 255, 255, 255], 9));
        assert!(!classify_connect_error(&unreachable, nowhere).is_failure());
    }

    #[tokio::test]
    async fn self_connection_is_detected() {
        // Bind the source port, then connect to that same port.
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
        let own = socket.local_addr().expect("it is bound");
        let stream = socket.connect(own).await.expect("it reaches itself");
        assert!(reached_itself(&stream, own));
    }

    #[tokio::test]
    async fn resolver_that_uses_up_the_budget_is_a_miss() {
        let endpoint = Endpoint::parse("shop.example:80").expect("a name and a port");
        let spent = Budget::until(Instant::now());
        let slow = Timings { resolve: Some(Duration::from_secs(2)), ..Timings::default() };
        let detail = "resolving shop.example took 2000 ms of the time";
        let expected = Some(ProbeError::missed(Miss::Resolver, detail));
        assert_eq!(slow_resolver_error(&endpoint, spent, &slow), expected);
        let quick = Timings { resolve: Some(Duration::ZERO), ..Timings::default() };
        assert_eq!(slow_resolver_error(&endpoint, spent, &quick), None);
        let plenty = Budget::until(Instant::now() + Duration::from_secs(10));
        assert_eq!(slow_resolver_error(&endpoint, plenty, &slow), None);
    }
}
