//! HTTP requests to the source of an import.
//!
//! Invariant: the source never gets the node's credentials, and a partial response is never a success.

use std::{
    fmt::Display,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use client::http::{Builder, ErrorKind, Proxy, parse_ca_certificates, read_body, root_cause};
use promql::response::Envelope;
use reqwest::{
    Identity, RequestBuilder, StatusCode, Url,
    header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use wire::remote_write::MAX_BODY_BYTES;

use super::retry::{Failure, is_transient};
use crate::{
    client::{Query, is_loopback},
    error::CliError,
    text::printable,
};

const SOURCE: &str = "Options for the source";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than Prometheus's default `--query.timeout` of two minutes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(150);
/// Parts of the errors with which Prometheus, Thanos, VictoriaMetrics and Mimir reject a large query.
const TOO_LARGE: [&str; 8] = [
    "too many samples",
    "query timed out",
    "exceeded sample limit",
    "exceeded samples limit",
    "exceeded series limit",
    "exceeded chunks limit",
    "-search.max",
    "err-mimir-max-",
];

/// The address and credentials of the source. Secrets are in files, because other users can read command lines.
#[derive(Debug, Clone, Args)]
pub(super) struct SourceArgs {
    /// Base URL of the server to copy from, without /api/v1
    #[arg(value_name = "URL")]
    url: String,
    /// Authenticate with the bearer token in FILE
    #[arg(help_heading = SOURCE, long, value_name = "FILE", conflicts_with = "user")]
    source_token_file: Option<PathBuf>,
    /// User name for basic authentication
    #[arg(help_heading = SOURCE, long = "source-user", value_name = "NAME", requires = "password_file")]
    pub(super) user: Option<String>,
    /// File with that user's password
    #[arg(help_heading = SOURCE, long = "source-password-file", value_name = "FILE", requires = "user")]
    password_file: Option<PathBuf>,
    /// Send this header, such as 'X-Scope-OrgID: shop'; may be repeated
    #[arg(help_heading = SOURCE, long = "source-header", value_name = "NAME: VALUE")]
    pub(super) headers: Vec<String>,
    /// CA certificates (PEM) to verify the source with
    #[arg(help_heading = SOURCE, long, value_name = "FILE")]
    source_ca_file: Option<PathBuf>,
    /// Client certificate (PEM) for mutual TLS
    #[arg(help_heading = SOURCE, long = "source-cert-file", value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// Private key (PEM) of that certificate
    #[arg(help_heading = SOURCE, long = "source-key-file", value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
}

pub(super) struct Connection {
    base: Url,
    http: reqwest::Client,
    args: SourceArgs,
}

impl Connection {
    pub(super) fn new(args: &SourceArgs) -> Result<Self, CliError> {
        let base =
            Url::parse(&args.url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let base = base.ok_or_else(|| {
            CliError::Usage(
                "expected the URL of the source, such as http://prometheus:9090".to_owned(),
            )
        })?;
        let mut builder = Builder {
            timeout: Some(REQUEST_TIMEOUT),
            connect_timeout: Some(CONNECT_TIMEOUT),
            headers: args
                .headers
                .iter()
                .map(|text| header(text))
                .collect::<Result<HeaderMap, _>>()?,
            proxy: if is_loopback(&base) { Proxy::Direct } else { Proxy::Environment },
            ..Builder::default()
        };
        if let Some(path) = &args.source_ca_file {
            let parsed = parse_ca_certificates(read(path)?.as_bytes());
            builder.ca_certificates = Some(parsed.map_err(|reason| unusable(path, reason))?);
        }
        if let Some((certificate, key)) = args.cert_file.as_ref().zip(args.key_file.as_ref()) {
            let pem = format!("{}\n{}\n", read(certificate)?, read(key)?);
            let parsed = Identity::from_pem(pem.as_bytes());
            builder.identity =
                Some(parsed.map_err(|error| unusable(certificate, root_cause(&error)))?);
        }
        let http = builder.build().map_err(|error| {
            CliError::Failed(format!("cannot set up HTTPS: {}", root_cause(&error)))
        })?;
        Ok(Self { base, http, args: args.clone() })
    }

    /// Returns the URL without the parts that may hold a secret.
    pub(super) fn display_url(&self) -> String {
        self.base.origin().ascii_serialization() + self.base.path().trim_end_matches('/')
    }

    /// Calls the query API at a path below `/api/v1/`, and decodes the response.
    pub(super) async fn get<T>(
        &self,
        path: &str,
        query: &Query,
        decode: impl FnOnce(&[u8]) -> serde_json::Result<T>,
    ) -> Result<T, Failure> {
        // For Thanos and VictoriaMetrics, which otherwise omit the data of a failed server.
        let complete = [("partial_response", "false"), ("deny_partial_response", "1")];
        let body = self.send(self.http.get(self.url(path)).query(query).query(&complete)).await?;
        let not_the_api = |error| {
            let what = format!("did not respond like the Prometheus API ({error}); check the URL");
            Failure::Permanent(self.error(what))
        };
        let envelope: Envelope = serde_json::from_slice(&body).map_err(not_the_api)?;
        // No request sets a limit, so a truncated result is incomplete too.
        let truncated = envelope.warnings.iter().find(|text| text.contains("truncated"));
        if let Some(reason) = envelope.partial_reason().or(truncated.map(String::as_str)) {
            return Err(Failure::Transient(
                self.error(format!("returned a partial result: {reason}")),
            ));
        }
        decode(&body).map_err(not_the_api)
    }

    pub(super) async fn remote_read(&self, body: Vec<u8>) -> Result<Vec<u8>, Failure> {
        let request = self
            .http
            .post(self.url("read"))
            .header(CONTENT_TYPE, "application/x-protobuf")
            .header(CONTENT_ENCODING, "snappy")
            .header("X-Prometheus-Remote-Read-Version", "0.1.0");
        self.send(request.body(body)).await
    }

    /// Completes a sentence whose subject is the source.
    pub(super) fn error(&self, what: impl Display) -> CliError {
        CliError::Failed(printable(&format!("the source {} {what}", self.display_url())))
    }

    fn url(&self, path: &str) -> Url {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/api/v1/{path}", self.base.path().trim_end_matches('/')));
        url
    }

    async fn send(&self, mut request: RequestBuilder) -> Result<Vec<u8>, Failure> {
        // The files are read each time, because a token may be rotated during a long import.
        if let Some(path) = &self.args.source_token_file {
            request = request.bearer_auth(read(path).map_err(Failure::Permanent)?);
        }
        if let Some((user, path)) = self.args.user.as_ref().zip(self.args.password_file.as_ref()) {
            request = request.basic_auth(user, Some(read(path).map_err(Failure::Permanent)?));
        }
        let mut response = request.send().await.map_err(|error| self.no_response(&error))?;
        let body = read_body(&mut response, MAX_BODY_BYTES).await;
        let Some(body) = body.map_err(|error| self.no_response(&error))? else {
            let what = format!("returned more than {} MiB", MAX_BODY_BYTES >> 20);
            return Err(Failure::TooLarge(self.error(what)));
        };
        if response.status().is_success() {
            Ok(body)
        } else {
            Err(self.rejection(response.status(), &body))
        }
    }

    fn no_response(&self, error: &reqwest::Error) -> Failure {
        let cause = root_cause(error);
        if cause.contains("invalid peer certificate") {
            let what = format!("cannot be verified: {cause}; pass its CA to --source-ca-file");
            return Failure::Permanent(self.error(what));
        }
        let described = self.error(format!("did not respond: {cause}"));
        match ErrorKind::of(error) {
            ErrorKind::InvalidRequest => Failure::Permanent(described),
            ErrorKind::Connect | ErrorKind::Interrupted | ErrorKind::Timeout => {
                Failure::Transient(described)
            }
        }
    }

    fn rejection(&self, status: StatusCode, body: &[u8]) -> Failure {
        let envelope: Envelope = serde_json::from_slice(body).unwrap_or_default();
        let text = envelope.error.unwrap_or_else(|| String::from_utf8_lossy(body).into_owned());
        let remedy = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                "; check --source-token-file or --source-user"
            }
            StatusCode::NOT_FOUND => "; pass its base URL, without /api/v1",
            _ => "",
        };
        let error = self.error(format!("returned {status}: {:.300}{remedy}", text.trim()));
        let is_too_large =
            matches!(status, StatusCode::PAYLOAD_TOO_LARGE | StatusCode::URI_TOO_LONG)
                || TOO_LARGE.iter().any(|part| text.contains(part));
        if is_too_large && status != StatusCode::TOO_MANY_REQUESTS {
            Failure::TooLarge(error)
        } else if is_transient(status) {
            Failure::Transient(error)
        } else {
            Failure::Permanent(error)
        }
    }
}

fn header(text: &str) -> Result<(HeaderName, HeaderValue), CliError> {
    let parse = |(name, value): (&str, &str)| name.parse().ok().zip(value.trim().parse().ok());
    text.split_once(':').and_then(parse).ok_or_else(|| {
        CliError::Usage(
            "--source-header expects a name and a value, as in 'X-Scope-OrgID: shop'".to_owned(),
        )
    })
}

fn read(path: &Path) -> Result<String, CliError> {
    let text = fs::read_to_string(path).map_err(|error| unusable(path, error))?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

fn unusable(path: &Path, reason: impl Display) -> CliError {
    CliError::Failed(format!("cannot use {}: {reason}", path.display()))
}
