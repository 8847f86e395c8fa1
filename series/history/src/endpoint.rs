//! HTTP endpoints of other servers, and the credentials for them.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use client::http::{Builder, describe_chain, read_body};
use model::redact::REDACTED;
use reqwest::{Certificate, Client, Method, RequestBuilder, Response, header::HeaderMap};
use url::Url;

/// Credentials and TLS settings. Secret files are read for each request, so that they can be rotated.
#[derive(Debug, Clone, Default)]
pub(crate) struct HttpAccess {
    pub(crate) bearer_token_file: Option<PathBuf>,
    pub(crate) basic_auth: Option<(String, PathBuf)>,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) insecure_skip_verify: bool,
    pub(crate) headers: HeaderMap,
    pub(crate) client: Arc<OnceLock<Client>>,
}

/// A server's URL and credentials.
#[derive(Debug, Clone)]
pub struct Endpoint {
    /// Base URL.
    pub url: Url,
    pub(crate) access: HttpAccess,
}

impl Endpoint {
    /// Builds a request with the credentials.
    ///
    /// # Errors
    ///
    /// Fails if a file is unusable. The error names the file.
    pub async fn request(&self, method: Method, url: Url) -> Result<RequestBuilder, String> {
        self.access.request(method, url).await
    }

    /// Proxies a Prometheus API request. `path` is appended to the base URL, and `form` holds the parameters.
    ///
    /// # Errors
    ///
    /// Fails if no response was received.
    pub async fn relay(
        &self,
        path: &str,
        form: String,
        may_post: bool,
    ) -> Result<Response, String> {
        let mut url = self.url.clone();
        url.set_path(&format!("{}{path}", self.url.path().trim_end_matches('/')));
        let request = if may_post {
            self.request(Method::POST, url)
                .await?
                .header("Content-Type", "application/x-www-form-urlencoded")
                .body(form)
        } else {
            url.set_query(Some(&form));
            self.request(Method::GET, url).await?
        };
        request.timeout(crate::QUERY_TIMEOUT).send().await.map_err(describe_chain)
    }
}

async fn read(file: &Path) -> Result<String, String> {
    let text = tokio::fs::read_to_string(file)
        .await
        .map_err(|error| format!("{}: {error}", file.display()))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}

impl HttpAccess {
    pub(crate) async fn request(&self, method: Method, url: Url) -> Result<RequestBuilder, String> {
        let mut request = self.client().await?.request(method, url).headers(self.headers.clone());
        if let Some(file) = &self.bearer_token_file {
            request = request.bearer_auth(read(file).await?);
        }
        if let Some((user, file)) = &self.basic_auth {
            request = request.basic_auth(user, Some(read(file).await?));
        }
        Ok(request)
    }

    async fn client(&self) -> Result<&Client, String> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        let mut builder = Builder {
            // Scrapes, queries and remote write each set their own timeout.
            timeout: None,
            user_agent: Some(concat!("Bellwether/", env!("CARGO_PKG_VERSION"))),
            max_redirects: 5,
            insecure_skip_verify: self.insecure_skip_verify,
            ..Builder::default()
        };
        if let Some(file) = &self.ca_file {
            let certificates = Certificate::from_pem_bundle(read(file).await?.as_bytes());
            builder.ca_certificates =
                Some(certificates.map_err(|error| format!("{}: {error}", file.display()))?);
        }
        let client = builder.build().map_err(describe_chain)?;
        Ok(self.client.get_or_init(|| client))
    }
}

/// Describes an error response by its status and the start of its body.
pub(crate) async fn describe_error(mut response: Response) -> String {
    let text = response.chunk().await.ok().flatten().unwrap_or_default();
    let text = without_query(&String::from_utf8_lossy(&text), response.url());
    format!("HTTP {}: {:.200}", response.status(), text.trim().replace(char::is_control, " "))
}

/// Error pages often repeat the request's URL, whose query may hold a password.
fn without_query(text: &str, url: &Url) -> String {
    let pairs = url.query().unwrap_or_default().split('&');
    pairs.fold(text.to_owned(), |text, pair| match pair.split_once('=') {
        Some((name, value)) if !value.is_empty() => {
            text.replace(pair, &format!("{name}={REDACTED}"))
        }
        _ => text,
    })
}

/// Reads the body of a 2xx response, failing if it exceeds `max` bytes.
pub(crate) async fn body(mut response: Response, max: usize) -> Result<Vec<u8>, String> {
    if !response.status().is_success() {
        return Err(describe_error(response).await);
    }
    let body = read_body(&mut response, max).await.map_err(describe_chain)?;
    body.ok_or_else(|| format!("the response is longer than {} MiB", max >> 20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_page_does_not_reveal_the_query() {
        let url = "http://db/write?u=ann&p=hunter2".parse().unwrap();
        let displayed = without_query("Cannot POST /write?u=ann&amp;p=hunter2", &url);
        assert_eq!(displayed, "Cannot POST /write?u=***&amp;p=***");
    }
}
