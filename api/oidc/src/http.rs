//! HTTP requests to the provider. Responses are limited in size and time, and redirects are not followed.

use std::{io::Read, path::Path, time::Duration};

use client::http::{Builder, Proxy, parse_ca_certificates, read_body, root_cause};
use reqwest::{Certificate, Client, RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use tokio::task::spawn_blocking;
use url::Url;

use super::{AuthError, Settings, address};

/// Timeout of one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response body, in bytes.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// Maximum size of a CA or secret file, in bytes.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// Builds an HTTP client. The CA file is read on every call, because it may have been rotated.
pub(crate) async fn client(settings: &Settings) -> Result<Client, AuthError> {
    let issuer = address::issuer(&settings.issuer_url);
    // Bypass the proxy for loopback: its localhost is a different machine.
    let is_local = issuer.as_ref().is_some_and(address::is_loopback);
    let proxy = if is_local { Proxy::Direct } else { Proxy::Environment };
    let ca_certificates = match &settings.ca_file {
        Some(path) => Some(read_ca_certificates(path).await?),
        // Plain HTTP needs no CA certificates, so it also works on a machine that has none.
        None => issuer.is_some_and(|url| url.scheme() == "http").then(Vec::new),
    };
    let builder =
        Builder { timeout: Some(REQUEST_TIMEOUT), proxy, ca_certificates, ..Builder::default() };
    // Building the client reads the system CA certificates, which blocks.
    let built = spawn_blocking(move || builder.build()).await;
    let failed =
        |problem: String| AuthError::Misconfigured(format!("cannot set up HTTPS: {problem}"));
    built.map_err(|panic| failed(panic.to_string()))?.map_err(|error| failed(root_cause(&error)))
}

async fn read_ca_certificates(path: &Path) -> Result<Vec<Certificate>, AuthError> {
    parse_ca_certificates(&read_file(path, "ca_file").await?).map_err(|_| {
        AuthError::Misconfigured(format!("ca_file {} contains no PEM certificate", path.display()))
    })
}

/// Reads the file that `setting` refers to.
pub(crate) async fn read_file(path: &Path, setting: &str) -> Result<Vec<u8>, AuthError> {
    let name = path.to_owned();
    let read = move || {
        let mut content = Vec::new();
        std::fs::File::open(name)?.take(MAX_FILE_BYTES).read_to_end(&mut content)?;
        Ok(content)
    };
    let read = spawn_blocking(read).await.map_err(std::io::Error::other).flatten();
    read.map_err(|error| {
        let place = path.display();
        AuthError::Misconfigured(format!("{setting} {place} cannot be read: {error}"))
    })
}

/// Sends a request and returns the status and body, or an error message.
pub(crate) async fn send(request: RequestBuilder) -> Result<(StatusCode, Vec<u8>), String> {
    let mut response = request.send().await.map_err(|error| root_cause(&error))?;
    let text =
        read_body(&mut response, MAX_RESPONSE_BYTES).await.map_err(|error| root_cause(&error))?;
    let text = text
        .ok_or_else(|| format!("the response is larger than {} MiB", MAX_RESPONSE_BYTES >> 20))?;
    Ok((response.status(), text))
}

/// Fetches and parses a JSON document from the provider.
pub(crate) async fn get_json<T: DeserializeOwned>(
    client: &Client,
    at: &Url,
) -> Result<T, AuthError> {
    let failed = |problem: &str| AuthError::Unavailable(format!("{at}: {problem}"));
    let (status, text) = send(client.get(at.clone())).await.map_err(|problem| failed(&problem))?;
    if status.is_redirection() {
        return Err(failed("redirects are not followed; check issuer_url"));
    }
    if status != StatusCode::OK {
        return Err(failed(&format!("the provider returned {status}; check issuer_url")));
    }
    serde_json::from_slice(&text).map_err(|error| failed(&format!("invalid response: {error}")))
}
