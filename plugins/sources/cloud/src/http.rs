//! The HTTP client of a source.
//!
//! Invariant: every request has a timeout and a response size limit. Redirects are not followed, so credentials go only
//! to the intended host.

use std::time::Duration;

use client::{
    http::{Builder, ErrorKind, Proxy, read_body},
    retry::parse_retry_after,
    scrub::Redactor,
    tls::TlsOptions,
};
use model::Millis;
use reqwest::{Client, Method, Request, RequestBuilder, Url, header::HeaderMap};
use url::Host;

use crate::{CallError, Clock, ErrorClass, responses::Recorder};

/// Maximum response size in bytes: several times a full page of the largest resources.
const MAX_RESPONSE_BYTES: usize = 64 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The credentials in the form of an OAuth 2.0 token request.
const CREDENTIAL_FIELDS: [&str; 5] =
    ["assertion", "client_assertion", "client_secret", "refresh_token", "subject_token"];

/// HTTP client for cloud APIs. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Http {
    client: Client,
    /// Client without a proxy, for the instance metadata service. Through a proxy, the request would reach the metadata
    /// service of the proxy's host.
    direct: Client,
    timeout: Duration,
    /// The provider's time, taken from its responses.
    pub clock: Clock,
}

/// A fully read response.
#[derive(Debug)]
pub struct Reply {
    /// The status code.
    pub status: u16,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Vec<u8>,
}

impl Http {
    /// Creates a client with the given request timeout.
    ///
    /// # Errors
    ///
    /// Fails if TLS cannot be set up.
    pub fn new(timeout: Duration) -> Result<Self, String> {
        let build = |proxy| {
            let builder = Builder {
                proxy,
                connect_timeout: Some(CONNECT_TIMEOUT),
                // Hundreds of listings start at once, but need few connections afterwards.
                max_idle_per_host: 4,
                ..Builder::default()
            };
            builder.with_tls(&TlsOptions::default())?.build().map_err(|error| {
                CallError::from_error(
                    ErrorClass::Permanent,
                    "cannot create the HTTP client",
                    &error,
                )
                .to_string()
            })
        };
        let (client, direct) = (build(Proxy::Environment)?, build(Proxy::Direct)?);
        Ok(Self { client, direct, timeout, clock: Clock::default() })
    }

    /// Starts building a request.
    pub fn request(&self, method: Method, url: Url) -> RequestBuilder {
        self.client.request(method, url)
    }

    /// Sends a request and reads the complete response.
    ///
    /// # Errors
    ///
    /// Fails if there is no response, or if it is truncated or too large.
    pub async fn send(&self, request: RequestBuilder) -> Result<Reply, CallError> {
        let request = request.build().map_err(|e| {
            CallError::from_error(ErrorClass::Permanent, "cannot build the request", &e)
        })?;
        self.execute(request).await
    }

    async fn execute(&self, mut request: Request) -> Result<Reply, CallError> {
        let timeout = *request.timeout_mut().get_or_insert(self.timeout);
        let failed = |error: reqwest::Error| match ErrorKind::of(&error) {
            ErrorKind::Connect => {
                CallError::from_error(ErrorClass::Transient, "cannot connect", &error.without_url())
            }
            ErrorKind::Timeout => CallError::timed_out(
                ErrorClass::Transient,
                format!("no response within {}", Millis::of(timeout)),
            ),
            _ => CallError::from_error(
                ErrorClass::Transient,
                "the response was interrupted",
                &error.without_url(),
            ),
        };
        let client = if is_local(request.url()) { &self.direct } else { &self.client };
        let mut redactor = Redactor::default();
        redactor.add_headers(request.headers());
        let sent = request.body().and_then(reqwest::Body::as_bytes).unwrap_or_default();
        for (name, value) in url::form_urlencoded::parse(sent) {
            if CREDENTIAL_FIELDS.contains(&&*name) {
                redactor.add(&value);
            }
        }
        let recording = Recorder::current().map(|recorder| (recorder, request.url().clone()));
        let mut response = client.execute(request).await.map_err(failed)?;
        let (status, headers) =
            (response.status().as_u16(), std::mem::take(response.headers_mut()));
        let mut reply = Reply { status, headers, body: Vec::new() };
        reply.header("date").into_iter().for_each(|date| self.clock.observe_date(date));
        reply.body = read_body(&mut response, MAX_RESPONSE_BYTES)
            .await
            .map_err(failed)?
            .ok_or_else(|| {
                CallError::new(
                    ErrorClass::Permanent,
                    format!("the response exceeds {} MiB", MAX_RESPONSE_BYTES >> 20),
                )
            })?;
        if status >= 400 {
            let text = String::from_utf8_lossy(&reply.body);
            let redacted = redactor.redact(&text);
            // CloudWatch's errors are CBOR, which the conversion to text destroys.
            if redacted != text {
                reply.body = redacted.into_bytes();
            }
        }
        if let Some((recorder, url)) = recording {
            recorder.add(&url, status, &reply.body);
        }
        Ok(reply)
    }

    /// Parses `Retry-After`, in seconds or as a date (RFC 9110, section 10.2.3).
    #[must_use]
    pub fn retry_after(&self, header: Option<&str>) -> Option<Duration> {
        parse_retry_after(header?, self.clock.now())
    }
}

impl Reply {
    /// Returns a header value as text.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

/// Returns true for loopback and link-local addresses, and for `fd00:ec2::/32`, where AWS also has metadata services.
fn is_local(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(ip)) => ip.is_link_local() || ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback() || ip.segments()[..2] == [0xfd00, 0xec2],
        Some(Host::Domain(_)) | None => false,
    }
}
