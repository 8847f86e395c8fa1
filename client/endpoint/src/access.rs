//! The HTTP client of scrapes, discovery and remote write, with the options of Prometheus's `http_config`.
//!
//! Invariants:
//! - files are read for each request, so that secrets and certificates can be rotated;
//! - credentials and configured headers do not follow a redirect to another origin.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use client::{
    Budget, ProbeError, SecretString, dial,
    http::{Builder, Proxy, describe_chain, send},
    timings::Timings,
    tls::TlsOptions,
};
use model::{
    Miss,
    attempt::Cause,
    origins::{AllowedOrigin, RequestRouting},
    spec::Origin,
};
use parking_lot::Mutex;
use reqwest::{
    Client, Method, RequestBuilder, Response,
    header::{AUTHORIZATION, HOST, HeaderMap, HeaderName, HeaderValue, LOCATION},
};
use rustls::ClientConfig;
use tokio::time::{Instant, timeout};
use url::{Host, Position, Url};

use crate::{Failure, OAuth2};

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);
/// The wait for the addresses of the other family (RFC 8305, section 3).
const RESOLUTION_DELAY: Duration = Duration::from_millis(50);
const MAX_REDIRECTS: usize = 10;
/// Maximum number of cached clients. With a `server_name`, each host needs its own.
const MAX_CLIENTS: usize = 4_096;

/// A value that is written in the configuration, or in a file.
#[derive(Debug, Clone)]
pub(crate) enum Secret {
    Inline(SecretString),
    File(PathBuf),
}

#[derive(Debug, Clone)]
pub(crate) enum Auth {
    /// A user name and a password.
    Basic(Option<Secret>, Option<Secret>),
    /// A scheme such as `Bearer`, and the credentials.
    Token(String, Secret),
    OAuth2(Arc<OAuth2>),
}

/// Credentials, and the settings for TLS and proxies.
#[derive(Clone, Default)]
pub struct HttpAccess {
    pub(crate) auth: Option<Auth>,
    pub(crate) headers: Vec<(HeaderName, Secret)>,
    /// The TLS options other than certificates.
    pub(crate) tls: TlsOptions,
    pub(crate) ca: Option<Secret>,
    /// The client certificate and its key.
    pub(crate) identity: Option<(Secret, Secret)>,
    pub(crate) proxy: Option<Proxy>,
    pub(crate) proxy_headers: HeaderMap,
    pub(crate) no_redirects: bool,
    pub(crate) http1_only: bool,
    /// The client whose address policy applies, as it does to checks from the API.
    pub(crate) policy: Option<Arc<client::Client>>,
    /// The origins of each secret in these settings. A request must go to one of each.
    pub secrets: BTreeMap<String, Vec<AllowedOrigin>>,
    pub(crate) clients: Arc<Mutex<Option<Clients>>>,
}

/// The clients for one version of the certificates.
pub(crate) struct Clients {
    options: TlsOptions,
    config: ClientConfig,
    /// The key is the host to connect to, if it is not the URL's.
    by_host: HashMap<Option<String>, Client>,
}

impl fmt::Debug for HttpAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("HttpAccess");
        shown.field("auth", &self.auth).field("ca", &self.ca).finish_non_exhaustive()
    }
}

impl Secret {
    async fn bytes(&self) -> Result<Vec<u8>, String> {
        match self {
            Self::Inline(text) => Ok(text.expose().as_bytes().to_vec()),
            Self::File(path) => {
                tokio::fs::read(path).await.map_err(|error| format!("{}: {error}", path.display()))
            }
        }
    }

    /// Returns the text. A file's is trimmed, and an absent secret's is empty.
    pub(crate) async fn text(secret: Option<&Self>) -> Result<String, String> {
        match secret {
            None => Ok(String::new()),
            Some(Self::Inline(text)) => Ok(text.expose().to_owned()),
            Some(file @ Self::File(path)) => {
                let text = String::from_utf8(file.bytes().await?)
                    .map_err(|_| format!("{}: the file is not UTF-8", path.display()))?;
                Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
            }
        }
    }
}

impl HttpAccess {
    /// Applies a client's address policy to all requests, including those for OAuth tokens.
    pub fn restrict(&mut self, client: &Arc<client::Client>) {
        self.policy = Some(Arc::clone(client));
        // A copy without the policy must not share its connections.
        self.clients = Arc::default();
        if let Some(Auth::OAuth2(oauth2)) = &mut self.auth {
            Arc::make_mut(oauth2).access.restrict(client);
        }
    }

    /// Returns true if any request uses a proxy, which would bypass an address policy.
    #[must_use]
    pub fn has_proxy(&self) -> bool {
        self.proxy.is_some()
            || matches!(&self.auth, Some(Auth::OAuth2(oauth2)) if oauth2.has_proxy())
    }

    /// Sends requests only to the origins of the secret that the key at `pointer` names.
    pub fn bind(&mut self, pointer: &str, name: &str, origins: &[AllowedOrigin]) {
        self.secrets.insert(name.to_owned(), origins.to_vec());
        if let Some(Auth::OAuth2(oauth2)) = &mut self.auth
            && let Some(inner) = pointer.strip_prefix("/oauth2")
        {
            Arc::get_mut(oauth2)
                .expect("a new job is not shared")
                .access
                .bind(inner, name, origins);
        }
    }

    /// Enforces the address policy. For a name, returns the addresses to connect to, because a second lookup could
    /// return others.
    async fn permitted_address(&self, url: &Url) -> Result<Option<String>, ProbeError> {
        let Some(client) = &self.policy else { return Ok(None) };
        let dialer = client.dialer(Origin::Api);
        let host = dial::Host::parse(url.host_str().unwrap_or_default());
        let port = url.port_or_known_default().unwrap_or_default();
        if let dial::Host::Address(ip) = host {
            return dialer.permit((ip, port).into()).map(|()| None);
        }
        let endpoint = dial::Endpoint { host, port };
        let budget = Budget::until(Instant::now() + RESOLVE_TIMEOUT);
        let mut peers = dialer.peers(&endpoint, budget, &mut Timings::default()).await?;
        let Some(peer) = peers.next().await else { return Err(peers.exhausted(None)) };
        // An exporter on `localhost` often listens on only one of its addresses.
        let mut all = BTreeSet::from([peer.ip().to_string()]);
        while let Ok(Some(peer)) = timeout(RESOLUTION_DELAY, peers.next()).await {
            all.insert(peer.ip().to_string());
        }
        Ok(Some(Vec::from_iter(all).join(" ")))
    }

    fn check_origins(&self, url: &Url) -> Result<(), String> {
        if self.secrets.is_empty() {
            return Ok(());
        }
        let hosts = self.headers.iter().filter_map(|(name, value)| match value {
            Secret::Inline(host) if name == HOST => Some(host.expose().to_owned()),
            _ => None,
        });
        let names = hosts.chain(self.tls.server_name.clone()).collect();
        let proxy = match &self.proxy {
            Some(Proxy::Url { url, .. }) => Some(url.clone()),
            _ => None,
        };
        let routing = RequestRouting::new(names, proxy, !self.tls.insecure_skip_verify);
        for to in routing.destinations(url) {
            for (name, origins) in &self.secrets {
                if !origins.iter().any(|origin| origin.allows(&to)) {
                    return Err(format!(
                        "the `origins` of the secret `{name}` do not include {to}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Uses the token and the CA in a pod's service account directory, unless others are configured.
    pub fn default_to_service_account(&mut self, directory: &Path) {
        let file = |name: &str| Secret::File(directory.join(name));
        self.auth.get_or_insert_with(|| Auth::Token("Bearer".to_owned(), file("token")));
        self.ca.get_or_insert_with(|| file("ca.crt"));
    }

    /// Builds a request with the credentials. It follows only 307 and 308 redirects within the origin.
    ///
    /// # Errors
    /// A file is unusable, or the URL is not allowed.
    pub async fn request(&self, method: Method, url: Url) -> Result<RequestBuilder, String> {
        let request = async { self.authorize(self.anonymous(method, url).await?).await };
        request.await.map_err(|failure| failure.to_string())
    }

    /// Sends a request from [`Self::request`]. If its OAuth 2.0 token is rejected, the next request gets a new one.
    ///
    /// # Errors
    /// There is no response.
    pub async fn send(&self, request: RequestBuilder) -> reqwest::Result<Response> {
        let response = send(request).await?;
        if OAuth2::is_rejection(response.status().as_u16()) {
            self.expire_token();
        }
        Ok(response)
    }

    /// Discards the cached OAuth 2.0 token, so that the next request gets a new one.
    pub fn expire_token(&self) {
        if let Some(Auth::OAuth2(oauth2)) = &self.auth {
            oauth2.expire_token();
        }
    }

    /// Sends a GET request and follows its redirects. Configured headers replace those in `defaults`.
    ///
    /// # Errors
    /// Like [`Self::request`], or there is no response.
    pub async fn get(&self, first: Url, defaults: HeaderMap) -> Result<Response, Failure> {
        let mut url = first.clone();
        for _ in 0..=MAX_REDIRECTS {
            let request = self.anonymous(Method::GET, url.clone()).await?;
            let mut request = request.headers(defaults.clone());
            if may_have_credentials(&first, &url) {
                request = self.authorize(request).await?;
            }
            let response = self.send(request).await.map_err(Failure::of_request)?;
            match redirect(&response, &url).filter(|_| !self.no_redirects) {
                Some(next) => url = next,
                None => return Ok(response),
            }
        }
        Err(Failure::unreachable(format!("stopped after {MAX_REDIRECTS} redirects")))
    }

    async fn authorize(&self, request: RequestBuilder) -> Result<RequestBuilder, Failure> {
        let mut headers = HeaderMap::new();
        for (name, value) in &self.headers {
            headers.append(name, header_value(name, &Secret::text(Some(value)).await?)?);
        }
        let request = request.headers(headers);
        let token = match &self.auth {
            None => return Ok(request),
            Some(Auth::Basic(user, password)) => {
                let user = Secret::text(user.as_ref()).await?;
                let password = Secret::text(password.as_ref()).await?;
                return Ok(request.basic_auth(user, Some(password)));
            }
            Some(Auth::Token(scheme, token)) => {
                format!("{scheme} {}", Secret::text(Some(token)).await?.trim())
            }
            Some(Auth::OAuth2(oauth2)) => {
                let token = Box::pin(oauth2.token(None)).await?;
                format!("Bearer {}", token.value.expose())
            }
        };
        Ok(request.header(AUTHORIZATION, header_value(&AUTHORIZATION, &token)?))
    }

    /// Builds a request without credentials and configured headers.
    pub(crate) async fn anonymous(
        &self,
        method: Method,
        url: Url,
    ) -> Result<RequestBuilder, Failure> {
        self.check_origins(&url)?;
        let address = Box::pin(self.permitted_address(&url)).await.map_err(|error| {
            // An address that the policy rejects is an error of the job, and no passing fault of the node.
            let is_rejected = error.attempt().cause == Cause::Missed(Miss::Permission);
            let attempt = (!is_rejected).then(|| error.attempt());
            Failure::Unreachable(error.into_detail(), attempt)
        })?;
        // reqwest takes the name for SNI from the URL, so the real host moves to the resolver and the `Host` header.
        let Some(renamed) = self.with_server_name(&url) else {
            return Ok(self.client(address).await?.request(method, url));
        };
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let request = self.client(address.or(Some(host))).await?.request(method, renamed);
        Ok(request.header(HOST, &url[Position::BeforeHost..Position::AfterPort]))
    }

    fn with_server_name(&self, url: &Url) -> Option<Url> {
        let name = self.tls.server_name.as_deref()?;
        let is_direct_tls = url.scheme() == "https" && self.proxy.is_none();
        let mut renamed = url.clone();
        renamed.set_host(Some(name)).ok()?;
        (is_direct_tls && matches!(renamed.host(), Some(Host::Domain(_)))).then_some(renamed)
    }

    async fn client(&self, connect_to: Option<String>) -> Result<Client, String> {
        let mut options = self.tls.clone();
        if let Some(ca) = self.ca.as_ref().filter(|_| !options.insecure_skip_verify) {
            options.ca = Some(ca.bytes().await?);
        }
        if let Some((certificate, key)) = &self.identity {
            options.client = Some((certificate.bytes().await?, key.bytes().await?));
        }
        let mut cache = self.clients.lock();
        let is_current =
            |clients: &Clients| clients.options == options && clients.by_host.len() < MAX_CLIENTS;
        let clients = match cache.take().filter(is_current) {
            Some(clients) => clients,
            None => {
                let config = options.config().map_err(|reason| format!("tls_config: {reason}"))?;
                Clients { options, config, by_host: HashMap::new() }
            }
        };
        let clients = cache.insert(clients);
        if let Some(client) = clients.by_host.get(&connect_to) {
            return Ok(client.clone());
        }
        let client = self.build(clients.config.clone(), connect_to.clone())?;
        clients.by_host.insert(connect_to, client.clone());
        Ok(client)
    }

    fn build(&self, mut tls: ClientConfig, connect_to: Option<String>) -> Result<Client, String> {
        // HTTP/2 takes the host from the URL, and forbids a `Host` header that differs.
        let http1_only =
            self.http1_only || connect_to.is_some() || self.headers.iter().any(|one| one.0 == HOST);
        let protocols = ["h2", "http/1.1"].into_iter().skip(usize::from(http1_only));
        tls.alpn_protocols = protocols.map(Vec::from).collect();
        let builder = Builder {
            // Scrapes, queries and remote write each set their own timeout.
            timeout: None,
            user_agent: Some(concat!("Bellwether/", env!("CARGO_PKG_VERSION"))),
            max_redirects: if self.no_redirects { 0 } else { MAX_REDIRECTS },
            tls: Some(Arc::new(tls)),
            proxy: self.proxy.clone().unwrap_or(Proxy::Direct),
            proxy_headers: self.proxy_headers.clone(),
            http1_only,
            connect_to,
            ..Builder::default()
        };
        builder.build().map_err(describe_chain)
    }
}

fn header_value(name: &HeaderName, text: &str) -> Result<HeaderValue, String> {
    let mut value = HeaderValue::from_str(text)
        .map_err(|_| format!("the value of the header {name} has a control character"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Returns the target of a redirect.
fn redirect(response: &Response, requested: &Url) -> Option<Url> {
    let is_redirect = matches!(response.status().as_u16(), 301..=303 | 307 | 308);
    let location = response.headers().get(LOCATION).filter(|_| is_redirect)?;
    // The client may have followed a redirect within the origin, and the host may be the `server_name`.
    let mut base = response.url().clone();
    base.set_host(requested.host_str()).ok()?;
    base.join(&String::from_utf8_lossy(location.as_bytes())).ok()
}

/// True within the origin, and after an upgrade to TLS on the same host.
fn may_have_credentials(first: &Url, url: &Url) -> bool {
    let is_upgrade = first.scheme() == "http" && url.scheme() == "https";
    first.origin() == url.origin() || is_upgrade && first.host() == url.host()
}
