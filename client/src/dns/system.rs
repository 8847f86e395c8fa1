//! Resolves names through the C library, for clients that must honour `nsswitch.conf` as Prometheus does.
//!
//! Invariant: as in checks, a resolver that fails or does not respond is a miss, and an unknown name is not.

use std::{io, net::SocketAddr, time::Duration};

use model::{
    Miss,
    attempt::{Attempt, Cause, Phase},
};
use tokio::{
    net::lookup_host,
    time::{Instant, sleep, sleep_until},
};

use super::Resolver;
use crate::{Budget, ProbeError, error::local_miss};

/// The name servers have just been queried for the same name, so they respond from their cache.
const SECOND_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Resolves a name or an IP address, with or without brackets.
///
/// # Errors
/// The name has no address, or the resolver fails or does not respond within `limit`.
pub async fn lookup(host: &str, port: u16, limit: Duration) -> Result<Vec<SocketAddr>, ProbeError> {
    let host = host.trim_matches(['[', ']']);
    let resolving = async {
        match lookup_host((host, port)).await.map(Vec::from_iter) {
            Ok(found) => Ok(found),
            Err(error) => Err(Box::pin(classify(&error, host, &Resolver::system())).await),
        }
    };
    let late = |_| Err(ProbeError::missed(Miss::Resolver, format!("timed out resolving {host}")));
    tokio::time::timeout(limit, resolving).await.unwrap_or_else(late)
}

/// Limits a request whose client does not reveal its phase. If it is slow, a lookup of `host` runs beside it, because a
/// silent resolver would otherwise pass for a silent server. Pass no host if a proxy resolves it.
///
/// # Errors
/// The request has timed out.
pub async fn timeout<T>(
    host: Option<&str>,
    limit: Duration,
    request: impl Future<Output = T>,
) -> Result<T, Attempt> {
    let end = Instant::now() + limit;
    let expiry = async {
        let mut attempt = Attempt::new(Phase::Waiting, Cause::TimedOut);
        if let Some(host) = host {
            sleep(limit / 2).await;
            if let Err(ProbeError::Missed { reason, .. }) = lookup(host, 0, limit / 2).await {
                attempt = Attempt::missed(reason);
            }
        }
        sleep_until(end).await;
        attempt
    };
    tokio::select! {
        biased;
        response = request => Ok(response),
        attempt = expiry => Err(attempt),
    }
}

/// The C library reports an unknown name and its own failure with the same type, so our resolver decides.
async fn classify(error: &io::Error, host: &str, resolver: &Resolver) -> ProbeError {
    let detail = error.to_string();
    if let Some(miss) = local_miss(error) {
        return ProbeError::missed(miss, detail);
    }
    let budget = Budget::until(Instant::now() + SECOND_LOOKUP_TIMEOUT);
    match resolver.addresses(host, budget).await {
        Err(ProbeError::Failed { .. }) => ProbeError::no_address(detail),
        Err(ProbeError::Missed { reason, .. }) => ProbeError::missed(reason, detail),
        Ok(_) => ProbeError::missed(Miss::Resolver, detail),
    }
}

#[cfg(test)]
mod tests {
    use std::{future::pending, net::UdpSocket};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_failed_lookup_is_a_miss_unless_the_name_cannot_exist() {
        let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
        let resolver = Resolver::fixed(&[silent.local_addr().unwrap()], "", "search .");
        let error = io::Error::other("failed to lookup address information");
        let too_long = "x".repeat(70);
        for (host, cause) in
            [("shop.example", Cause::Missed(Miss::Resolver)), (&too_long, Cause::NoAddress)]
        {
            assert_eq!(classify(&error, host, &resolver).await.attempt().cause, cause, "{host}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_is_the_servers_if_its_address_is_known() {
        let late = timeout(Some("[::1]"), Duration::from_secs(10), pending::<()>()).await;
        assert_eq!(late.unwrap_err().cause, Cause::TimedOut);
    }
}
