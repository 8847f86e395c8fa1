//! HTTP endpoints of other servers, and the credentials for them.

#[cfg(test)]
mod tests;

use reqwest::{Method, RequestBuilder};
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
}
