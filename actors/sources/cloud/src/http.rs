//! The one HTTP client of a source.
//!
//! Invariant: every answer has a deadline and a size limit, and no redirect is followed, so that credentials go where
//! they were sent.

use std::time::Duration;

use client::{
    http::{Builder, ErrorKind, Proxy, read_body},
    retry::parse_retry_after,
};
use model::Millis;
use reqwest::{Client, Method, Request, RequestBuilder, Url, header::HeaderMap};
use url::Host;

use crate::{Cause, Clock, Trouble};

/// The largest answer, in bytes: some times a full page of the largest resources.
const LARGEST: usize = 64 << 20;
const CONNECT: Duration = Duration::from_secs(5);

/// See the module. A cheap clone.
#[derive(Debug, Clone)]
pub struct Http {
    client: Client,
    /// For a machine's metadata service. Asked through a proxy, it would be that of the proxy's machine.
    direct: Client,
    patience: Duration,
    /// The cloud's time, by its answers.
    pub clock: Clock,
}

/// A whole answer.
#[derive(Debug)]
pub struct Reply {
    /// Its status.
    pub status: u16,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body.
    pub body: Vec<u8>,
}

impl Http {
    /// One that waits so long for an answer.
    ///
    /// # Errors
    /// The system has no certificates to trust.
    pub fn new(patience: Duration) -> Result<Self, String> {
        let build = |proxy| {
            let builder = Builder {
                proxy,
                connect_timeout: Some(CONNECT),
                // Hundreds of listings begin at once, and then need few connections.
                max_idle_per_host: 4,
                ..Builder::default()
            };
            builder
                .build()
                .map_err(|error| Trouble::of(Cause::Refused, "no HTTP client", &error).to_string())
        };
        let (client, direct) = (build(Proxy::Environment)?, build(Proxy::Direct)?);
        Ok(Self { client, direct, patience, clock: Clock::default() })
    }

    /// Begins a request.
    pub fn request(&self, method: Method, url: Url) -> RequestBuilder {
        self.client.request(method, url)
    }

    /// Sends one, and reads all of the answer.
    ///
    /// # Errors
    /// No answer came, not all of it, or too much.
    pub async fn send(&self, request: RequestBuilder) -> Result<Reply, Trouble> {
        let request = request.build().map_err(|e| Trouble::of(Cause::Refused, "no request", &e))?;
        self.execute(request).await
    }

    async fn execute(&self, mut request: Request) -> Result<Reply, Trouble> {
        let patience = *request.timeout_mut().get_or_insert(self.patience);
        let failed = |error: reqwest::Error| match ErrorKind::of(&error) {
            ErrorKind::Connect => {
                Trouble::of(Cause::Passing, "no connection", &error.without_url())
            }
            ErrorKind::Timeout => {
                Trouble::new(Cause::Passing, format!("no answer within {}", Millis::of(patience)))
            }
            _ => Trouble::of(Cause::Passing, "the answer broke off", &error.without_url()),
        };
        let client = if is_local(request.url()) { &self.direct } else { &self.client };
        let mut answer = client.execute(request).await.map_err(failed)?;
        let (status, headers) = (answer.status().as_u16(), std::mem::take(answer.headers_mut()));
        let mut reply = Reply { status, headers, body: Vec::new() };
        reply.header("date").into_iter().for_each(|date| self.clock.hear(date));
        reply.body = read_body(&mut answer, LARGEST).await.map_err(failed)?.ok_or_else(|| {
            Trouble::new(Cause::Refused, format!("an answer has more than {} MiB", LARGEST >> 20))
        })?;
        Ok(reply)
    }

    /// `Retry-After`, in seconds or as a date (RFC 9110, section 10.2.3).
    #[must_use]
    pub fn retry_after(&self, header: Option<&str>) -> Option<Duration> {
        parse_retry_after(header?, self.clock.now())
    }
}

impl Reply {
    /// The text of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

/// AWS has its metadata services in `fd00:ec2::/32`, too.
fn is_local(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(ip)) => ip.is_link_local() || ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback() || ip.segments()[..2] == [0xfd00, 0xec2],
        Some(Host::Domain(_)) | None => false,
    }
}
