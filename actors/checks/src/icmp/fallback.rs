//! TCP fallback for when ICMP is not permitted. A refused connection proves that the host is up, as does an accepted
//! one.

use std::{io, net::SocketAddr};

use client::{Budget, Phase, ProbeError, dial::Dialer};
use futures_util::{StreamExt, stream::FuturesUnordered};
use model::Miss;
use tokio::{
    net::TcpStream,
    time::{Instant, timeout_at},
};

use super::series::{Reply, Series};

/// Ports on which a host accepts or refuses connections, unless a firewall drops them.
const PORTS: [u16; 3] = [443, 80, 7];

/// Makes `count` attempts. If no port ever responds, the result is a miss, because the host may be behind a firewall.
pub(super) async fn ask(
    dialer: Dialer<'_>,
    address: SocketAddr,
    count: u16,
    budget: Budget,
) -> Result<Series, ProbeError> {
    let mut ports = PORTS.to_vec();
    // The node itself may listen on one of these ports.
    ports.retain(|port| dialer.permit(at(address, *port)).is_ok());
    ask_ports(address, count, budget, &ports).await
}

pub(super) async fn ask_ports(
    address: SocketAddr,
    count: u16,
    budget: Budget,
    ports: &[u16],
) -> Result<Series, ProbeError> {
    let requests = (0..count).map(|_| one(address, ports, budget)).collect();
    let series = Series::run(requests, budget).await?;
    if series.answered() == 0 && series.refusal.is_none() {
        return Err(ProbeError::missed(
            Miss::Permission,
            format!(
                "icmp is not permitted and {} responds on none of the tcp ports {ports:?}; grant CAP_NET_RAW or \
                 set net.ipv4.ping_group_range",
                address.ip()
            ),
        ));
    }
    Ok(series)
}

async fn one(address: SocketAddr, ports: &[u16], budget: Budget) -> Result<Reply, ProbeError> {
    let started = Instant::now();
    let mut attempts: FuturesUnordered<_> =
        ports.iter().map(|port| TcpStream::connect(at(address, *port))).collect();
    let mut reply = Ok(Reply::Lost);
    while let Ok(Some(attempt)) = timeout_at(budget.end(), attempts.next()).await {
        match attempt {
            Ok(_) => return Ok(Reply::After(started.elapsed())),
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                return Ok(Reply::After(started.elapsed()));
            }
            // A firewall in front of a live host returns the same errors as a router for a host that is down.
            Err(error) if is_silence(&error) => {}
            Err(error) => reply = refused(&error, address),
        }
    }
    reply
}

fn at(mut address: SocketAddr, port: u16) -> SocketAddr {
    address.set_port(port);
    address
}

fn is_silence(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::TimedOut | io::ErrorKind::HostUnreachable)
}

fn refused(error: &io::Error, address: SocketAddr) -> Result<Reply, ProbeError> {
    match ProbeError::io(error, Phase::Connecting, address.ip()) {
        ProbeError::Failed { reason, .. } => Ok(Reply::Refused(reason)),
        missed @ ProbeError::Missed { .. } => Err(missed),
    }
}
