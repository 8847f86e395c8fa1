//! Loads the API server's address and credentials from a kubeconfig, a service account or a token.

mod connector;
mod credentials;
mod kubeconfig;
mod secret;
#[cfg(test)]
mod tests;
mod transport;
pub(crate) mod yaml;

use std::{
    env,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use client::{
    secrets::{BoundSecret, SecretWatch},
    tls::TlsOptions,
};
use hyper::{
    HeaderMap, Uri,
    header::{HeaderName, HeaderValue},
};
use hyper_util::client::proxy::matcher::Intercept;
use model::WallTime;
use percent_encoding::percent_decode_str;
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::timeout,
};
use url::{Position, Url};

pub use self::kubeconfig::find_kubeconfig;
use self::{
    connector::Connector,
    credentials::Credentials,
    kubeconfig::{Context, Kubeconfig},
    transport::Throttled,
};
pub(crate) use self::{
    connector::ProxyError,
    transport::{RetryUntil, Transport},
};
use crate::session::Session;

const USER_AGENT: &str = concat!("bellwether/", env!("CARGO_PKG_VERSION"));
/// The directory with a pod's service account token and the cluster's CA certificate.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// Timeout for reading credentials from files and exec plugins.
const CREDENTIALS_TIMEOUT: Duration = Duration::from_secs(10);
/// Environment variable that is set inside a pod.
const IN_POD_ENV: &str = "KUBERNETES_SERVICE_HOST";

/// The source of the cluster's address and credentials.
#[derive(Debug, Clone)]
pub(crate) enum Access {
    /// The service account inside a pod; otherwise the default kubeconfig, as for `kubectl`.
    Inferred,
    /// A kubeconfig file and one of its contexts.
    File { path: Option<PathBuf>, context: Option<String> },
    /// A kubeconfig in a secret, and one of its contexts, whose API server must be `url`.
    Secret { url: String, secret: BoundSecret, context: Option<String> },
    /// An API server URL.
    Server {
        url: String,
        /// The bearer token.
        token: Option<BoundSecret>,
        /// CA certificates (PEM).
        authority: Option<String>,
    },
}

/// Loads credentials, one attempt at a time, because files and exec plugins can hang.
pub(crate) struct CredentialsLoader {
    access: Access,
    secret_watch: SecretWatch,
    /// Shared by all sessions, so that new credentials do not end a delay.
    throttled: Throttled,
    running: Option<JoinHandle<Result<Session, String>>>,
}

impl CredentialsLoader {
    pub(crate) fn new(access: Access) -> Self {
        let secret_watch = match &access {
            Access::Secret { secret, .. } | Access::Server { token: Some(secret), .. } => {
                secret.watch()
            }
            _ => SecretWatch::default(),
        };
        Self { access, secret_watch, throttled: Throttled::default(), running: None }
    }

    /// Returns true once after the secret was added, replaced or removed.
    pub(crate) fn take_secret_change(&self) -> bool {
        self.secret_watch.take_change()
    }

    /// Builds a client without contacting the API server.
    ///
    /// # Errors
    ///
    /// Returns a message with the cause and the remedy.
    pub(crate) async fn read(&mut self) -> Result<Session, String> {
        let (access, throttled) = (&self.access, &self.throttled);
        let running = self.running.get_or_insert_with(|| {
            let (access, throttled) = (access.clone(), throttled.clone());
            spawn_blocking(move || access.settings()?.open(throttled))
        });
        let read = timeout(CREDENTIALS_TIMEOUT, running).await;
        let read = read.map_err(|_| "loading the credentials is taking too long; still waiting")?;
        self.running = None;
        read.unwrap_or_else(|crash| Err(format!("loading the credentials failed: {crash}")))
    }
}

impl Access {
    /// Returns true if this process runs in a pod, and so has a service account.
    pub(crate) fn is_in_pod() -> bool {
        env::var_os(IN_POD_ENV).is_some()
    }

    fn settings(self) -> Result<Settings, String> {
        let default_paths =
            || kubeconfig::default_paths(&env::var_os("KUBECONFIG").unwrap_or_default());
        match self {
            Self::Inferred if Self::is_in_pod() => Settings::in_pod(),
            Self::Inferred => Settings::of(&Kubeconfig::read(&default_paths())?.context(None)?),
            Self::File { path, context } => {
                let paths = path.map_or_else(default_paths, |path| vec![path]);
                Settings::of(&Kubeconfig::read(&paths)?.context(context.as_deref())?)
            }
            Self::Secret { url, secret: kubeconfig, context } => {
                secret::settings(&kubeconfig, &url, context.as_deref())
            }
            Self::Server { url, token, authority } => {
                let credentials = token.as_ref().map(Credentials::from_secret).transpose()?;
                let mut settings = Settings::new(&url, "the token in `token_secret`")?;
                settings.credentials = credentials.unwrap_or_default();
                settings.tls.ca = authority.map(String::into_bytes);
                // An entry of `secrets:` may be sent only to its allowed origins.
                settings.allows_kubelets = false;
                Ok(settings)
            }
        }
    }
}

/// The address of an API server, and everything that is needed to send it requests.
struct Settings {
    url: Url,
    tls: TlsOptions,
    server_name: Option<String>,
    proxy: Option<Intercept>,
    compression: bool,
    credentials: Credentials,
    /// Description of the credentials, for messages.
    description: String,
    /// Impersonation headers.
    headers: Vec<(String, String)>,
    /// True if the same credentials work for direct requests to kubelets, and may be sent there.
    allows_kubelets: bool,
}

impl Settings {
    fn new(server: &str, description: &str) -> Result<Self, String> {
        let url =
            Url::parse(server).map_err(|error| format!("`server` is not a valid URL: {error}"))?;
        if !["http", "https"].contains(&url.scheme()) {
            return Err("`server` is not an http or https URL".to_owned());
        }
        Ok(Self {
            url,
            tls: TlsOptions::default(),
            server_name: None,
            proxy: None,
            compression: true,
            credentials: Credentials::default(),
            description: description.to_owned(),
            headers: Vec::new(),
            allows_kubelets: true,
        })
    }

    fn in_pod() -> Result<Self, String> {
        let host = env::var(IN_POD_ENV).unwrap_or_default();
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let port = env::var("KUBERNETES_SERVICE_PORT").unwrap_or_default();
        let mut settings =
            Self::new(&format!("https://{host}:{port}"), "the pod's service account token")?;
        let missing = |error: String| {
            format!(
                "this pod has no service account token ({error}); set `automountServiceAccountToken`"
            )
        };
        let directory = Path::new(SERVICE_ACCOUNT);
        settings.credentials =
            Credentials::from_token_file(&directory.join("token")).map_err(missing)?;
        let authority = kubeconfig::read_file(&directory.join("ca.crt"));
        settings.tls.ca = Some(authority.map_err(|error| missing(format!("ca.crt: {error}")))?);
        Ok(settings)
    }

    fn of(&Context { name, cluster, user }: &Context<'_>) -> Result<Self, String> {
        let missing =
            || format!("the cluster of context {name:?} in the kubeconfig has no `server`");
        let server = cluster.text("server").ok_or_else(missing)?;
        let tls = TlsOptions {
            ca: cluster.data("certificate-authority")?,
            insecure_skip_verify: cluster.flag("insecure-skip-tls-verify"),
            ..TlsOptions::default()
        };
        let credentials = Credentials::of(user, cluster)?;
        let has_tls =
            tls.ca.is_some() || tls.insecure_skip_verify || credentials.identity.is_some();
        let scheme = match server.contains("://") {
            true => "",
            false if has_tls => "https://",
            false => "http://",
        };
        let description = format!("the credentials of context {name:?}");
        let mut settings =
            Self { tls, credentials, ..Self::new(&format!("{scheme}{server}"), &description)? };
        let uri = settings
            .base()
            .parse::<Uri>()
            .map_err(|error| format!("`server` is not a valid URL: {error}"))?;
        settings.proxy = connector::proxy_for(&uri, cluster.text("proxy-url"))?;
        settings.server_name = cluster.text("tls-server-name").map(str::to_owned);
        settings.compression = !cluster.flag("disable-compression");
        settings.headers = credentials::impersonation(user);
        // Kubelets do not support impersonation.
        settings.allows_kubelets = settings.proxy.is_none() && settings.headers.is_empty();
        settings.use_password_of_url();
        Ok(settings)
    }

    fn use_password_of_url(&mut self) {
        if let (Some(password), None) = (self.url.password(), &self.credentials.authorization) {
            let [user, password] = [self.url.username(), password]
                .map(|text| percent_decode_str(text).decode_utf8_lossy());
            self.credentials.authorization = Credentials::basic(&user, &password).authorization;
        }
    }

    /// Returns the URL without credentials and without a trailing slash.
    fn base(&self) -> String {
        let rest = &self.url[Position::BeforeHost..Position::AfterPath];
        format!("{}://{}", self.url.scheme(), rest.trim_end_matches('/'))
    }

    fn header_map(&self) -> Result<HeaderMap, String> {
        let authorization =
            self.credentials.authorization.as_deref().map(|value| ("authorization", value));
        let others = self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut headers = HeaderMap::new();
        for (name, value) in others.chain(authorization).chain([("user-agent", USER_AGENT)]) {
            let invalid = || {
                format!(
                    "{}: the {name} header would contain an invalid character",
                    self.description
                )
            };
            let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
            value.set_sensitive(name == "authorization");
            headers.append(HeaderName::from_bytes(name.as_bytes()).map_err(|_| invalid())?, value);
        }
        Ok(headers)
    }

    fn open(mut self, throttled: Throttled) -> Result<Session, String> {
        self.tls.client = self.credentials.identity.take();
        let (server_name, proxy) = (self.server_name.take(), self.proxy.take());
        let is_direct_tls = self.url.scheme() == "https" && proxy.is_none();
        let address = self.url.host_str().zip(self.url.port_or_known_default());
        let connector =
            Connector { tls: Arc::new(self.tls.config_with_typed_errors()?), server_name, proxy };
        let (base, headers, compression) = (self.base(), self.header_map()?, self.compression);
        let transport = Transport { base, connector, headers, compression, throttled };
        Ok(Session {
            server: self.base(),
            address: address.filter(|_| is_direct_tls).map(|(host, port)| format!("{host}:{port}")),
            kubelets: self.kubelets(&transport),
            client: transport.client(),
            expires_at: self.credentials.expires_at,
            certificate: self.certificate_expiry().filter(|_| !self.credentials.is_from_plugin),
            credentials: self.description,
        })
    }

    /// Kubelets must present a certificate from the cluster CA, even if verification is disabled for the API server.
    fn kubelets(&self, transport: &Transport) -> Option<Transport> {
        let mut transport = self.allows_kubelets.then(|| transport.clone())?;
        transport.connector.server_name = None;
        if self.tls.insecure_skip_verify {
            let verified = TlsOptions { insecure_skip_verify: false, ..self.tls.clone() };
            transport.connector.tls = Arc::new(verified.config_with_typed_errors().ok()?);
        }
        Some(transport)
    }

    fn certificate_expiry(&self) -> Option<WallTime> {
        let certificate = self.tls.client_certificate()?;
        let (_, read) = x509_parser::parse_x509_certificate(&certificate).ok()?;
        Some(WallTime(read.validity().not_after.timestamp().saturating_mul(1_000)))
    }
}
