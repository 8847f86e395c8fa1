//! HTTP client for receivers: Alertmanager's `http_config`, and the classification of responses.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use alerts::Outcome;
use client::{
    SecretString,
    error::with_blame,
    http::{Builder, ErrorKind, Proxy, attempt, describe, read_prefix, send},
    retry::retry_after,
    scrub::Redactor,
    tls::TlsOptions,
};
use endpoint::OAuth2;
use model::{
    Millis, WallTime,
    attempt::Attempt,
    decode::{texts, word},
    kind::Table,
};
use reqwest::{
    Client, Method, RequestBuilder,
    header::{HeaderMap, HeaderValue, LOCATION},
};
use serde_json::Value;
use url::Url;

use crate::{
    check::{check_file, expect, one_line},
    delivery,
    oauth2::{self, TokenSource},
    path, read,
};

/// Maximum number of response bytes that are read.
const MAX_RESPONSE_BYTES: usize = 64 * 1_024;
/// Shorter than the notification timeout, to distinguish an unreachable server from one that does not respond.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Upper bound for a retry delay requested by a receiver, in seconds.
const MAX_RETRY_AFTER_SECS: u64 = 3_600;

/// The part of a response that is searched for credentials. It is longer than the quote, which redaction shortens.
const MAX_REDACTED_BYTES: usize = 8 * 1_024;

/// The certificates and the key of [`Tls`], as text.
pub(crate) type Pems = [Option<SecretString>; 3];

/// HTTP client settings: credentials, TLS and proxy.
#[derive(Debug, Clone, Default)]
pub struct Http {
    basic_auth: Option<(String, Option<Secret>)>,
    authorization: Option<(String, Secret)>,
    pub(crate) oauth2: Option<Arc<OAuth2>>,
    headers: Vec<(String, Secret)>,
    pub(crate) tls: Tls,
    proxy: Option<(Url, String)>,
    proxy_from_environment: bool,
    proxy_headers: HeaderMap,
    no_redirects: bool,
    http1_only: bool,
    /// Replaces [`CONNECT_TIMEOUT`] for a receiver with a long `timeout`.
    connect_timeout: Option<Duration>,
    /// Cached client, and the certificates that it was built with.
    client: Arc<Mutex<Option<(Client, Pems)>>>,
}

/// Settings of `tls_config`.
#[derive(Clone, Default)]
pub(crate) struct Tls {
    /// CA certificates, client certificate and private key.
    pems: [Option<Secret>; 3],
    /// The options other than certificates.
    plain: TlsOptions,
}

#[derive(Debug, Clone)]
enum Secret {
    Inline(SecretString),
    File(PathBuf),
}

/// HTTP response of a receiver.
#[derive(Debug)]
pub struct HttpResponse {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: String,
    pub(crate) retry_after: Option<Millis>,
    redactor: Redactor,
}

/// Parses a server URL.
///
/// # Errors
///
/// Fails if the value is not an HTTP or HTTPS URL, or contains a template.
pub fn url(value: &Value) -> Result<Url, String> {
    let text = word(value)?;
    let url = Url::parse(&text)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https") && !text.contains("{{"));
    url.ok_or_else(|| {
        "expected a URL that begins with http:// or https:// and contains no template".to_owned()
    })
}

impl Secret {
    fn decode(table: &Table<'_>, keys: [&'static str; 2], base: &Path) -> Option<Self> {
        Self::decode_checked(table, keys, base, one_line)
    }

    fn decode_checked(
        table: &Table<'_>,
        [written, file]: [&'static str; 2],
        base: &Path,
        check: impl Fn(&str) -> Result<(), String>,
    ) -> Option<Self> {
        let (text, named) = (table.get::<String>(written), path(table, file, base));
        if text.is_some() && named.is_some() {
            table.problem(written, format!("write `{written}` or `{file}`, not both"));
        }
        if let Some(named) = &named {
            check_file(table, file, named, &check);
        }
        if let Some(Err(reason)) = text.as_deref().map(|text| check(text.trim())) {
            table.warn(written, reason);
        }
        text.map(|text| Self::Inline(text.into())).or(named.map(Self::File))
    }

    fn text(&self) -> Result<String, String> {
        match self {
            Self::Inline(text) => Ok(text.expose().to_owned()),
            Self::File(file) => read(file),
        }
    }
}

impl Tls {
    pub(crate) fn decode(table: &Table<'_>, base: &Path) -> Self {
        let keys = [
            (["ca", "ca_file"], "CERTIFICATE"),
            (["cert", "cert_file"], "CERTIFICATE"),
            (["key", "key_file"], "PRIVATE KEY"),
        ];
        let pems = keys.map(|(keys, label)| {
            let is_pem = |text: &str| {
                expect(text.contains(&format!("{label}-----")), &format!("a {label} in PEM format"))
            };
            Secret::decode_checked(table, keys, base, is_pem)
        });
        if pems[1].is_some() != pems[2].is_some() {
            table.problem("cert_file", "`cert_file` and `key_file` must be set together");
        }
        Self { pems, plain: endpoint::tls_options(table) }
    }

    /// Reads the certificate and key files.
    pub(crate) fn read_pems(&self) -> Result<Pems, String> {
        let [ca_pem, certificate, key] =
            self.pems.each_ref().map(|pem| pem.as_ref().map(Secret::text).transpose());
        Ok([ca_pem?, certificate?, key?].map(|pem| pem.map(SecretString::from)))
    }

    pub(crate) fn options(&self, pems: &Pems) -> TlsOptions {
        let [ca, certificate, key] =
            pems.each_ref().map(|pem| pem.as_ref().map(|pem| pem.expose().as_bytes().to_vec()));
        TlsOptions { ca, client: certificate.zip(key), ..self.plain.clone() }
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("pems", &self.pems).finish_non_exhaustive()
    }
}

impl Http {
    /// Decodes `http_config`, if present. Relative paths are resolved against `base`.
    #[must_use]
    pub fn decode(of: &Table<'_>, base: &Path) -> Option<Self> {
        let table = &of.table("http_config")?;
        let basic_auth = table.table("basic_auth").map(|basic| {
            (basic.value("username"), Secret::decode(&basic, ["password", "password_file"], base))
        });
        let authorization = table.table("authorization").map(|header| {
            Secret::decode(&header, ["credentials", "credentials_file"], base)
                .map(|secret| (header.value("type"), secret))
        });
        let bearer = Secret::decode(table, ["bearer_token", "bearer_token_file"], base)
            .map(|secret| ("Bearer".to_owned(), secret));
        let oauth2 = table.table("oauth2").and_then(|one| oauth2::decode(&one, base));
        if [basic_auth.is_some(), authorization.is_some(), bearer.is_some(), oauth2.is_some()]
            .into_iter()
            .filter(|is| *is)
            .count()
            > 1
        {
            table.problem(
                "authorization",
                "write one of `basic_auth`, `authorization`, `bearer_token` and `oauth2`",
            );
        }
        let headers = table.parse("http_headers", |all| headers(all, base)).unwrap_or_default();
        for (_, value) in &headers {
            if let Secret::File(file) = value {
                check_file(table, "http_headers", file, one_line);
            }
        }
        Some(Self {
            basic_auth,
            authorization: authorization.flatten().or(bearer),
            oauth2,
            headers,
            tls: Tls::decode(&table.section("tls_config"), base),
            proxy: table.parse("proxy_url", url).map(|url| (url, table.value("no_proxy"))),
            proxy_from_environment: table.value("proxy_from_environment"),
            proxy_headers: endpoint::proxy_headers(table),
            no_redirects: !table.value::<bool>("follow_redirects"),
            http1_only: !table.value::<bool>("enable_http2"),
            connect_timeout: None,
            client: Arc::default(),
        })
    }

    /// Gives connecting and the TLS handshake the extra time of a long `timeout`.
    pub(crate) fn with_timeout(self, timeout: Millis) -> Self {
        let connecting = timeout.as_duration().saturating_sub(CONNECT_TIMEOUT);
        if connecting <= CONNECT_TIMEOUT {
            return self;
        }
        Self { connect_timeout: Some(connecting), client: Arc::default(), ..self }
    }

    /// Builds a request with the credentials, except for [`Self::with_token`]. Blocks, because it reads files.
    ///
    /// # Errors
    ///
    /// Fails if a file is unusable. The error names the file.
    pub fn request(&self, method: Method, url: &str) -> Result<RequestBuilder, String> {
        Ok(self.request_factory()?(method, url))
    }

    /// Adds the OAuth 2.0 token to a request, if `oauth2` is set.
    ///
    /// # Errors
    ///
    /// Fails if the token endpoint issues no token.
    pub async fn with_token(&self, request: RequestBuilder) -> Result<RequestBuilder, String> {
        let Some(oauth2) = self.oauth2.clone() else { return Ok(request) };
        let tokens = TokenSource { oauth2, policy: None };
        let token = tokens.token(CONNECT_TIMEOUT).await;
        let token = token.map_err(|outcome| outcome.error().unwrap_or_default().to_owned())?;
        Ok(request.bearer_auth(token.value.expose()))
    }

    /// Discards the cached OAuth 2.0 token, so that the next request gets a new one.
    pub fn expire_token(&self) {
        if let Some(oauth2) = &self.oauth2 {
            oauth2.expire_token();
        }
    }

    /// Reads the files once, and returns a factory for requests.
    pub(crate) fn request_factory(
        &self,
    ) -> Result<impl Fn(Method, &str) -> RequestBuilder + Send + Sync + use<>, String> {
        let client = self.client()?;
        let basic = self
            .basic_auth
            .as_ref()
            .map(|(user, password)| {
                Ok::<_, String>((user.clone(), password.as_ref().map(Secret::text).transpose()?))
            })
            .transpose()?;
        let mut headers = self
            .headers
            .iter()
            .map(|(name, value)| Ok((name.clone(), value.text()?)))
            .collect::<Result<Vec<_>, String>>()?;
        if let Some((scheme, secret)) = &self.authorization {
            headers.push(("Authorization".to_owned(), format!("{scheme} {}", secret.text()?)));
        }
        Ok(move |method, url: &str| {
            let request =
                headers.iter().fold(client.request(method, url), |request, (name, value)| {
                    match HeaderValue::from_str(value) {
                        Ok(mut value) => {
                            value.set_sensitive(true);
                            request.header(name, value)
                        }
                        // The request fails when it is sent.
                        Err(_) => request.header(name, value),
                    }
                });
            basic.iter().fold(request, |request, (user, password)| {
                request.basic_auth(user, password.as_ref())
            })
        })
    }

    fn client(&self) -> Result<Client, String> {
        let (texts, mut known) =
            (self.tls.read_pems()?, self.client.lock().unwrap_or_else(PoisonError::into_inner));
        if let Some((client, _)) = known.as_ref().filter(|(_, previous)| *previous == texts) {
            return Ok(client.clone());
        }
        let client = self.builder(&texts)?.build().map_err(describe)?;
        Ok(known.insert((client, texts)).0.clone())
    }

    pub(crate) fn has_proxy(&self) -> bool {
        self.proxy.is_some()
            || self.proxy_from_environment
            || self.oauth2.as_deref().is_some_and(OAuth2::has_proxy)
    }

    pub(crate) fn builder(&self, pems: &Pems) -> Result<Builder, String> {
        let builder = Builder {
            // The sender of a notification applies the receiver's `timeout`.
            timeout: None,
            connect_timeout: Some(self.connect_timeout.unwrap_or(CONNECT_TIMEOUT)),
            user_agent: Some(concat!("Bellwether/", env!("CARGO_PKG_VERSION"))),
            proxy: match self.proxy.clone() {
                Some((url, no_proxy)) => Proxy::Url { url, no_proxy },
                None if self.proxy_from_environment => Proxy::Environment,
                None => Proxy::Direct,
            },
            proxy_headers: self.proxy_headers.clone(),
            max_redirects: if self.no_redirects { 0 } else { 4 },
            http1_only: self.http1_only,
            // Short, because the outcome is unknown if the server closes a connection just as it is reused.
            idle_timeout: Duration::from_secs(2),
            ..Builder::default()
        };
        builder.with_tls(&self.tls.options(pems))
    }
}

fn headers(all: &Value, base: &Path) -> Result<Vec<(String, Secret)>, String> {
    let (invalid, mut found) = (
        "expected headers such as {X-Team: {values: [shop]}}, with `values`, `secrets` or `files`",
        Vec::new(),
    );
    for (name, sources) in all.as_object().ok_or(invalid)? {
        name.parse::<reqwest::header::HeaderName>()
            .map_err(|_| format!("{name:?} is not a valid header name"))?;
        for (source, values) in sources.as_object().ok_or(invalid)? {
            for value in texts(values)? {
                found.push((
                    name.clone(),
                    match &**source {
                        "values" | "secrets" => Secret::Inline(value.into()),
                        "files" => Secret::File(base.join(value)),
                        _ => return Err(invalid.to_owned()),
                    },
                ));
            }
        }
    }
    Ok(found)
}

/// Sends a request, and returns the response regardless of its status.
///
/// # Errors
///
/// Fails if no response was received.
pub async fn call(request: RequestBuilder) -> Result<HttpResponse, Outcome> {
    let failed = |error: reqwest::Error| {
        let kind = ErrorKind::of(&error);
        let attempt = attempt(&error);
        let reason = with_blame(describe(error), Some(attempt));
        match kind {
            ErrorKind::InvalidRequest => Outcome::Refused(reason),
            ErrorKind::Connect => Outcome::NotSent(reason, None),
            ErrorKind::Timeout | ErrorKind::Interrupted => Outcome::Unknown(reason),
        }
    };
    delivery::record(None);
    let mut response = send(request).await.map_err(failed)?;
    delivery::record(Some(Attempt::of_status(response.status().as_u16())));
    let retry_after = retry_after(&response, WallTime(jiff::Timestamp::now().as_millisecond()));
    let mut redactor = Redactor::of(&response);
    redactor.add_secret_url(response.url());
    let body = match read_prefix(&mut response, MAX_RESPONSE_BYTES).await {
        Ok(body) => body,
        Err(error) if response.status().is_success() => {
            let reason = format!("the response is incomplete: {}", describe(error));
            return Err(Outcome::Inconclusive(reason));
        }
        Err(error) => return Err(failed(error)),
    };
    Ok(HttpResponse {
        status: response.status().as_u16(),
        headers: std::mem::take(response.headers_mut()),
        body: String::from_utf8_lossy(&body).into_owned(),
        retry_after: retry_after.map(|delay| retry_delay(delay.as_secs())),
        redactor,
    })
}

/// Clamps a retry delay requested by a receiver.
pub(crate) fn retry_delay(seconds: u64) -> Millis {
    Millis::from_secs(seconds.clamp(1, MAX_RETRY_AFTER_SECS))
}

impl HttpResponse {
    /// Returns the body as JSON, or null if it is not JSON.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// Returns the status and the start of the body, with secrets redacted.
    pub(crate) fn summary(&self) -> String {
        let body = self.body.trim_start();
        let body = self.redactor.redact(&body[..body.floor_char_boundary(MAX_REDACTED_BYTES)]);
        format!("HTTP {} {:.200}", self.status, body.trim().replace(char::is_control, " "))
            .trim_end()
            .to_owned()
    }

    /// Returns the text or number at a JSON pointer, unless it is empty.
    pub(crate) fn id_at(&self, pointer: &str) -> Option<String> {
        match self.json().pointer(pointer)? {
            Value::String(id) if !id.is_empty() => Some(id.clone()),
            Value::Number(id) => Some(id.to_string()),
            _ => None,
        }
    }

    /// True for HTML, which a channel's link or a proxy's sign-in page also serves with status 200.
    pub(crate) fn is_web_page(&self) -> bool {
        self.body.trim_start_matches('\u{feff}').trim_start().starts_with('<')
    }

    /// True if the body has one of the usual JSON fields for an error.
    pub(crate) fn reports_error(&self) -> bool {
        let json = self.json();
        let is_set = |field: &str| match &json[field] {
            Value::String(text) => !text.is_empty(),
            Value::Array(all) => !all.is_empty(),
            Value::Object(all) => !all.is_empty(),
            other => *other == true,
        };
        json["ok"] == false || is_set("error") || is_set("errors")
    }

    pub(crate) fn redirect_host(&self) -> Option<String> {
        let target = Url::parse(self.headers.get(LOCATION)?.to_str().ok()?).ok()?;
        target.host_str().map(str::to_owned)
    }

    /// Returns the response if its status is 2xx.
    ///
    /// # Errors
    ///
    /// Returns the outcome that the status implies for most servers.
    pub fn ensure_success(self) -> Result<Self, Outcome> {
        self.check_status()?;
        Ok(self)
    }

    pub(crate) fn check_status(&self) -> Result<(), Outcome> {
        match self.status {
            200..300 => Ok(()),
            // A gateway forwarded the request but got no response.
            502 | 504 => Err(Outcome::Unknown(self.summary())),
            408 | 425 | 429 | 500.. => Err(Outcome::NotSent(self.summary(), self.retry_after)),
            _ => Err(Outcome::Refused(self.summary())),
        }
    }
}
