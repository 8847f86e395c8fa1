//! Keys shared by all integration kinds, and the key tables derived from each kind's own keys.

use std::sync::LazyLock;

use alerts::{BOOLEAN, DURATION, LABELS};
use endpoint::keys::{MAX_VERSION, MIN_VERSION, OAUTH2, PROXY_CONNECT_HEADER, SERVER_NAME};
use model::{
    decode::word,
    kind::{Absent, Blank, CustomType, Key, PATH, SCALAR, ValueType, schema},
    redact::Secrecy,
};
use serde_json::{Value, json};

use crate::{
    ContactUse, compatibility,
    kinds::{KINDS, Kind},
    url,
};

const URL_TITLE: &str = "URL";
const TREE_TITLE: &str = "list or map of templates";

/// The type of a key that [`url()`] parses.
pub const URL: ValueType = ValueType::Custom(&CustomType {
    read: |value| Ok(url(value)?.as_str().into()),
    schema: || json!({"title": URL_TITLE, "type": "string"}),
});

pub(crate) const TEMPLATE: ValueType = ValueType::Template(Blank::Keep);
/// A text that describes the outage. The user may disable it with `''`.
pub(crate) const CONTENT: ValueType = ValueType::Template(Blank::DefaultUnlessLiteral);
/// A text that the service requires: the default replaces a blank one.
pub(crate) const NON_BLANK: ValueType = ValueType::Template(Blank::Default);

/// Lists and mappings whose strings are templates.
pub(crate) const TREE: ValueType = ValueType::Custom(&CustomType {
    read: |value| match value {
        Value::Array(_) | Value::Object(_) => Ok(value.clone()),
        _ => Err("expected a list or a mapping".to_owned()),
    },
    schema: || json!({"title": TREE_TITLE, "type": ["array", "object"]}),
});

/// An integer, which may be negative or quoted.
pub(crate) const INTEGER: ValueType = ValueType::Custom(&CustomType {
    read: |value| Ok(word(value)?.parse::<i64>().map_err(|_| "expected an integer")?.into()),
    schema: || json!({"type": ["integer", "string"]}),
});

/// Declares `NAME_file`, which replaces the key `NAME` of the same table.
pub(crate) const fn file(name: &'static str) -> Key {
    Key::new(
        name,
        PATH,
        "File to read the preceding key's value from. It is read for each notification.",
    )
}

/// Declares `NAME_secret`. The configuration replaces it with `NAME` or `NAME_file` before a receiver is decoded.
#[must_use]
pub const fn secret(name: &'static str) -> Key {
    Key::new(name, SCALAR, "Like the preceding key, with the name of a secret.")
}

/// Adds a `NAME_secret` after each `NAME_file`, and declares the secrecy of each key.
fn with_secrets(keys: impl IntoIterator<Item = Key>) -> Vec<Key> {
    let keys: Vec<Key> = keys.into_iter().collect();
    let mut all = Vec::new();
    for key in &keys {
        all.push(key.holding(secrecy(key, &keys)));
        let value = key.name.strip_suffix("_file");
        all.extend(value.map(|value| secret(format!("{value}_secret").leak())));
    }
    all
}

/// A key that a file can replace is a credential. So can be a custom payload, and the path of a URL.
fn secrecy(key: &Key, table: &[Key]) -> Secrecy {
    if table.iter().any(|other| other.name.strip_suffix("_file") == Some(key.name)) {
        return Secrecy::Secret;
    }
    match key.value_type {
        ValueType::Any | ValueType::Map(..) => Secrecy::Secret,
        ValueType::Template(_) => Secrecy::Urls,
        ValueType::Custom(_) => match schema::of_value(&key.value_type)["title"].as_str() {
            Some(TREE_TITLE) => Secrecy::Secret,
            Some(URL_TITLE) => Secrecy::SecretPath,
            _ => key.secrecy,
        },
        _ => key.secrecy,
    }
}

pub(crate) const TLS_CONFIG: Key = Key::new(
    "tls_config",
    ValueType::Object(&[
        Key::new("ca", SCALAR, "CA certificates (PEM) used to verify the server.").secret(),
        file("ca_file"),
        secret("ca_secret"),
        Key::new("cert", SCALAR, "Client certificate (PEM). Requires a key.").secret(),
        file("cert_file"),
        secret("cert_secret"),
        Key::new("key", SCALAR, "Private key (PEM) of the client certificate.").secret(),
        file("key_file"),
        secret("key_secret"),
        Key::new("insecure_skip_verify", BOOLEAN, "Accept any server certificate.")
            .defaults_to("false"),
        SERVER_NAME,
        MIN_VERSION,
        MAX_VERSION,
    ]),
    "TLS settings.",
);

/// The key that [`crate::Http::decode`] reads.
pub const HTTP_CONFIG: Key =
    Key::new("http_config", ValueType::Object(HTTP), "HTTP client settings, as in Alertmanager.");

const HTTP: &[Key] = &[
    Key::new(
        "basic_auth",
        ValueType::Object(&[
            Key::new("username", SCALAR, "User name.").required(),
            Key::new("password", SCALAR, "Password.").secret(),
            file("password_file"),
            secret("password_secret"),
        ]),
        "HTTP basic authentication.",
    ),
    Key::new(
        "authorization",
        ValueType::Object(&[
            Key::new("type", SCALAR, "Authentication scheme.").defaults_to("Bearer"),
            Key::new("credentials", SCALAR, "Credentials, such as a token.").secret(),
            file("credentials_file"),
            secret("credentials_secret"),
        ]),
        "The Authorization header.",
    ),
    Key::new("bearer_token", SCALAR, "Short for `authorization.credentials`.").secret(),
    file("bearer_token_file"),
    secret("bearer_token_secret"),
    OAUTH2,
    Key::new(
        "http_headers",
        ValueType::Map(usize::MAX, &ValueType::Any),
        "Additional headers by name, each with lists of `values`, `secrets` or `files`.",
    )
    .secret(),
    TLS_CONFIG,
    Key::new("proxy_url", URL, "HTTP proxy.").holding(Secrecy::SecretPath),
    Key::new("no_proxy", SCALAR, "Comma-separated hosts and networks that bypass `proxy_url`."),
    Key::new(
        "proxy_from_environment",
        BOOLEAN,
        "Use the proxy of HTTP_PROXY, HTTPS_PROXY and NO_PROXY.",
    )
    .defaults_to("false"),
    PROXY_CONNECT_HEADER,
    Key::new("follow_redirects", BOOLEAN, "Follow 307 and 308 redirects within the same origin.")
        .defaults_to("true"),
    Key::new("enable_http2", BOOLEAN, "Allow HTTP/2.").defaults_to("true"),
];

/// The keys of a receiver. The tables of its integrations are built once and live as long as the process.
pub static RECEIVER: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let integration = |kind: &Kind| {
        let shared = [
            Key::new("send_resolved", BOOLEAN, "Also notify when alerts are resolved.")
                .defaults_to(if kind.send_resolved { "true" } else { "false" }),
            Key::new("timeout", DURATION, "Timeout of one delivery attempt, at most 2m.")
                .defaults_to("10s"),
            HTTP_CONFIG,
        ];
        let mut keys = with_secrets([kind.keys, &shared].concat());
        keys.extend(compatibility::keys_of(kind.key));
        let item = ValueType::Object(keys.leak());
        Key::new(kind.key, ValueType::List(100, Box::leak(Box::new(item))), kind.about)
    };
    let own = [
        Key::new("name", SCALAR, "Name that routes refer to.").required(),
        Key::new(
            "matchers",
            ValueType::List(usize::MAX, &SCALAR),
            "Gives the receiver its own route, for the alerts that satisfy all of these. With `[]`, it gets all alerts, \
             unless a route, schedule, escalation or fallback leads to it.",
        ),
        alerts::Scope::KEY,
        ContactUse::KEY,
        Key::new("labels", LABELS, compatibility::IGNORED).secret(),
    ];
    own.into_iter().chain(compatibility::UNSUPPORTED).chain(KINDS.map(integration)).collect()
});

/// The keys of `global`.
pub static GLOBAL: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let own = [
        Key::new(
            "resolve_timeout",
            DURATION,
            "How long an alert that was posted without an end time keeps firing.",
        )
        .defaults_to("5m"),
        HTTP_CONFIG,
    ];
    let shared = KINDS.iter().flat_map(|kind| kind.keys).filter_map(in_global);
    own.into_iter().chain(with_secrets(shared)).chain(compatibility::global_keys()).collect()
});

/// The counterpart of an integration's key in `global`.
pub(crate) fn in_global(key: &Key) -> Option<Key> {
    Some(Key { name: key.global?, global: None, absent: Absent::Nothing, ..*key })
}
