//! A compiled HTTP check: the request to send and the assertions on the response.

use std::sync::Arc;

use client::{
    ProbeError,
    secrets::{BasicAuth, SecretRef},
    tls::{ClientFiles, Tls, Trust},
};
use hyper::{
    HeaderMap, Method, Request,
    body::Bytes,
    header::{
        ACCEPT, ACCEPT_CHARSET, ACCEPT_ENCODING, ACCEPT_LANGUAGE, CACHE_CONTROL, CONNECTION,
        CONTENT_LENGTH, CONTENT_TYPE, COOKIE, DNT, HOST, HeaderName, HeaderValue, PRAGMA, TE,
        TRAILER, TRANSFER_ENCODING, UPGRADE, USER_AGENT,
    },
};
use model::spec::Origin;
use url::{Position, Url};

use super::{
    HttpCheck,
    assertion::Assertion,
    declared::StatusRange,
    oauth2::TokenSource,
    permit::SecretGuard,
    proxy::Proxy,
    reasons::display_url,
    redirect::{Hop, VirtualHost},
};

const DEFAULT_USER_AGENT: &str = concat!("Bellwether/", env!("CARGO_PKG_VERSION"));
/// Framing headers, which the probe sets itself.
const FRAMING: [HeaderName; 6] =
    [CONNECTION, CONTENT_LENGTH, TE, TRAILER, TRANSFER_ENCODING, UPGRADE];
/// Configured headers that never contain secrets, and so may follow redirects to any host.
const NON_SECRET_HEADERS: [HeaderName; 9] = [
    ACCEPT,
    ACCEPT_CHARSET,
    ACCEPT_ENCODING,
    ACCEPT_LANGUAGE,
    CACHE_CONTROL,
    CONTENT_TYPE,
    DNT,
    PRAGMA,
    USER_AGENT,
];

/// The request and assertions of an HTTP check.
pub(super) struct Plan {
    pub(super) url: Url,
    method: Method,
    pub(super) body: Bytes,
    pub(super) headers: HeaderMap,
    /// Headers whose values are secrets.
    pub(super) secret_headers: Vec<(HeaderName, SecretRef)>,
    pub(super) secret_guard: SecretGuard,
    pub(super) bearer: Option<SecretRef>,
    pub(super) basic: Option<BasicAuth>,
    pub(super) oauth2: Option<Box<TokenSource>>,
    pub(super) client: Option<ClientFiles>,
    pub(super) proxy: Option<Proxy>,
    pub(super) status: Vec<StatusRange>,
    pub(super) assertions: Arc<[Assertion]>,
    pub(super) redirects: u8,
    pub(super) trust: Trust,
    pub(super) min_days: Option<u32>,
    /// The virtual host from the `Host` header, if one is configured.
    virtual_host: Option<Arc<VirtualHost>>,
    server_name: Option<String>,
}

impl Plan {
    /// Compiles a check, or returns why it is invalid.
    pub(super) fn new(check: &HttpCheck, declared: Origin, tls: &Tls) -> Result<Self, String> {
        let url = Url::parse(&check.url).map_err(|e| format!("cannot use the URL: {e}"))?;
        if !matches!(url.scheme(), "http" | "https") || url.host().is_none() {
            return Err("the URL must be http:// or https:// and have a host".to_owned());
        }
        let headers = headers(check)?;
        let secret = |(name, secret): (&String, &String)| {
            header_name(name).map(|name| (name, SecretRef::Named(secret.clone())))
        };
        let virtual_host =
            headers.get(HOST).and_then(|host| VirtualHost::parse(url.scheme(), host.as_bytes()));
        Ok(Self {
            method: method(&check.method)?,
            headers,
            secret_headers: check.secret_headers.iter().map(secret).collect::<Result<_, _>>()?,
            secret_guard: SecretGuard::new(check, declared),
            body: check.body.clone().unwrap_or_default().into(),
            bearer: check.bearer_token.clone(),
            basic: check.basic_auth.clone(),
            oauth2: check.oauth2.clone().map(|keys| Box::new(TokenSource::new(keys))),
            client: check.certificates.client_files(),
            proxy: Proxy::of(check)?,
            status: check.status.clone(),
            assertions: check.assertions.iter().map(Assertion::new).collect::<Result<_, _>>()?,
            redirects: check.follow_redirects,
            trust: check.certificates.trust(tls, check.verify),
            min_days: check.min_days,
            virtual_host: virtual_host.map(Arc::new),
            server_name: check.server_name.clone(),
            url,
        })
    }

    /// Returns the configured request.
    pub(super) fn first_step(&self) -> Hop {
        Hop {
            url: self.url.clone(),
            method: self.method.clone(),
            with_body: !self.body.is_empty(),
            on_configured_host: true,
            virtual_host: self.virtual_host.clone(),
        }
    }

    /// Returns the name for SNI and certificate verification. On the configured host, `server_name` and then the `Host`
    /// header take precedence over the URL.
    pub(super) fn tls_name<'a>(&'a self, hop: &'a Hop) -> &'a str {
        let virtual_host =
            self.virtual_host.as_ref().map(|virtual_host| virtual_host.host.as_str());
        let declared =
            self.server_name.as_deref().or(virtual_host).filter(|_| hop.on_configured_host);
        declared.or(hop.url.host_str()).unwrap_or_default()
    }

    /// Builds one request, without its body. Headers that may be secret are sent only to the configured host.
    pub(super) fn request(
        &self,
        hop: &Hop,
        own_headers: &HeaderMap,
        cookies: Option<HeaderValue>,
    ) -> Result<Request<Bytes>, ProbeError> {
        let target = &hop.url[Position::BeforePath..Position::AfterQuery];
        let host = HeaderValue::from_str(&hop.url[Position::BeforeHost..Position::AfterPort]);
        let mut request = Request::new(Bytes::new());
        let unusable =
            || ProbeError::failed(format!("cannot build a request for {}", display_url(&hop.url)));
        *request.method_mut() = hop.method.clone();
        *request.uri_mut() = target.parse().map_err(|_| unusable())?;
        let headers = request.headers_mut();
        headers.insert(HOST, host.map_err(|_| unusable())?);
        headers.insert(USER_AGENT, HeaderValue::from_static(DEFAULT_USER_AGENT));
        headers.insert(ACCEPT, HeaderValue::from_static("*/*"));
        headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        for (name, value) in own_headers {
            let describes_dropped_body =
                *name == CONTENT_TYPE && !hop.with_body && !self.body.is_empty();
            let is_harmless = NON_SECRET_HEADERS.contains(name) && !value.is_sensitive();
            if (hop.on_configured_host || is_harmless) && !describes_dropped_body {
                headers.insert(name, value.clone());
            }
        }
        if let Some(cookies) = cookies {
            headers.insert(COOKIE, cookies);
        }
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
        Ok(request)
    }
}

fn method(name: &str) -> Result<Method, String> {
    Method::from_bytes(name.as_bytes()).map_err(|_| format!("{name:?} is not an HTTP method"))
}

fn header_name(name: &str) -> Result<HeaderName, String> {
    let parsed = HeaderName::from_bytes(name.as_bytes());
    let name = parsed.map_err(|_| format!("{name:?} is not a header name"))?;
    if FRAMING.contains(&name) {
        return Err(format!("the header `{name}` is set by the probe itself; remove it"));
    }
    Ok(name)
}

fn headers(check: &HttpCheck) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in &check.headers {
        let name = header_name(name)?;
        // Non-ASCII text is sent as UTF-8.
        let value = HeaderValue::from_bytes(value.as_bytes())
            .map_err(|_| format!("the header `{name}` has a value that cannot be sent"))?;
        headers.insert(name, value);
    }
    Ok(headers)
}
