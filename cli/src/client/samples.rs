//! Requests whose body is a remote write message.

use reqwest::{
    Method, RequestBuilder,
    header::{CONTENT_ENCODING, CONTENT_TYPE},
};

use super::{APPLY_TIMEOUT, Client, JsonResponse, Query};
use crate::error::CliError;

impl Client {
    /// Sends samples. The timeout is long, because the node may wait for an external store.
    pub(crate) async fn post_samples(
        &self,
        path: &[&str],
        query: &Query,
        body: &[u8],
    ) -> Result<JsonResponse, CliError> {
        let complete = |request: RequestBuilder| {
            request
                .timeout(APPLY_TIMEOUT)
                .header(CONTENT_TYPE, "application/x-protobuf")
                .header(CONTENT_ENCODING, "snappy")
                .body(body.to_vec())
        };
        let url = self.url(path, &[], query);
        let sent = self.follow_redirects(&self.http_long_timeout, &Method::POST, url, complete);
        self.read(sent.await?).await
    }
}
