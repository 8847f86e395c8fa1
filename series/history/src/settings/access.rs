//! Reads addresses and credentials.

use std::path::PathBuf;

use model::decode::{Fields, boolean, text};
use reqwest::header::HeaderMap;
use serde_json::Value;
use url::Url;

use super::{Reading, labels};
use crate::{Endpoint, endpoint::Access};

pub(super) fn url(value: &Value) -> Result<Url, String> {
    let url = value
        .as_str()
        .and_then(|text| Url::parse(text).ok())
        .filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.ok_or("expected a URL that begins with http:// or https://")?;
    if url.password().is_some() {
        Err("a password belongs into a file: see `basic_auth`".to_owned())
    } else {
        Ok(url)
    }
}

fn file(fields: &mut Fields<'_>, key: &'static str, reading: &Reading<'_>) -> Option<PathBuf> {
    fields.optional(key, text(4_096)).map(|written| (reading.place)(&fields.at(key), &written))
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

pub(super) fn access(fields: &mut Fields<'_>, reading: &Reading<'_>) -> Access {
    let basic_auth = fields.within("basic_auth", |basic| {
        let (user, password) =
            (basic.required("username", text(1_024)), file(basic, "password_file", reading));
        if password.is_none() {
            basic.problem("password_file", "`password_file` is missing");
        }
        user.zip(password)
    });
    let tls = fields.within("tls_config", |tls| {
        (file(tls, "ca_file", reading), tls.optional("insecure_skip_verify", boolean))
    });
    let (ca_file, insecure) = tls.unwrap_or_default();
    let token = fields
        .within("authorization", |header| {
            header.optional("type", |kind| {
                (kind == "Bearer").then_some(()).ok_or_else(|| "expected Bearer".to_owned())
            });
            file(header, "credentials_file", reading)
        })
        .flatten();
    Access {
        bearer_token_file: file(fields, "bearer_token_file", reading).or(token),
        basic_auth: basic_auth.flatten(),
        ca_file,
        insecure_skip_verify: insecure.unwrap_or(false),
        headers: fields.optional("headers", headers).unwrap_or_default(),
        ..Access::default()
    }
}

pub(super) fn endpoint(fields: &mut Fields<'_>, reading: &Reading<'_>) -> Option<Endpoint> {
    let (url, access) = (fields.required("url", url), access(fields, reading));
    Some(Endpoint { url: url?, access })
}

/// A URL, or `url` with credentials.
pub(super) fn read_url(fields: &mut Fields<'_>, reading: &Reading<'_>) -> Option<Endpoint> {
    let (written, at) = (fields.raw("read_url")?, fields.at("read_url"));
    if !written.is_object() {
        let url = url(written).map_err(|why| reading.problems.report(at, why)).ok()?;
        return Some(Endpoint { url, access: Access::default() });
    }
    let mut inner = Fields::new(written, &at, reading.problems)?;
    let found = endpoint(&mut inner, reading);
    inner.finish();
    found
}
