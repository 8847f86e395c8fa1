//! Loads the API server's address and credentials from a kubeconfig, a service account or a token.

use std::{env, fs, io, path::PathBuf, time::Duration};

use kube::{
    Client, Config,
    client::{AuthError, ConfigExt},
    config::{AuthInfo, ExecConfig, ExecInteractiveMode, Kubeconfig, KubeconfigError},
};
use model::WallTime;
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::timeout,
};
use url::Url;

use crate::{api_error::cause, session::Session};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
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
    /// An API server URL.
    Server {
        url: String,
        /// Path of the bearer token file.
        token: Option<PathBuf>,
        /// CA certificates (PEM).
        authority: Option<String>,
    },
}

/// Loads credentials, one attempt at a time, because files and exec plugins can hang.
pub(crate) struct CredentialsLoader {
    access: Access,
    running: Option<JoinHandle<Result<Session, String>>>,
}

impl CredentialsLoader {
    pub(crate) fn new(access: Access) -> Self {
        Self { access, running: None }
    }

    /// Builds a client without contacting the API server.
    ///
    /// # Errors
    ///
    /// Returns a message with the cause and the remedy.
    pub(crate) async fn read(&mut self) -> Result<Session, String> {
        let access = &self.access;
        let running = self.running.get_or_insert_with(|| {
            let access = access.clone();
            spawn_blocking(move || access.open())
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

    fn open(self) -> Result<Session, String> {
        let is_secret = matches!(self, Self::Server { .. });
        let (mut config, credentials) = self.config()?;
        // The built-in retry would hide errors for minutes; `watch.rs` retries instead.
        config.default_retry = false;
        config.connect_timeout = Some(CONNECT_TIMEOUT);
        read_token(&mut config.auth_info)?;
        if let Some(exec) = &mut config.auth_info.exec {
            exec.interactive_mode = Some(ExecInteractiveMode::Never);
        }
        let server = config.cluster_url.to_string().trim_end_matches('/').to_owned();
        let address = address(&config);
        // An entry of `secrets:` may be sent only to its allowed origins, so not to kubelets.
        let kubelets = if is_secret { None } else { kubelet_config(&config) };
        let exec = config.auth_info.exec.clone();
        let certificate = if exec.is_some() { None } else { client_certificate_expiry(&config) };
        let client = Client::try_from(config)
            .map_err(|error| describe_client_error(&error, exec.as_ref()))?;
        let expires_at = client.valid_until().map(|end| WallTime(end.as_millisecond()));
        Ok(Session { client, server, address, kubelets, credentials, expires_at, certificate })
    }

    /// Returns the client configuration and a description of its credentials for messages.
    fn config(self) -> Result<(Config, String), String> {
        match self {
            Self::Inferred if Self::is_in_pod() => {
                let config = Config::incluster().map_err(|error| {
                    format!("this pod has no service account token ({error}); set `automountServiceAccountToken`")
                })?;
                Ok((config, "the pod's service account token".to_owned()))
            }
            Self::Inferred => from_kubeconfig(None, None),
            Self::File { path, context } => from_kubeconfig(path, context),
            Self::Server { url, token, authority } => {
                let url =
                    url.parse().map_err(|error| format!("`server` is not a valid URL: {error}"))?;
                let mut config = Config::new(url);
                config.auth_info.token_file = token.map(|path| path.display().to_string());
                config.root_cert = authority.as_deref().map(certificates).transpose()?;
                Ok((config, "the token in `token_secret`".to_owned()))
            }
        }
    }
}

/// Reads a kubeconfig and selects a context.
fn from_kubeconfig(
    path: Option<PathBuf>,
    context: Option<String>,
) -> Result<(Config, String), String> {
    let read = path.map_or_else(Kubeconfig::read, Kubeconfig::read_from);
    let mut file = read.map_err(|error| describe_kubeconfig_error(&error))?;
    let names = file.contexts.iter().map(|context| context.name.as_str());
    let names = names.collect::<Vec<_>>().join(", ");
    let has = if names.is_empty() {
        "it has no contexts".to_owned()
    } else {
        format!("available: {names}")
    };
    let Some(name) = context.or(file.current_context) else {
        return Err(format!("the kubeconfig has no current context; set `context` ({has})"));
    };
    if !file.contexts.iter().any(|context| context.name == name) {
        return Err(format!("the kubeconfig has no context {name:?} ({has})"));
    }
    let credentials = format!("the credentials of context {name:?}");
    file.current_context = Some(name);
    Ok((Config::try_from(file).map_err(|error| describe_kubeconfig_error(&error))?, credentials))
}

/// Trims the token: kube sends a token file verbatim, including a trailing newline. A trimmed file is read again only
/// after the token is rejected.
fn read_token(info: &mut AuthInfo) -> Result<(), String> {
    let Some(path) = &info.token_file else { return Ok(()) };
    let contents = fs::read_to_string(path)
        .map_err(|error| format!("the token file {path} cannot be read: {error}"))?;
    let token = contents.trim();
    if token.is_empty() {
        return Err(format!("the token file {path} is empty"));
    }
    if token.len() != contents.len() {
        (info.token, info.token_file) = (Some(token.to_owned().into()), None);
    }
    Ok(())
}

fn certificates(pem: &str) -> Result<Vec<Vec<u8>>, String> {
    let read = client::tls::strict_certificates(pem.as_bytes());
    let read = read.map_err(|_| "`certificate_authority` does not contain a PEM certificate")?;
    Ok(read.iter().map(|der| der.to_vec()).collect())
}

fn address(config: &Config) -> Option<String> {
    let url = Url::parse(&config.cluster_url.to_string()).ok();
    let url = url.filter(|url| url.scheme() == "https" && config.proxy_url.is_none())?;
    Some(format!("{}:{}", url.host_str()?, url.port_or_known_default()?))
}

/// Returns the configuration for calling kubelets with the same credentials, if possible. Kubelets must present a
/// certificate from the cluster CA, even if verification is disabled for the API server.
fn kubelet_config(config: &Config) -> Option<Config> {
    let info = &config.auth_info;
    // An exec plugin would have to run for each kubelet, and kubelets do not support impersonation.
    let is_plain =
        info.exec.is_none() && info.auth_provider.is_none() && info.impersonate.is_none();
    if !is_plain || config.proxy_url.is_some() {
        return None;
    }
    let mut config = config.clone();
    (config.accept_invalid_certs, config.tls_server_name) = (false, None);
    Some(config)
}

/// Returns the expiry time of the kubeconfig's client certificate.
fn client_certificate_expiry(config: &Config) -> Option<WallTime> {
    let resolver = config.rustls_client_config().ok()?.client_auth_cert_resolver;
    let displayed = resolver.resolve(&[], &[])?;
    let (_, read) = x509_parser::parse_x509_certificate(displayed.cert.first()?).ok()?;
    Some(WallTime(read.validity().not_after.timestamp().saturating_mul(1_000)))
}

/// Describes a kubeconfig error without leaking secrets: the parser's own message would quote whole lines.
fn describe_kubeconfig_error(error: &KubeconfigError) -> String {
    match error {
        KubeconfigError::ReadConfig(reason, path) if reason.kind() == io::ErrorKind::NotFound => {
            format!("there is no kubeconfig at {}; set `kubeconfig_file`", path.display())
        }
        KubeconfigError::ReadConfig(reason, path) => {
            format!("the kubeconfig {} cannot be read: {reason}", path.display())
        }
        KubeconfigError::Parse(reason) => match reason.location() {
            Some(place) => format!("the kubeconfig is malformed in line {}", place.line()),
            None => "the kubeconfig is malformed".to_owned(),
        },
        KubeconfigError::LoadClusterOfContext(name) => {
            format!(
                "the kubeconfig does not define the cluster {name:?} that its context refers to"
            )
        }
        other => format!("the kubeconfig is invalid: {other}"),
    }
}

/// Describes an error from building the client.
fn describe_client_error(error: &kube::Error, exec: Option<&ExecConfig>) -> String {
    let program = exec.and_then(|exec| exec.command.as_deref()).unwrap_or_default();
    match cause::<AuthError>(error) {
        Some(AuthError::AuthExecStart(reason)) if reason.kind() == io::ErrorKind::NotFound => {
            let hint = exec.and_then(|exec| exec.install_hint.as_deref()).unwrap_or_default();
            format!(
                "the kubeconfig uses the exec plugin {program:?}, which is not installed on this node. {hint}"
            )
        }
        Some(AuthError::AuthExecRun { cmd, out }) => {
            // The plugin's stdout may contain credentials, so quote only stderr.
            let message = String::from_utf8_lossy(&out.stderr);
            let last = message.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
            format!("the kubeconfig's exec plugin {cmd:?} failed ({}): {last}", out.status)
        }
        Some(AuthError::AuthExecParse(_)) => {
            format!(
                "the kubeconfig's exec plugin {program:?} returned credentials that cannot be read"
            )
        }
        _ => format!("the credentials are unusable: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Loads a kubeconfig with this user.
    async fn read(user: Value, context: Option<&str>) -> Result<Session, String> {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let path = directory.path().join("config");
        let file = json!({
            "clusters": [{"name": "c", "cluster": {"server": "http://127.0.0.1:1"}}],
            "users": [{"name": "u", "user": user}],
            "contexts": [
                {"name": "prod", "context": {"cluster": "c", "user": "u"}},
                {"name": "test", "context": {"cluster": "gone", "user": "u"}},
            ],
        });
        fs::write(&path, file.to_string()).expect("the file can be written");
        let context = context.map(str::to_owned);
        CredentialsLoader::new(Access::File { path: Some(path), context }).read().await
    }

    async fn load_error(user: Value, context: Option<&str>) -> String {
        read(user, context).await.err().expect("loading fails")
    }

    #[tokio::test]
    async fn kubeconfig_errors_list_the_available_contexts() {
        for (context, expected) in [
            (None, "the kubeconfig has no current context; set `context` (available: prod, test)"),
            (Some("dev"), "the kubeconfig has no context \"dev\" (available: prod, test)"),
            (
                Some("test"),
                "the kubeconfig does not define the cluster \"gone\" that its context refers to",
            ),
        ] {
            assert_eq!(load_error(json!({}), context).await, expected);
        }
        let path = PathBuf::from("/nowhere/config");
        let none =
            CredentialsLoader::new(Access::File { path: Some(path), context: None }).read().await;
        let expected = "there is no kubeconfig at /nowhere/config; set `kubeconfig_file`";
        assert_eq!(none.err().as_deref(), Some(expected));
    }

    #[tokio::test]
    async fn failing_exec_plugin_is_named() {
        let version = "client.authentication.k8s.io/v1";
        let absent = json!({"exec": {"apiVersion": version, "command": "no-such-login", "installHint": "Get it."}});
        let message = load_error(absent, Some("prod")).await;
        assert!(
            message.ends_with("\"no-such-login\", which is not installed on this node. Get it."),
            "{message}"
        );
        let script = "echo token-1234; echo 'you are logged out' >&2; exit 3";
        let failing =
            json!({"exec": {"apiVersion": version, "command": "sh", "args": ["-c", script]}});
        let message = load_error(failing, Some("prod")).await;
        assert!(message.ends_with("(exit status: 3): you are logged out"), "{message}");
        assert!(!message.contains("1234"), "{message}");
    }

    #[tokio::test]
    async fn a_malformed_kubeconfig_is_not_quoted() {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let path = directory.path().join("config");
        fs::write(&path, "users:\n- user: {token: hunter2, token: [}\n")
            .expect("the file can be written");
        let access = Access::File { path: Some(path), context: None };
        let message =
            CredentialsLoader::new(access).read().await.err().expect("the kubeconfig is malformed");
        assert_eq!(message, "the kubeconfig is malformed in line 2");
    }
}
