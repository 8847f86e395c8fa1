//! Decodes URLs, and the keys of Prometheus's `http_config`. No file is opened here.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use client::{http::Proxy, tls::TlsOptions};
use model::kind::{CustomType, Key, PATH, SCALAR, SCALARS, Table, ValueType};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use serde_json::{Value, json};
use url::Url;

use super::{LABELS, SettingsContext, labels};
use crate::{
    Endpoint,
    endpoint::{Auth, HttpAccess, OAuth2, Secret},
};

const MAX_HEADERS: usize = 100;

/// Declares these keys, followed by those that [`access`] reads.
macro_rules! with_http_keys {
    ($($key:expr),* $(,)?) => {{
        use $crate::settings::access as http_keys;
        &[
            $($key,)*
            http_keys::BASIC_AUTH,
            http_keys::AUTHORIZATION,
            http_keys::BEARER_TOKEN,
            http_keys::BEARER_TOKEN_FILE,
            http_keys::BEARER_TOKEN_SECRET,
            http_keys::OAUTH2,
            http_keys::TLS_CONFIG,
            http_keys::HEADERS,
            http_keys::HTTP_HEADERS,
            http_keys::FOLLOW_REDIRECTS,
            http_keys::ENABLE_HTTP2,
            http_keys::PROXY_URL,
            http_keys::NO_PROXY,
            http_keys::PROXY_FROM_ENVIRONMENT,
            http_keys::PROXY_CONNECT_HEADER,
        ]
    }};
}
pub(super) use with_http_keys;

/// Validated by [`url`].
pub(super) const HTTP_URL: ValueType = ValueType::Custom(&CustomType {
    read: |value| url(value).map(|_| value.clone()),
    schema: || json!({"title": "URL", "type": "string"}),
});
const TLS_VERSION: ValueType =
    ValueType::OneOf("TLS version", &["TLS10", "TLS11", "TLS12", "TLS13"]);

/// Declares `NAME_secret`. The configuration replaces it with `NAME` or `NAME_file` before this crate decodes it.
const fn named(name: &'static str) -> Key {
    Key::new(name, SCALAR, "Like the preceding key, with the name of a secret.")
}

pub(super) const URL: Key = Key::new("url", HTTP_URL, "URL of the server.").required();
pub(super) const BASIC_AUTH: Key = Key::new(
    "basic_auth",
    ValueType::Object(&[
        Key::new("username", SCALAR, "User name."),
        Key::new("username_file", PATH, "File that contains the user name."),
        named("username_secret"),
        Key::new("password", SCALAR, "Password."),
        Key::new("password_file", PATH, "File that contains the password."),
        named("password_secret"),
    ]),
    "HTTP basic authentication.",
);
pub(super) const AUTHORIZATION: Key = Key::new(
    "authorization",
    ValueType::Object(&[
        Key::new("type", ValueType::Text(100), "Authentication scheme.").defaults_to("Bearer"),
        Key::new("credentials", SCALAR, "Token."),
        Key::new(
            "credentials_file",
            PATH,
            "File that contains the token. It is read for each request.",
        ),
        named("credentials_secret"),
    ]),
    "Token authentication.",
);
pub(super) const BEARER_TOKEN: Key =
    Key::new("bearer_token", SCALAR, "Short for `authorization.credentials`.");
pub(super) const BEARER_TOKEN_FILE: Key =
    Key::new("bearer_token_file", PATH, "Short for `authorization.credentials_file`.");
pub(super) const BEARER_TOKEN_SECRET: Key = named("bearer_token_secret");
pub(super) const OAUTH2: Key = Key::new(
    "oauth2",
    ValueType::Object(&[
        Key::new("client_id", SCALAR, "Client id.").required(),
        Key::new("client_secret", SCALAR, "Client secret."),
        Key::new("client_secret_file", PATH, "File that contains the client secret."),
        named("client_secret_secret"),
        Key::new("token_url", HTTP_URL, "URL of the token endpoint.").required(),
        Key::new("scopes", SCALARS, "Scopes to request."),
        Key::new("endpoint_params", LABELS, "Additional parameters of the token request."),
        TLS_CONFIG,
        PROXY_URL,
        NO_PROXY,
        PROXY_FROM_ENVIRONMENT,
        PROXY_CONNECT_HEADER,
    ]),
    "OAuth 2.0 with the client credentials grant.",
);
pub(super) const TLS_CONFIG: Key = Key::new(
    "tls_config",
    ValueType::Object(&[
        Key::new(
            "ca_file",
            PATH,
            "CA certificates (PEM) used to verify the server instead of the system's.",
        ),
        named("ca_secret"),
        Key::new("ca", SCALAR, "Like `ca_file`, as text."),
        Key::new("cert_file", PATH, "Client certificate (PEM)."),
        named("cert_secret"),
        Key::new("cert", SCALAR, "Like `cert_file`, as text."),
        Key::new("key_file", PATH, "Private key (PEM) of the client certificate."),
        named("key_secret"),
        Key::new("key", SCALAR, "Like `key_file`, as text."),
        Key::new("server_name", SCALAR, "Name in the server's certificate. Defaults to the host."),
        Key::new("insecure_skip_verify", ValueType::Bool, "Accept any server certificate.")
            .defaults_to("false"),
        Key::new(
            "min_version",
            TLS_VERSION,
            "Oldest TLS version. Versions before 1.2 are never used.",
        ),
        Key::new("max_version", TLS_VERSION, "Newest TLS version."),
    ]),
    "TLS settings.",
);
pub(super) const HEADERS: Key =
    Key::new("headers", LABELS, "Additional request headers, such as X-Scope-OrgID.");
pub(super) const HTTP_HEADERS: Key = Key::new(
    "http_headers",
    ValueType::Map(
        MAX_HEADERS,
        &ValueType::Object(&[
            Key::new("values", SCALARS, "Values of the header."),
            Key::new("secrets", SCALARS, "Secret values of the header."),
            Key::new("files", SCALARS, "Files that contain one value each."),
        ]),
    ),
    "Additional request headers, by name.",
);
pub(super) const FOLLOW_REDIRECTS: Key =
    Key::new("follow_redirects", ValueType::Bool, "Follow redirects.").defaults_to("true");
pub(super) const ENABLE_HTTP2: Key =
    Key::new("enable_http2", ValueType::Bool, "Offer HTTP/2 with TLS.").defaults_to("true");
pub(super) const PROXY_URL: Key = Key::new("proxy_url", HTTP_URL, "URL of an HTTP proxy.");
pub(super) const NO_PROXY: Key = Key::new(
    "no_proxy",
    SCALAR,
    "Domains, addresses and networks to reach without `proxy_url`, separated by commas.",
);
pub(super) const PROXY_FROM_ENVIRONMENT: Key = Key::new(
    "proxy_from_environment",
    ValueType::Bool,
    "Use the variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY.",
)
.defaults_to("false");
pub(super) const PROXY_CONNECT_HEADER: Key = Key::new(
    "proxy_connect_header",
    ValueType::Map(MAX_HEADERS, &SCALARS),
    "Headers for `proxy_url`, each with a list of values.",
);

pub(super) const ENDPOINT: &[Key] = with_http_keys![URL];

pub(super) fn url(value: &Value) -> Result<Url, String> {
    let url = value.as_str().and_then(|text| Url::parse(text).ok());
    url.filter(|url| matches!(url.scheme(), "http" | "https"))
        .ok_or_else(|| "expected a URL that begins with http:// or https://".to_owned())
}

fn file(table: &Table<'_>, key: &str, context: &SettingsContext<'_>) -> Option<PathBuf> {
    table.get::<String>(key).map(|written| resolve(table, key, &written, context))
}

/// A missing file is only a warning, because each request reads it again.
fn resolve(table: &Table<'_>, key: &str, written: &str, context: &SettingsContext<'_>) -> PathBuf {
    let path = (context.resolve_path)(&table.at(key), written);
    if let Err(error) = path.metadata() {
        table.warn(
            key,
            format!("cannot read {}: {error}; requests fail until it exists", path.display()),
        );
    }
    path
}

fn text(table: &Table<'_>, key: &str) -> Option<String> {
    table.get::<String>(key).filter(|text| !text.is_empty())
}

/// Reads `key` or `key_file`.
fn secret(table: &Table<'_>, key: &str, context: &SettingsContext<'_>) -> Option<Secret> {
    let (inline, file) = (text(table, key), file(table, &format!("{key}_file"), context));
    if inline.is_some() && file.is_some() {
        table.problem(key, format!("set either `{key}` or `{key}_file`"));
    }
    let named = format!("{key}_secret");
    if table.raw(&named).is_some() {
        table.problem(&named, format!("secrets cannot be named here; use `{key}_file`"));
    }
    file.map(Secret::File).or(inline.map(Secret::Inline))
}

fn header(
    table: &Table<'_>,
    key: &str,
    name: &str,
    value: &str,
) -> Option<(HeaderName, HeaderValue)> {
    let header = name.parse().ok().zip(value.parse().ok());
    if header.is_none() {
        table.problem(key, format!("{name:?} cannot be sent as a header"));
    }
    header
}

fn headers(table: &Table<'_>, context: &SettingsContext<'_>) -> Vec<(HeaderName, Secret)> {
    let inline = |key: &str, name: &str, value: &str| {
        header(table, key, name, value).map(|(name, _)| (name, Secret::Inline(value.to_owned())))
    };
    let plain = table.parse("headers", labels).unwrap_or_default();
    let mut all: Vec<_> =
        plain.iter().filter_map(|(name, value)| inline("headers", name, value)).collect();
    for (name, one) in table.entries("http_headers") {
        let values = ["values", "secrets"].map(|key| one.value::<Vec<String>>(key)).concat();
        all.extend(values.iter().filter_map(|value| inline("http_headers", name, value)));
        for written in one.value::<Vec<String>>("files") {
            let file = Secret::File(resolve(&one, "files", &written, context));
            all.extend(header(table, "http_headers", name, "").map(|(name, _)| (name, file)));
        }
    }
    all
}

fn oauth2(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Auth> {
    let scope = table.value::<Vec<String>>("scopes").join(" ");
    let extra = table.parse("endpoint_params", labels).unwrap_or_default();
    let standard = [("grant_type", "client_credentials"), ("scope", &*scope)];
    let params = series::Labels::of(standard.into_iter().chain(extra.iter()));
    Some(Auth::OAuth2(Arc::new(OAuth2 {
        client_secret: secret(table, "client_secret", context),
        params: params.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        access: transport(table, context),
        token: tokio::sync::Mutex::default(),
        client_id: table.get("client_id")?,
        token_url: table.parse("token_url", url)?,
    })))
}

fn auth(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Auth> {
    let (basic, authorization) = (table.section("basic_auth"), table.section("authorization"));
    let (user, password) =
        (secret(&basic, "username", context), secret(&basic, "password", context));
    let all = [
        table.table("oauth2").and_then(|one| oauth2(&one, context)),
        secret(table, "bearer_token", context).map(|token| Auth::Token("Bearer".into(), token)),
        secret(&authorization, "credentials", context)
            .map(|token| Auth::Token(authorization.value("type"), token)),
        (user.is_some() || password.is_some()).then(|| Auth::Basic(user, password)),
    ];
    let keys = ["oauth2", "bearer_token", "authorization", "basic_auth"];
    let mut set = keys.into_iter().zip(all).filter_map(|(key, auth)| Some((key, auth?)));
    let (used, auth) = set.next()?;
    set.for_each(|(key, _)| table.warn(key, format!("it has no effect, because `{used}` is set")));
    Some(auth)
}

fn proxy(table: &Table<'_>) -> Option<Proxy> {
    match (table.parse("proxy_url", url), table.value::<bool>("proxy_from_environment")) {
        (None, is_set) => is_set.then_some(Proxy::Environment),
        (Some(url), is_set) => {
            if is_set {
                table.problem("proxy_url", "set either `proxy_url` or `proxy_from_environment`");
            }
            Some(Proxy::Url { url, no_proxy: table.value("no_proxy") })
        }
    }
}

fn tls_options(tls: &Table<'_>) -> TlsOptions {
    let (min, max) = (text(tls, "min_version"), text(tls, "max_version"));
    let (no_tls12, no_tls13) =
        (min.is_some_and(|min| min == "TLS13"), max.as_ref().is_some_and(|max| max != "TLS13"));
    if no_tls13 && (no_tls12 || max.is_some_and(|max| max != "TLS12")) {
        tls.problem("max_version", "it must be at least TLS12, and at least `min_version`");
    }
    TlsOptions {
        server_name: text(tls, "server_name"),
        insecure_skip_verify: tls.value("insecure_skip_verify"),
        no_tls12,
        no_tls13,
        ..TlsOptions::default()
    }
}

/// Decodes the keys for TLS and proxies.
fn transport(table: &Table<'_>, context: &SettingsContext<'_>) -> HttpAccess {
    let tls = table.section("tls_config");
    let (certificate, key) = (secret(&tls, "cert", context), secret(&tls, "key", context));
    if certificate.is_some() != key.is_some() {
        tls.reject("a client certificate needs both `cert_file` and `key_file`");
    }
    let for_proxy: BTreeMap<String, Vec<String>> = table.value("proxy_connect_header");
    let for_proxy = for_proxy.iter().flat_map(|(name, values)| {
        values.iter().filter_map(move |value| header(table, "proxy_connect_header", name, value))
    });
    HttpAccess {
        tls: tls_options(&tls),
        ca: secret(&tls, "ca", context),
        identity: certificate.zip(key),
        proxy: proxy(table),
        proxy_headers: for_proxy.collect::<HeaderMap>(),
        ..HttpAccess::default()
    }
}

/// Decodes the keys that [`with_http_keys`] adds.
pub(super) fn access(table: &Table<'_>, context: &SettingsContext<'_>) -> HttpAccess {
    HttpAccess {
        auth: auth(table, context),
        headers: headers(table, context),
        no_redirects: !table.value::<bool>("follow_redirects"),
        http1_only: !table.value::<bool>("enable_http2"),
        ..transport(table, context)
    }
}

pub(super) fn endpoint(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Endpoint> {
    Endpoint::decode(table, "url", context)
}

impl Endpoint {
    /// The type of the key that holds the URL.
    pub const URL_TYPE: ValueType = HTTP_URL;
    /// The keys for credentials, headers, TLS and proxies.
    pub const HTTP_KEYS: &[Key] = with_http_keys![];

    /// Decodes the URL at `url_key`, and [`Self::HTTP_KEYS`].
    #[must_use]
    pub fn decode(table: &Table<'_>, url_key: &str, context: &SettingsContext<'_>) -> Option<Self> {
        let http_access = access(table, context);
        let url = table.parse(url_key, url)?;
        if url.password().is_some() && !context.is_prometheus_file {
            table.problem(url_key, "the URL must not contain a password; use `basic_auth`");
        }
        Some(Self { url, access: http_access })
    }
}
