//! Decodes URLs and credentials.

use std::path::PathBuf;

use model::kind::{CustomType, Key, PATH, Table, ValueType};
use reqwest::header::HeaderMap;
use serde_json::{Value, json};
use url::Url;

use super::{LABELS, SettingsContext, labels};
use crate::{Endpoint, endpoint::HttpAccess};

/// Validated by [`url`].
pub(super) const HTTP_URL: ValueType = ValueType::Custom(&CustomType {
    read: |value| url(value).map(|_| value.clone()),
    schema: || json!({"title": "URL", "type": "string"}),
});

pub(super) const URL: Key = Key::new("url", HTTP_URL, "URL of the server.").required();
pub(super) const BASIC_AUTH: Key = Key::new(
    "basic_auth",
    ValueType::Object(&[
        Key::new("username", ValueType::Text(1_024), "User name.").required(),
        Key::new("password_file", PATH, "File that contains the password.").required(),
    ]),
    "HTTP basic authentication.",
);
pub(super) const AUTHORIZATION: Key = Key::new(
    "authorization",
    ValueType::Object(&[
        Key::new(
            "type",
            ValueType::OneOf("authorization type", &["Bearer"]),
            "Authentication scheme.",
        ),
        Key::new(
            "credentials_file",
            PATH,
            "File that contains the token. It is read for each request.",
        ),
    ]),
    "Bearer token authentication.",
);
pub(super) const BEARER_TOKEN_FILE: Key =
    Key::new("bearer_token_file", PATH, "Short for `authorization.credentials_file`.");
pub(super) const TLS_CONFIG: Key = Key::new(
    "tls_config",
    ValueType::Object(&[
        Key::new(
            "ca_file",
            PATH,
            "CA certificates (PEM) used to verify the server instead of the system's.",
        ),
        Key::new("insecure_skip_verify", ValueType::Bool, "Accept any server certificate.")
            .defaults_to("false"),
    ]),
    "TLS settings.",
);
pub(super) const HEADERS: Key =
    Key::new("headers", LABELS, "Additional request headers, such as X-Scope-OrgID.");

pub(super) const ENDPOINT: &[Key] =
    &[URL, BASIC_AUTH, AUTHORIZATION, BEARER_TOKEN_FILE, TLS_CONFIG, HEADERS];

pub(super) fn url(value: &Value) -> Result<Url, String> {
    let url = value
        .as_str()
        .and_then(|text| Url::parse(text).ok())
        .filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.ok_or("expected a URL that begins with http:// or https://")?;
    if url.password().is_some() {
        Err("the URL must not contain a password; put it in a file and use `basic_auth`".to_owned())
    } else {
        Ok(url)
    }
}

fn file(table: &Table<'_>, key: &str, context: &SettingsContext<'_>) -> Option<PathBuf> {
    table.get::<String>(key).map(|written| (context.resolve_path)(&table.at(key), &written))
}

fn headers(value: &Value) -> Result<HeaderMap, String> {
    let all = labels(value)?;
    let header = |(name, value): (&str, &str)| {
        name.parse()
            .ok()
            .zip(value.parse().ok())
            .ok_or_else(|| format!("{name:?} cannot be sent as a header"))
    };
    all.iter()
        .map(header)
        .collect::<Result<Vec<(reqwest::header::HeaderName, _)>, _>>()
        .map(HeaderMap::from_iter)
}

pub(super) fn access(table: &Table<'_>, context: &SettingsContext<'_>) -> HttpAccess {
    let (basic, tls) = (table.section("basic_auth"), table.section("tls_config"));
    let token = file(&table.section("authorization"), "credentials_file", context);
    HttpAccess {
        bearer_token_file: file(table, "bearer_token_file", context).or(token),
        basic_auth: basic.get("username").zip(file(&basic, "password_file", context)),
        ca_file: file(&tls, "ca_file", context),
        insecure_skip_verify: tls.value("insecure_skip_verify"),
        headers: table.parse("headers", headers).unwrap_or_default(),
        ..HttpAccess::default()
    }
}

pub(super) fn endpoint(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Endpoint> {
    let http_access = access(table, context);
    Some(Endpoint { url: table.parse("url", url)?, access: http_access })
}
