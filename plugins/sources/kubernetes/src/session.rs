//! A client for an API server, with the current credentials.

use std::{sync::Arc, time::Duration};

use client::dns::system;
use futures_util::Stream;
use hyper::{
    Request,
    header::{ACCEPT_ENCODING, CONTENT_TYPE, DATE, HeaderValue},
};
use kube::{Client, client::Body, core::WatchEvent};
use model::WallTime;
use serde_json::{Value, json};
use tokio::{sync::watch::Receiver, time::Instant};

use crate::{
    access::{RetryUntil, Transport},
    api_error::ApiError,
    clock,
    watch::{Item, stream},
};

/// Timeout for a `SelfSubjectAccessReview`.
const ACCESS_REVIEW_TIMEOUT: Duration = Duration::from_secs(10);

/// An API client and details of its credentials.
pub(crate) struct Session {
    pub(crate) client: Client,
    /// The API server's URL.
    pub(crate) server: String,
    /// The API server's host and port, if it is reached over TLS without a proxy.
    pub(crate) address: Option<String>,
    /// Configuration for calling kubelets, if the credentials may be sent to them.
    pub(crate) kubelets: Option<Transport>,
    /// Description of the credentials, for messages.
    pub(crate) credentials: String,
    /// Expiry time of the credentials, if this node has to refresh them.
    pub(crate) expires_at: Option<WallTime>,
    /// Expiry time of a static client certificate.
    pub(crate) certificate: Option<WallTime>,
}

/// The current session; `None` while the API server is unreachable.
pub(crate) type Sessions = Receiver<Option<Arc<Session>>>;

/// The result of a successful liveness request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ping {
    pub(crate) latency: Duration,
    /// How far the API server's clock is ahead of the local one, in milliseconds.
    pub(crate) skew_ms: i64,
}

impl Session {
    /// Requests `/livez`. Any response shows that the API server is up, except 502 to 504, which come from a proxy. A
    /// 401 is a credentials error.
    pub(crate) async fn ping(&self, time_limit: Duration) -> Result<Ping, ApiError> {
        let began = Instant::now();
        let request = Request::get("/livez").body(Body::empty()).expect("the path is valid");
        let response = async {
            let (head, body) = self.client.send(request).await?.into_parts();
            body.collect_bytes().await.map(|_| head)
        };
        let head = self.with_timeout(time_limit, response).await?;
        match head.status.as_u16() {
            401 => Err(self.unauthorized()),
            502..=504 => Err(ApiError::Remote(format!("{} returned {}", self.server, head.status))),
            _ => {
                let date = head.headers.get(DATE).and_then(|date| date.to_str().ok());
                Ok(Ping { latency: began.elapsed(), skew_ms: clock::ahead(date) })
            }
        }
    }

    /// Sends a request and returns the response body.
    pub(crate) async fn request_text(
        &self,
        request: Request<Vec<u8>>,
        time_limit: Duration,
    ) -> Result<String, ApiError> {
        self.with_timeout(time_limit, self.client.request_text(retrying(request, time_limit))).await
    }

    /// Returns true if this user may `get` a core resource such as `nodes/stats`. Any user may make this access review.
    pub(crate) async fn may_read(&self, what: &str) -> Result<bool, ApiError> {
        let (resource, part) = what.split_once('/').unwrap_or((what, ""));
        let review = json!({
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {"verb": "get", "resource": resource, "subresource": part}},
        });
        let request = Request::post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews")
            .header(CONTENT_TYPE, "application/json")
            .body(review.to_string().into_bytes())
            .expect("the path is valid");
        let response = self.request_text(request, ACCESS_REVIEW_TIMEOUT).await?;
        let response: Value = serde_json::from_str(&response).unwrap_or_default();
        Ok(response["status"]["allowed"] == true)
    }

    /// Opens a watch and returns its events.
    pub(crate) async fn events<T: Item>(
        &self,
        mut request: Request<Vec<u8>>,
        time_limit: Duration,
    ) -> Result<impl Stream<Item = Result<WatchEvent<T>, ApiError>>, ApiError> {
        // Kubernetes 1.37 compresses each event separately, and tower-http decompresses only the first.
        request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        let response = self.client.request_stream(retrying(request, time_limit));
        let body = self.with_timeout(time_limit, response).await?;
        Ok(stream::events(body, |error| self.classify(&error)))
    }

    async fn with_timeout<T>(
        &self,
        time_limit: Duration,
        response: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, ApiError> {
        let address = self.address.as_deref().and_then(|address| address.rsplit_once(':'));
        let response = system::timeout(address.map(|(host, _)| host), time_limit, response).await;
        let response = response.map_err(|attempt| ApiError::from_timeout(attempt, &self.server))?;
        response.map_err(|error| self.classify(&error))
    }

    /// Classifies an error of the kube client.
    pub(crate) fn classify(&self, error: &kube::Error) -> ApiError {
        match error {
            kube::Error::Api(status) if status.code == 401 => self.unauthorized(),
            kube::Error::Api(status) => ApiError::from_status(status),
            kube::Error::SerdeError(_) => {
                ApiError::Remote(format!("the response is not valid JSON: {error}"))
            }
            _ => ApiError::from_transport(error, &self.server),
        }
    }

    fn unauthorized(&self) -> ApiError {
        let Self { server, credentials, .. } = self;
        ApiError::Local(format!(
            "{server} rejected {credentials} (401): expired, or for another cluster"
        ))
    }
}

/// Lets a request wait for `Retry-After` during the first half of its time limit.
fn retrying(mut request: Request<Vec<u8>>, time_limit: Duration) -> Request<Vec<u8>> {
    request.extensions_mut().insert(RetryUntil(Instant::now() + time_limit / 2));
    request
}

/// Waits until the API server is reachable.
pub(crate) async fn wait_reachable(sessions: &mut Sessions) -> Arc<Session> {
    loop {
        if let Ok(session) = sessions.wait_for(Option::is_some).await
            && let Some(session) = &*session
        {
            return Arc::clone(session);
        }
        // The sender is gone, so no session will ever arrive.
        std::future::pending::<()>().await;
    }
}

/// Waits until the API server is unreachable.
pub(crate) async fn wait_unreachable(sessions: &mut Sessions) {
    if sessions.wait_for(Option::is_none).await.is_err() {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::{
        access::{Access, CredentialsLoader},
        testing::{server::MockResponse, tls::tls_server},
    };

    async fn ping(url: String, authority: Option<String>) -> Result<Ping, ApiError> {
        let session =
            CredentialsLoader::new(Access::Server { url, token: None, authority }).read().await;
        session.expect("the client can be built").ping(Duration::from_secs(10)).await
    }

    #[tokio::test]
    async fn transport_errors_name_the_remedy() {
        let well = |_: &str| MockResponse::Body(200, String::new());
        let (known, pem, _tasks) = tls_server("127.0.0.1", well).await;
        ping(format!("https://{known}"), Some(pem.clone())).await.expect("the ping succeeds");
        let (other, theirs, _others) = tls_server("elsewhere.example", well).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a loopback port is free");
        let free = listener.local_addr().expect("the listener is bound");
        drop(listener);
        for (url, authority, expected) in [
            (format!("https://{other}"), pem.clone(), "is signed by an untrusted CA"),
            (format!("https://{other}"), theirs, "is not valid for this name"),
            (format!("http://{free}"), pem, "no API server is listening there"),
        ] {
            let error = ping(url, Some(authority)).await.expect_err("the ping fails");
            assert!(error.text().contains(expected), "{error:?}");
        }
    }

    #[tokio::test]
    async fn unresolvable_host_is_a_local_error() {
        // The label is too long for DNS, so no query is sent.
        let host = "x".repeat(70);
        let error =
            ping(format!("http://{host}"), None).await.expect_err("the host does not resolve");
        let ApiError::Local(reason) = &error else { panic!("{error:?}") };
        assert!(reason.contains("cannot resolve the host"), "{reason}");
    }
}
