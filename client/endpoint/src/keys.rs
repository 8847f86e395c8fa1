//! The keys of Prometheus's `http_config`.

#![allow(missing_docs, reason = "each key has its description")]

use std::collections::BTreeMap;

use model::{
    decode::word,
    kind::{CustomType, Key, PATH, SCALAR, SCALARS, ValueType},
    redact::Secrecy,
};
use serde_json::{Value, json};
use url::Url;

const MAX_HEADERS: usize = 100;

/// Declares these keys, followed by [`ALL`].
#[macro_export]
macro_rules! with_http_keys {
    ($($key:expr),* $(,)?) => {{
        use $crate::keys as http_keys;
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

/// The keys that [`crate::decode()`] reads.
pub const ALL: &[Key] = with_http_keys![];

/// Validated by [`url()`].
pub const HTTP_URL: ValueType = ValueType::Custom(&CustomType {
    read: |value| url(value).map(|_| value.clone()),
    schema: || json!({"title": "URL", "type": "string"}),
});
const TLS_VERSION: ValueType =
    ValueType::OneOf("TLS version", &["TLS10", "TLS11", "TLS12", "TLS13"]);

/// Declares `NAME_secret`.
const fn named(name: &'static str) -> Key {
    Key::new(name, SCALAR, "Like the preceding key, with the name of a secret.")
}

pub const BASIC_AUTH: Key = Key::new(
    "basic_auth",
    ValueType::Object(&[
        Key::new("username", SCALAR, "User name."),
        Key::new("username_file", PATH, "File that contains the user name."),
        named("username_secret"),
        Key::new("password", SCALAR, "Password.").secret(),
        Key::new("password_file", PATH, "File that contains the password."),
        named("password_secret"),
    ]),
    "HTTP basic authentication.",
);
pub const AUTHORIZATION: Key = Key::new(
    "authorization",
    ValueType::Object(&[
        Key::new("type", ValueType::Text(100), "Authentication scheme.").defaults_to("Bearer"),
        Key::new("credentials", SCALAR, "Token.").secret(),
        Key::new(
            "credentials_file",
            PATH,
            "File that contains the token. It is read for each request.",
        ),
        named("credentials_secret"),
    ]),
    "Token authentication.",
);
pub const BEARER_TOKEN: Key =
    Key::new("bearer_token", SCALAR, "Short for `authorization.credentials`.").secret();
pub const BEARER_TOKEN_FILE: Key =
    Key::new("bearer_token_file", PATH, "Short for `authorization.credentials_file`.");
pub const BEARER_TOKEN_SECRET: Key = named("bearer_token_secret");
pub const OAUTH2: Key = Key::new(
    "oauth2",
    ValueType::Object(&[
        Key::new("client_id", SCALAR, "Client id.").required(),
        Key::new("client_secret", SCALAR, "Client secret.").secret(),
        Key::new("client_secret_file", PATH, "File that contains the client secret."),
        named("client_secret_secret"),
        Key::new("token_url", HTTP_URL, "URL of the token endpoint.")
            .holding(Secrecy::SecretQuery)
            .required(),
        Key::new("scopes", SCALARS, "Scopes to request."),
        Key::new("endpoint_params", LABELS, "Additional parameters of the token request.").secret(),
        TLS_CONFIG,
        PROXY_URL,
        NO_PROXY,
        PROXY_FROM_ENVIRONMENT,
        PROXY_CONNECT_HEADER,
    ]),
    "OAuth 2.0 with the client credentials grant.",
);
pub const TLS_CONFIG: Key = Key::new(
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
        Key::new("key", SCALAR, "Like `key_file`, as text.").secret(),
        SERVER_NAME,
        Key::new("insecure_skip_verify", ValueType::Bool, "Accept any server certificate.")
            .defaults_to("false"),
        MIN_VERSION,
        MAX_VERSION,
    ]),
    "TLS settings.",
);
pub const SERVER_NAME: Key =
    Key::new("server_name", SCALAR, "Name in the server's certificate. Defaults to the host.");
pub const MIN_VERSION: Key =
    Key::new("min_version", TLS_VERSION, "Oldest TLS version. Versions before 1.2 are never used.");
pub const MAX_VERSION: Key = Key::new("max_version", TLS_VERSION, "Newest TLS version.");
pub const HEADERS: Key =
    Key::new("headers", LABELS, "Additional request headers, such as X-Scope-OrgID.").free_text();
pub const HTTP_HEADERS: Key = Key::new(
    "http_headers",
    ValueType::Map(
        MAX_HEADERS,
        &ValueType::Object(&[
            Key::new("values", SCALARS, "Values of the header.").secret(),
            Key::new("secrets", SCALARS, "Secret values of the header.").secret(),
            Key::new("files", SCALARS, "Files that contain one value each."),
        ]),
    ),
    "Additional request headers, by name.",
);
pub const FOLLOW_REDIRECTS: Key =
    Key::new("follow_redirects", ValueType::Bool, "Follow redirects.").defaults_to("true");
pub const ENABLE_HTTP2: Key =
    Key::new("enable_http2", ValueType::Bool, "Offer HTTP/2 with TLS.").defaults_to("true");
pub const PROXY_URL: Key =
    Key::new("proxy_url", HTTP_URL, "URL of an HTTP proxy.").holding(Secrecy::Urls);
pub const NO_PROXY: Key = Key::new(
    "no_proxy",
    SCALAR,
    "Domains, addresses and networks to reach without `proxy_url`, separated by commas.",
);
pub const PROXY_FROM_ENVIRONMENT: Key = Key::new(
    "proxy_from_environment",
    ValueType::Bool,
    "Use the variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY.",
)
.defaults_to("false");
pub const PROXY_CONNECT_HEADER: Key = Key::new(
    "proxy_connect_header",
    ValueType::Map(MAX_HEADERS, &SCALARS),
    "Headers for `proxy_url`, each with a list of values.",
)
.secret();

/// Validated by [`labels`].
pub const LABELS: ValueType = ValueType::Custom(&CustomType {
    read: |value| labels(value).map(|_| value.clone()),
    schema: || json!({"title": "map of strings", "type": "object"}),
});

/// Reads a map of strings.
///
/// # Errors
/// The value is something else.
pub fn labels(value: &Value) -> Result<BTreeMap<String, String>, String> {
    match value {
        Value::Null => Ok(BTreeMap::new()),
        Value::Object(all) => all
            .iter()
            // As in Prometheus, a label without a value is no label.
            .filter(|(_, value)| !value.is_null() && *value != "")
            .map(|(name, value)| Ok((name.clone(), word(value)?)))
            .collect(),
        _ => Err("expected labels, such as {team: shop}".to_owned()),
    }
}

/// Reads a URL.
///
/// # Errors
/// It is not an http or https URL.
pub fn url(value: &Value) -> Result<Url, String> {
    let url = value.as_str().and_then(|text| Url::parse(text).ok());
    url.filter(|url| matches!(url.scheme(), "http" | "https"))
        .ok_or_else(|| "expected a URL that begins with http:// or https://".to_owned())
}
