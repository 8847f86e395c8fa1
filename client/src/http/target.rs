//! An HTTP client for one target, under the address policy.
//!
//! reqwest passes neither the port nor an IP literal to its resolver, and the policy depends on both. A client is
//! therefore bound to one origin, which neither its requests nor their redirects can leave.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use model::{
    Miss,
    attempt::{Attempt, Cause},
    spec::Origin,
};
use reqwest::{
    Method, RequestBuilder, Url,
    dns::{Addrs, Name, Resolve, Resolving},
};
use tokio::time::{Instant, timeout};

use super::{Builder, Proxy, describe};
use crate::{
    Budget, Client, Phase, ProbeError,
    dial::{Endpoint, Host},
    error::{ResolveError, attempt_of, cause, unreached},
    timings::Timings,
};

/// Applies where the builder has no `connect_timeout`.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);
/// reqwest needs all addresses at once, and some name servers never respond for one of the two families.
const OTHER_FAMILY_TIMEOUT: Duration = Duration::from_millis(250);

/// Sends requests to one origin. Names go through the node's resolver, and every address through the address policy.
#[derive(Debug, Clone)]
pub struct TargetClient {
    http: reqwest::Client,
    base: Url,
}

impl Builder {
    /// Builds a client for the target at `base`, which was declared at `declared`. Names are resolved and checked for
    /// each new connection; [`probe_error`] gets the reason out of a failed request.
    ///
    /// # Errors
    /// The policy rejects the IP address in `base`, or the settings are invalid. A proxy or a Unix socket is invalid
    /// here, because the policy could not see where the connection ends.
    pub fn build_for_target(
        mut self,
        client: &Arc<Client>,
        declared: Origin,
        base: &Url,
    ) -> Result<TargetClient, ProbeError> {
        if !matches!(self.proxy, Proxy::Direct) || self.unix_socket.is_some() {
            return Err(ProbeError::missed(
                Miss::Permission,
                "a proxy or a Unix socket would bypass the address policy; connect directly",
            ));
        }
        let is_http = matches!(base.scheme(), "http" | "https");
        let Some((host, port)) =
            base.host_str().zip(base.port_or_known_default()).filter(|_| is_http)
        else {
            return Err(ProbeError::failed("the URL must begin with http:// or https://"));
        };
        if let Host::Address(ip) = Host::parse(host) {
            client.dialer(declared).permit(SocketAddr::new(ip, port))?;
        }
        if base.scheme() == "http" {
            // Plain HTTP must work on a system without CAs.
            self.ca_certificates = Some(Vec::new());
        }
        let timeout = self.resolve_timeout().unwrap_or(RESOLVE_TIMEOUT);
        let resolver = PolicyResolver { client: Arc::clone(client), declared, port, timeout };
        let http = self.into_reqwest().and_then(|builder| builder.dns_resolver(resolver).build());
        let http = http.map_err(|error| {
            ProbeError::missed(Miss::Secret, format!("cannot set up HTTPS: {}", describe(error)))
        })?;
        Ok(TargetClient { http, base: base.clone() })
    }
}

impl TargetClient {
    /// Starts a request to a path or URL, which is relative to the base URL as a link would be.
    ///
    /// # Errors
    ///
    /// The URL is invalid or has another origin.
    pub fn request(&self, method: Method, reference: &str) -> Result<RequestBuilder, ProbeError> {
        let origin = self.base.origin();
        let url = self.base.join(reference).ok().filter(|url| url.origin() == origin);
        let url = url.ok_or_else(|| {
            // The reference is not quoted, because it may hold a secret.
            ProbeError::failed(format!(
                "rejected a request to a URL outside {}",
                origin.ascii_serialization()
            ))
        })?;
        Ok(self.http.request(method, url))
    }
}

/// Classifies a failed request of a [`TargetClient`]: a rejected address, a broken resolver or a missing route is a
/// miss, not a failure of the target.
#[must_use]
pub fn probe_error(error: reqwest::Error) -> ProbeError {
    if let Some(ResolveError(error)) = cause(&error) {
        return error.clone();
    }
    let of_socket = cause::<io::Error>(&error).filter(|cause| cause.raw_os_error().is_some());
    match of_socket.zip(error.url()).filter(|_| error.is_connect()) {
        Some((cause, url)) => {
            ProbeError::io(cause, Phase::Connecting, url.origin().ascii_serialization())
        }
        None => ProbeError::of(attempt(&error), describe(error)),
    }
}

/// Returns the attempt behind a failed request of any client.
#[must_use]
pub fn attempt(error: &reqwest::Error) -> Attempt {
    let phase = if error.is_connect() { Phase::Connecting } else { Phase::Waiting };
    let origin = error.url().map(|url| url.origin().ascii_serialization()).unwrap_or_default();
    if let Some(attempt) = attempt_of(error, phase, &origin) {
        return attempt;
    }
    let (phase, cause) = match error {
        _ if error.is_timeout() => (phase, Cause::TimedOut),
        _ if cause::<rustls::Error>(error).is_some() => (Phase::Handshake, Cause::BadResponse),
        _ => (phase, Cause::Closed),
    };
    unreached(phase, cause, origin)
}

#[derive(Clone)]
struct PolicyResolver {
    client: Arc<Client>,
    declared: Origin,
    port: u16,
    timeout: Duration,
}

impl PolicyResolver {
    async fn allowed_addresses(&self, name: &str) -> Result<Vec<SocketAddr>, ProbeError> {
        let endpoint = Endpoint { host: Host::Name(name.to_owned()), port: self.port };
        let budget = Budget::until(Instant::now() + self.timeout);
        let dialer = self.client.dialer(self.declared);
        let mut peers = dialer.peers(&endpoint, budget, &mut Timings::default()).await?;
        let Some(first) = peers.next().await else { return Err(peers.exhausted(None)) };
        let mut allowed = vec![first];
        while let Ok(Some(peer)) = timeout(OTHER_FAMILY_TIMEOUT, peers.next()).await {
            allowed.push(peer);
        }
        Ok(allowed)
    }
}

impl Resolve for PolicyResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let this = self.clone();
        Box::pin(async move {
            let allowed = this.allowed_addresses(name.as_str()).await.map_err(ResolveError)?;
            Ok(Box::new(allowed.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use super::*;
    use crate::{
        AddressPolicy,
        dns::Resolver,
        http::tests::{Server, ok, plain, redirect},
        secrets::Secrets,
    };

    /// A node whose resolver alone knows `shop.test`.
    fn node(allow: &[&str]) -> Arc<Client> {
        let policy =
            AddressPolicy::new(allow.iter().map(|net| net.parse().unwrap()).collect(), Vec::new());
        let resolver = Resolver::fixed(&[], "127.0.0.1 shop.test\n", "search .");
        Arc::new(Client::new(resolver, Some(policy), Secrets::default()).unwrap())
    }

    async fn counting_server() -> (Server, Arc<AtomicUsize>) {
        let count = Arc::new(AtomicUsize::new(0));
        let seen = Arc::clone(&count);
        (Server::start(move |_| ok(&seen.fetch_add(1, SeqCst).to_string())).await, count)
    }

    async fn status(node: &Arc<Client>, declared: Origin, url: &str) -> Result<u16, ProbeError> {
        let builder = Builder { max_redirects: 5, ..plain() };
        let target = builder.build_for_target(node, declared, &url.parse().unwrap())?;
        let response = target.request(Method::GET, "")?.send().await.map_err(probe_error)?;
        Ok(response.status().as_u16())
    }

    #[tokio::test]
    async fn the_policy_holds_for_names_and_ip_literals() {
        for host in ["shop.test", "127.0.0.1", "0x7f.1"] {
            let (server, requests) = counting_server().await;
            let url = format!("http://{host}:{}/", server.port);
            let rejected = status(&node(&[]), Origin::Api, &url).await.unwrap_err();
            assert!(
                matches!(rejected, ProbeError::Missed { reason: Miss::Permission, .. }),
                "{rejected:?}"
            );
            assert!(rejected.into_detail().contains(&format!("127.0.0.1:{}", server.port)));
            assert_eq!(requests.load(SeqCst), 0);

            assert_eq!(status(&node(&["127.0.0.1/32"]), Origin::Api, &url).await, Ok(200));
            assert_eq!(status(&node(&[]), Origin::Config, &url).await, Ok(200));
        }
    }

    #[tokio::test]
    async fn no_redirect_request_or_proxy_leads_to_another_origin() {
        let (other, requests) = counting_server().await;
        let (node, elsewhere) = (node(&["127.0.0.1/32"]), other.url("/"));
        let server = Server::start(move |_| redirect(307, elsewhere.as_str())).await;
        assert_eq!(status(&node, Origin::Api, server.url("/").as_str()).await, Ok(307));

        let target = plain().build_for_target(&node, Origin::Api, &server.url("/")).unwrap();
        for reference in [other.url("/").to_string(), format!("//127.0.0.1:{}/", other.port)] {
            assert!(target.request(Method::GET, &reference).is_err(), "{reference}");
        }
        let proxy = Proxy::Url { url: other.url("/"), no_proxy: String::new() };
        assert!(
            Builder { proxy, ..plain() }
                .build_for_target(&node, Origin::Api, &server.url("/"))
                .is_err()
        );
        assert_eq!(requests.load(SeqCst), 0);
    }

    #[tokio::test]
    async fn a_refused_connection_is_a_failure_of_the_target() {
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("http://{}", closed.local_addr().unwrap());
        let reason = format!("connection refused by {url}");
        let expected = ProbeError::unreached(Phase::Connecting, Cause::Refused, &url, reason);
        assert_eq!(status(&node(&[]), Origin::Config, &url).await, Err(expected));
    }
}
