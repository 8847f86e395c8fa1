//! The client for the REST API.

mod approval;
mod conditional;
mod credentials;
mod diagnostics;
mod redirect;
mod retry;
mod samples;
mod stream;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use client::http::{Builder, Proxy, read_body, root_cause};
use reqwest::{
    Method, RequestBuilder, Response, StatusCode, Url,
    header::{HeaderMap, LINK, RETRY_AFTER},
};
use serde_json::Value;

use crate::{
    error::{CliError, ErrorResponse},
    output::note,
};
pub(crate) use approval::APPROVALS;
pub use credentials::Credentials;
pub(crate) use credentials::SOCKET;
use diagnostics::{certificate_remedy, without_credentials};

/// The timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of a request, including the response body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout of a request that every shard has to apply.
const APPLY_TIMEOUT: Duration = Duration::from_secs(300);
/// A stream that is idle for this long is considered dead. Keep-alives arrive far more often.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The header with the node-assigned idempotency key. A write that is retried with this key is applied once.
const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// The maximum size of a response body, in bytes.
const MAX_BODY: usize = 64 << 20;
/// The maximum number of redirects.
const MAX_REDIRECTS: usize = 10;
/// The maximum number of pages to fetch for one list.
const MAX_PAGES: usize = 10_000;

/// The path of the resources API, as segments.
pub(crate) const RESOURCES: [&str; 4] = ["api", "v1", "infrastructure", "resources"];
/// The path of the maintenance windows.
pub(crate) const MAINTENANCE: [&str; 4] = ["api", "v1", "infrastructure", "maintenance"];
/// The path of the machines.
pub(crate) const MACHINES: [&str; 3] = ["api", "v1", "machines"];
/// The path of the watch stream.
pub(crate) const WATCH: [&str; 4] = ["api", "v1", "infrastructure", "watch"];

/// Query parameters.
pub type Query = Vec<(&'static str, String)>;

/// Builds a query from the parameters that have a value.
pub(crate) fn query_of(
    parameters: impl IntoIterator<Item = (&'static str, Option<String>)>,
) -> Query {
    parameters.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// A client for one node.
#[derive(Debug, Clone)]
pub struct Client {
    base: Url,
    /// The server URL as the user gave it.
    server: Url,
    http: reqwest::Client,
    /// A client with a longer read timeout, for requests that every shard has to apply.
    http_long_timeout: reqwest::Client,
    /// True once the warning about stale responses has been printed.
    warned_stale: Arc<AtomicBool>,
    waits_for_approval: bool,
}

/// A successful response.
#[derive(Debug)]
pub struct JsonResponse {
    /// The response headers.
    pub(crate) headers: HeaderMap,
    /// The response body; null if it is empty.
    pub body: Value,
}

impl Client {
    /// Creates a client for the node at `server`, which may be a Unix socket.
    ///
    /// # Errors
    ///
    /// The URL uses HTTPS and this machine has no trusted CA certificates, or a credentials file is unusable.
    pub fn new(server: Url, credentials: &Credentials) -> Result<Self, CliError> {
        let socket = (server.scheme() == SOCKET).then(|| credentials::socket(&server));
        let base = match &socket {
            Some(_) => Url::parse("http://localhost/").expect("this is a URL"),
            None => server.clone(),
        };
        let (auth_headers, ca_certificates) =
            (credentials.headers(&server)?, credentials.ca_certificates()?);
        let builder = |read_timeout| Builder {
            // Watches and backups stream for as long as data arrives.
            timeout: None,
            connect_timeout: Some(CONNECT_TIMEOUT),
            read_timeout: Some(read_timeout),
            headers: auth_headers.clone(),
            // Bypass proxies for loopback addresses: a proxy would connect to its own localhost.
            proxy: if is_loopback(&base) { Proxy::Direct } else { Proxy::Environment },
            ca_certificates: ca_certificates.clone(),
            unix_socket: socket.clone(),
            ..Builder::default()
        };
        let build = |read_timeout| builder(read_timeout).build();
        let rejected = |e| CliError::Failed(format!("cannot set up HTTPS: {}", root_cause(&e)));
        let (http, http_long_timeout) =
            (build(IDLE_TIMEOUT).map_err(rejected)?, build(APPLY_TIMEOUT).map_err(rejected)?);
        let warned_stale = Arc::default();
        Ok(Self { base, server, http, http_long_timeout, warned_stale, waits_for_approval: false })
    }

    /// Returns the server URL without credentials, for messages.
    pub(crate) fn display_url(&self) -> Url {
        without_credentials(&self.server)
    }

    /// Sends a GET to `path` followed by `rest`.
    ///
    /// # Errors
    ///
    /// See [`CliError`].
    pub async fn get(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<JsonResponse, CliError> {
        self.send(Method::GET, self.url(path, rest, query), None).await
    }

    /// Sends a GET and returns the body as text.
    pub(crate) async fn text(&self, path: &[&str], query: &Query) -> Result<String, CliError> {
        let complete = |request: RequestBuilder| request.timeout(REQUEST_TIMEOUT);
        let url = self.url(path, &[], query);
        let response = self.follow_redirects(&self.http, &Method::GET, url, complete).await?;
        let (headers, body) = self.read_success_body(response).await?;
        // RFC 7234, section 5.5: a code, an agent and a quoted text.
        let warning = headers.get("warning").and_then(|value| value.to_str().ok());
        if let Some(text) = warning.and_then(|warning| warning.split('"').nth(1)) {
            note(&format!("warning: {text}"));
        }
        String::from_utf8(body)
            .map_err(|_| CliError::Failed("the response is not valid UTF-8".to_owned()))
    }

    /// Sends a POST with a JSON body.
    pub(crate) async fn create(
        &self,
        path: &[&str],
        body: &Value,
    ) -> Result<JsonResponse, CliError> {
        self.send(Method::POST, self.url(path, &[], &Query::new()), Some(body)).await
    }

    /// Sends a PUT, or a DELETE if there is no body.
    pub(crate) async fn write(
        &self,
        path: &[&str],
        name: &str,
        body: Option<&Value>,
    ) -> Result<JsonResponse, CliError> {
        let method = if body.is_some() { Method::PUT } else { Method::DELETE };
        self.send(method, self.url(path, &[name], &Query::new()), body).await
    }

    /// Sends a slow request that every shard has to apply.
    ///
    /// # Errors
    ///
    /// See [`CliError`].
    pub async fn apply(
        &self,
        method: Method,
        (path, rest): (&[&str], &[&str]),
        query: &Query,
        body: &Value,
    ) -> Result<JsonResponse, CliError> {
        let complete = |request: RequestBuilder| request.timeout(APPLY_TIMEOUT).json(body);
        let url = self.url(path, rest, query);
        self.send_with(&self.http_long_timeout, &method, &url, complete).await
    }

    /// Sends a POST without a body to `path` followed by `rest`.
    pub(crate) async fn post(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<JsonResponse, CliError> {
        self.send(Method::POST, self.url(path, rest, query), None).await
    }

    /// Sends a PUT without a body to `path` followed by `rest`.
    pub(crate) async fn put(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<JsonResponse, CliError> {
        self.send(Method::PUT, self.url(path, rest, query), None).await
    }

    /// Sends a DELETE to `path` followed by `rest`.
    pub(crate) async fn delete(
        &self,
        path: &[&str],
        rest: &[&str],
    ) -> Result<JsonResponse, CliError> {
        self.send(Method::DELETE, self.url(path, rest, &Query::new()), None).await
    }

    /// Like [`Self::delete`], with query parameters.
    pub(crate) async fn delete_where(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<JsonResponse, CliError> {
        self.send(Method::DELETE, self.url(path, rest, query), None).await
    }

    /// Fetches the pages of a list, up to `max` items.
    pub(crate) async fn list(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
        max: usize,
    ) -> Result<Vec<Value>, CliError> {
        let mut url = self.url(path, rest, query);
        let mut rows = Vec::new();
        for _ in 0..MAX_PAGES {
            let response = self.send(Method::GET, url.clone(), None).await?;
            let Value::Array(page) = response.body else {
                return Err(CliError::Failed(format!(
                    "{} did not return a list",
                    without_credentials(&url)
                )));
            };
            rows.extend(page);
            if rows.len() >= max {
                rows.truncate(max);
                return Ok(rows);
            }
            let next = response.headers.get(LINK).and_then(|link| next_page(link.to_str().ok()?));
            match next.map(|next| self.base.join(&next)) {
                None => return Ok(rows),
                // Never send the token to another origin.
                Some(Ok(next)) if next.origin() == self.base.origin() => url = next,
                Some(_) => {
                    let detail = format!(
                        "the next-page link of {} points to another server",
                        without_credentials(&url)
                    );
                    return Err(CliError::Failed(detail));
                }
            }
        }
        Err(CliError::Failed(format!(
            "there are more than {MAX_PAGES} pages; narrow the selection"
        )))
    }

    fn url(&self, path: &[&str], rest: &[&str], query: &Query) -> Url {
        let mut url = self.base.clone();
        if let Ok(mut parts) = url.path_segments_mut() {
            parts.pop_if_empty().extend(path).extend(rest);
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }

    /// Like [`Self::exchange`], and repeats a request that needs approval once it is approved, if the user waits.
    async fn follow_redirects(
        &self,
        http: &reqwest::Client,
        method: &Method,
        url: Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, CliError> {
        let response = self.exchange(http, method, url.clone(), &complete).await?;
        // The node's own error, an unknown path, would suggest that it is too old.
        if response.status() == StatusCode::NOT_FOUND
            && url.path().split('/').skip(1).any(str::is_empty)
        {
            return Err(CliError::Failed("a name or id in the command is empty".to_owned()));
        }
        let Some(id) = self.awaited_approval(&response) else { return Ok(response) };
        drop(response);
        Box::pin(self.until_approved(&id)).await?;
        self.exchange(http, method, url, &complete).await
    }

    /// Sends a request and follows same-origin redirects.
    async fn exchange(
        &self,
        http: &reqwest::Client,
        method: &Method,
        mut url: Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, CliError> {
        for _ in 0..=MAX_REDIRECTS {
            let request = complete(http.request(method.clone(), url));
            let response = request.send().await.map_err(|e| self.unreachable(&e))?;
            match redirect::next(&self.base, method, &response)? {
                Some(next) => url = next,
                None => return Ok(response),
            }
        }
        Err(CliError::Failed(format!("too many redirects from {}", self.display_url())))
    }

    async fn read(&self, response: Response) -> Result<JsonResponse, CliError> {
        let status = response.status();
        let (headers, body) = self.read_success_body(response).await?;
        let body = match body.is_empty() || status == StatusCode::NO_CONTENT {
            true => Value::Null,
            false => serde_json::from_slice(&body).map_err(|_| {
                let node = self.display_url();
                CliError::Failed(format!("{node} did not return JSON; is it a Bellwether node?"))
            })?,
        };
        Ok(JsonResponse { headers, body })
    }

    /// Reads the complete body, and converts an error status into an error.
    async fn read_success_body(
        &self,
        mut response: Response,
    ) -> Result<(HeaderMap, Vec<u8>), CliError> {
        let (status, headers) = (response.status(), response.headers().clone());
        self.note_stale(&headers);
        let body = read_body(&mut response, MAX_BODY).await.map_err(|e| self.unreachable(&e))?;
        let body = body.ok_or_else(|| {
            CliError::Failed(format!("the response is larger than {} MiB", MAX_BODY >> 20))
        })?;
        if !status.is_success() {
            let retry = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok());
            return Err(CliError::Api(ErrorResponse::read(status, retry, &body)));
        }
        Ok((headers, body))
    }

    /// Warns once that responses may be stale, because the node has stopped evaluating health.
    fn note_stale(&self, headers: &HeaderMap) {
        let since = headers.get("bellwether-stale-since").and_then(|value| value.to_str().ok());
        if let Some(since) = since
            && !self.warned_stale.swap(true, Relaxed)
        {
            note(&format!(
                "the response is stale: this node has not evaluated health since {}; run `curl \
                 {}readyz?verbose` for the reason",
                crate::time::local(since),
                self.display_url()
            ));
        }
    }

    /// Converts a connection or transfer error into a message with a remedy.
    pub fn unreachable(&self, error: &reqwest::Error) -> CliError {
        let (base, cause) = (self.display_url(), root_cause(error));
        if let Some(remedy) = certificate_remedy(&cause) {
            return CliError::Unreachable(format!(
                "cannot verify the certificate of {base}: {cause}\n{remedy}"
            ));
        }
        let what = match (error.is_connect(), error.is_timeout()) {
            (_, true) => format!("the request to {base} timed out"),
            (true, _) => format!("cannot connect to {base}: {}", root_cause(error)),
            _ => format!("the connection to {base} was interrupted: {}", root_cause(error)),
        };
        CliError::Unreachable(format!(
            "{what}\nstart a node with `bellwether run`, or select another with --server URL or BELLWETHER_SERVER"
        ))
    }
}

/// Returns true if the host of the URL is `localhost` or a loopback address.
pub(crate) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    let address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    host == "localhost" || address.is_ok_and(|ip| ip.is_loopback())
}

/// The target of `rel="next"` (RFC 8288).
fn next_page(link: &str) -> Option<String> {
    link.split(',').find_map(|part| {
        let (target, parameters) = part.trim().strip_prefix('<')?.split_once('>')?;
        let next = parameters.split(';').any(|p| {
            p.trim().strip_prefix("rel=").is_some_and(|rel| rel.trim_matches('"') == "next")
        });
        next.then(|| target.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_page_is_found_among_links() {
        let link = "</a?x=1>; rel=\"prev\", </a?continue=b%2C>; title=x; rel=\"next\"";
        assert_eq!(next_page(link).as_deref(), Some("/a?continue=b%2C"));
        assert_eq!(next_page("</a>; rel=prev"), None);
        assert_eq!(next_page(""), None);
    }

    #[test]
    fn ids_and_queries_are_encoded() {
        let client =
            Client::new("http://127.0.0.1:1/base/".parse().unwrap(), &Credentials::default())
                .unwrap();
        let query = vec![("labels", "a in (b,c)".to_owned())];
        let url = client.url(&RESOURCES, &["a/b@c:d", "events"], &query);
        assert_eq!(
            url.as_str(),
            "http://127.0.0.1:1/base/api/v1/infrastructure/resources/a%2Fb@c:d/events?labels=a+in+%28b%2Cc%29"
        );
    }
}
