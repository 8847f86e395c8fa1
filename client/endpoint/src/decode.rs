//! Decodes the keys of Prometheus's `http_config`. No file is opened here.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use client::{http::Proxy, tls::TlsOptions};
use model::kind::Table;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use crate::{
    Auth, HttpAccess, OAuth2, Secret,
    keys::{labels, url},
    oauth2::request_params,
};

/// Gets a mapping, a key and the written value.
type Lookup<'a, T> = &'a dyn Fn(&Table<'_>, &str, &str) -> T;

/// Locates credentials on the machine that sends the requests.
pub struct Files<'a> {
    /// Resolves a path.
    pub path: Lookup<'a, PathBuf>,
    /// Returns the file of a named secret, or reports a problem. The key comes without `_secret`.
    pub secret: Lookup<'a, Option<PathBuf>>,
}

fn text(table: &Table<'_>, key: &str) -> Option<String> {
    table.get::<String>(key).filter(|text| !text.is_empty())
}

/// Reads `key`, `key_file` or `key_secret`.
fn secret(table: &Table<'_>, key: &str, files: &Files<'_>) -> Option<Secret> {
    let file_key = format!("{key}_file");
    let file = table.get::<String>(&file_key).map(|path| (files.path)(table, &file_key, &path));
    let inline = text(table, key);
    if inline.is_some() && file.is_some() {
        table.problem(key, format!("set either `{key}` or `{key}_file`"));
    }
    let name = table.get::<String>(&format!("{key}_secret"));
    let named = name.and_then(|name| (files.secret)(table, key, &name));
    named.or(file).map(Secret::File).or(inline.map(|text| Secret::Inline(text.into())))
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

fn headers(table: &Table<'_>, files: &Files<'_>) -> Vec<(HeaderName, Secret)> {
    let inline = |key: &str, name: &str, value: &str| {
        header(table, key, name, value).map(|(name, _)| (name, Secret::Inline(value.into())))
    };
    let plain = table.parse("headers", labels).unwrap_or_default();
    let mut all: Vec<_> =
        plain.iter().filter_map(|(name, value)| inline("headers", name, value)).collect();
    for (name, one) in table.entries("http_headers") {
        let values = ["values", "secrets"].map(|key| one.value::<Vec<String>>(key)).concat();
        all.extend(values.iter().filter_map(|value| inline("http_headers", name, value)));
        for written in one.value::<Vec<String>>("files") {
            let file = Secret::File((files.path)(&one, "files", &written));
            all.extend(header(table, "http_headers", name, "").map(|(name, _)| (name, file)));
        }
    }
    all
}

/// Decodes the keys of [`crate::keys::OAUTH2`].
#[must_use]
pub fn decode_oauth2(table: &Table<'_>, files: &Files<'_>) -> Option<OAuth2> {
    let scopes: Vec<String> = table.value("scopes");
    let params = table.parse("endpoint_params", labels).unwrap_or_default();
    Some(OAuth2 {
        client_secret: secret(table, "client_secret", files),
        params: request_params(params, &scopes),
        access: transport(table, files),
        token: tokio::sync::Mutex::default(),
        client_id: table.get("client_id")?,
        token_url: table.parse("token_url", url)?,
    })
}

fn auth(table: &Table<'_>, files: &Files<'_>) -> Option<Auth> {
    let (basic, authorization) = (table.section("basic_auth"), table.section("authorization"));
    let (user, password) = (secret(&basic, "username", files), secret(&basic, "password", files));
    let oauth2 = table.table("oauth2").and_then(|one| decode_oauth2(&one, files));
    let all = [
        oauth2.map(|client| Auth::OAuth2(Arc::new(client))),
        secret(table, "bearer_token", files).map(|token| Auth::Token("Bearer".into(), token)),
        secret(&authorization, "credentials", files)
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

/// Decodes the keys of `tls_config` other than certificates.
#[must_use]
pub fn tls_options(tls: &Table<'_>) -> TlsOptions {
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

/// Decodes [`crate::keys::PROXY_CONNECT_HEADER`].
#[must_use]
pub fn proxy_headers(table: &Table<'_>) -> HeaderMap {
    let written: BTreeMap<String, Vec<String>> = table.value("proxy_connect_header");
    let all = written.iter().flat_map(|(name, values)| {
        values.iter().filter_map(move |value| header(table, "proxy_connect_header", name, value))
    });
    all.collect()
}

/// Decodes the keys for TLS and proxies.
fn transport(table: &Table<'_>, files: &Files<'_>) -> HttpAccess {
    let tls = table.section("tls_config");
    let (certificate, key) = (secret(&tls, "cert", files), secret(&tls, "key", files));
    if certificate.is_some() != key.is_some() {
        tls.reject("a client certificate needs both `cert_file` and `key_file`");
    }
    HttpAccess {
        tls: tls_options(&tls),
        ca: secret(&tls, "ca", files),
        identity: certificate.zip(key),
        proxy: proxy(table),
        proxy_headers: proxy_headers(table),
        ..HttpAccess::default()
    }
}

/// Decodes the keys in [`crate::keys::ALL`].
#[must_use]
pub fn decode(table: &Table<'_>, files: &Files<'_>) -> HttpAccess {
    HttpAccess {
        auth: auth(table, files),
        headers: headers(table, files),
        no_redirects: !table.value::<bool>("follow_redirects"),
        http1_only: !table.value::<bool>("enable_http2"),
        ..transport(table, files)
    }
}
