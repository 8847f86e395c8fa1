//! HTTP endpoints of other servers, and the credentials for them.

#[cfg(test)]
mod tests;

use client::http::describe_chain;
use reqwest::{Method, RequestBuilder, Response};
use url::Url;

pub use ::endpoint::body;
pub(crate) use ::endpoint::{HttpAccess, describe_error, too_long};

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

    /// Sends a request from [`Self::request`], and discards an OAuth 2.0 token that the server rejects.
    ///
    /// # Errors
    ///
    /// Fails if there is no response.
    pub async fn send(&self, request: RequestBuilder) -> Result<Response, String> {
        self.access.send(request).await.map_err(describe_chain)
    }
}
