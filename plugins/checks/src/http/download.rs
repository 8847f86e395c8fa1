//! Downloads a document for a check or source that queries a third party, such as a registry.

use std::sync::Arc;

use client::{Budget, ProbeError};
use hyper::{
    Response,
    header::{ACCEPT, HeaderValue},
};
use kit::Shared;
use model::spec::Origin;
use serde_json::{Map, Value};
use url::Url;

use super::{BodyThreads, CookieJar, HttpCheck, HttpProbe, Measurements, body, reasons};

/// Sends a GET request with these keys of an `http` check. Returns the response of any status, up to 1 MiB.
pub(crate) async fn download(
    shared: &Arc<Shared>,
    origin: Origin,
    url: &str,
    keys: Map<String, Value>,
    budget: Budget,
) -> Result<Response<Vec<u8>>, ProbeError> {
    let check =
        HttpCheck::for_url(url, keys).map_err(|error| ProbeError::failed(error.to_string()))?;
    let probe = HttpProbe::new(Arc::clone(shared), BodyThreads::default(), &check, origin)
        .map_err(ProbeError::failed)?;
    let first = probe.prepare(budget).await?;
    let (mut cookies, mut unused) = (CookieJar::default(), Measurements::default());
    let (_, mut response) = probe.fetch(first, &mut cookies, budget, &mut unused).await?;
    let mut document = Response::new(body::read(&mut response, budget).await?.decompress()?);
    *document.status_mut() = response.status().try_into().unwrap_or_default();
    document.headers_mut().clone_from(response.headers());
    response.finish(budget).await;
    Ok(document)
}

impl HttpCheck {
    /// Returns the configured URL.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Requests JSON from the configured origin, with only the path and query of `page`. A server's link therefore
    /// cannot send credentials elsewhere, and works even if a reverse proxy has made its scheme or host wrong.
    ///
    /// # Errors
    ///
    /// The request failed, its status is not 200, or its body exceeds `max_mib` MiB.
    pub async fn get_page(
        &self,
        shared: &Arc<Shared>,
        origin: Origin,
        page: &Url,
        max_mib: usize,
        budget: Budget,
    ) -> Result<Response<Vec<u8>>, ProbeError> {
        let probe = HttpProbe::new(Arc::clone(shared), BodyThreads::default(), self, origin)
            .map_err(ProbeError::failed)?;
        let mut request = probe.prepare(budget).await?;
        request.hop.url.set_path(page.path());
        request.hop.url.set_query(page.query());
        request.headers.entry(ACCEPT).or_insert(HeaderValue::from_static("application/json"));
        let mut cookies = CookieJar::default();
        let (hop, mut response) =
            probe.fetch(request, &mut cookies, budget, &mut Measurements::default()).await?;
        if response.status() != 200 {
            // Without expected codes, the reason does not suggest `follow_redirects`.
            return Err(reasons::unexpected_status(&hop, &response, &[]));
        }
        let body = body::read_at_most(&mut response, max_mib, budget).await;
        let body = body.map_err(|error| reasons::with_request(&hop, error))?;
        let mut document = Response::new(body.decompress()?);
        document.headers_mut().clone_from(response.headers());
        response.finish(budget).await;
        Ok(document)
    }
}
