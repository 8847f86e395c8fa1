//! A client for an API server, with the current credentials.

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt};
use hyper::{
    Request,
    header::{CONTENT_TYPE, DATE},
};
use kube::{Client, Config, client::Body, core::WatchEvent};
use model::WallTime;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::{
    sync::watch::Receiver,
    time::{Instant, timeout},
};

use crate::{clock, reasons::Trouble};

/// Timeout for a `SelfSubjectAccessReview`.
const RIGHTS: Duration = Duration::from_secs(10);

/// An API client and details of its credentials.
pub(crate) struct Session {
    pub(crate) client: Client,
    /// The API server's URL.
    pub(crate) server: String,
    /// The API server's host and port, if it is reached over TLS without a proxy.
    pub(crate) address: Option<String>,
    /// Configuration for calling kubelets, if the credentials may be sent to them.
    pub(crate) kubelets: Option<Config>,
    /// Description of the credentials, for messages.
    pub(crate) credentials: String,
    /// Expiry time of the credentials, if this node has to refresh them.
    pub(crate) ends: Option<WallTime>,
    /// Expiry time of a static client certificate.
    pub(crate) certificate: Option<WallTime>,
}

/// The current session; `None` while the API server is unreachable.
pub(crate) type Sessions = Receiver<Option<Arc<Session>>>;

/// The result of a successful liveness request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Heard {
    pub(crate) latency: Duration,
    /// How far the API server's clock is ahead of the local one, in milliseconds.
    pub(crate) ahead: i64,
}

impl Session {
    /// Requests `/livez`. Any response shows that the API server is up, except 502 to 504, which come from a proxy. A
    /// 401 is a credentials error.
    pub(crate) async fn ping(&self, limit: Duration) -> Result<Heard, Trouble> {
        let began = Instant::now();
        let request = Request::get("/livez").body(Body::empty()).expect("the path is valid");
        let answer = async {
            let (head, body) = self.client.send(request).await?.into_parts();
            body.collect_bytes().await.map(|_| head)
        };
        let head = self.within(limit, answer).await?;
        match head.status.as_u16() {
            401 => Err(self.refused()),
            502..=504 => Err(Trouble::Theirs(format!("{} returned {}", self.server, head.status))),
            _ => {
                let date = head.headers.get(DATE).and_then(|date| date.to_str().ok());
                Ok(Heard { latency: began.elapsed(), ahead: clock::ahead(date) })
            }
        }
    }

    /// Sends a request and returns the response body.
    pub(crate) async fn ask(
        &self,
        request: Request<Vec<u8>>,
        limit: Duration,
    ) -> Result<String, Trouble> {
        self.within(limit, self.client.request_text(request)).await
    }

    /// Returns true if this user may `get` a core resource such as `nodes/stats`. Any user may make this access review.
    pub(crate) async fn may_read(&self, what: &str) -> Result<bool, Trouble> {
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
        let answer = self.ask(request, RIGHTS).await?;
        let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
        Ok(answer["status"]["allowed"] == true)
    }

    /// Opens a watch and returns its events.
    pub(crate) async fn events<T: Clone + DeserializeOwned>(
        &self,
        request: Request<Vec<u8>>,
        limit: Duration,
    ) -> Result<impl Stream<Item = Result<WatchEvent<T>, Trouble>>, Trouble> {
        let events = self.within(limit, self.client.request_events(request)).await?;
        Ok(events.map(|event| event.map_err(|error| self.trouble(&error))))
    }

    async fn within<T>(
        &self,
        limit: Duration,
        answer: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, Trouble> {
        let silent = |_| Trouble::Theirs(format!("{} is not responding", self.server));
        timeout(limit, answer).await.map_err(silent)?.map_err(|error| self.trouble(&error))
    }

    /// Classifies an error of the kube client.
    pub(crate) fn trouble(&self, error: &kube::Error) -> Trouble {
        match error {
            kube::Error::Api(status) if status.code == 401 => self.refused(),
            kube::Error::Api(status) => Trouble::of_status(status),
            kube::Error::Auth(_) => Trouble::Ours(format!("{}: {error}", self.credentials)),
            kube::Error::SerdeError(_) => Trouble::Theirs(format!("the response is not valid JSON: {error}")),
            _ => Trouble::of_way(error, &self.server),
        }
    }

    fn refused(&self) -> Trouble {
        let Self { server, credentials, .. } = self;
        Trouble::Ours(format!(
            "{server} rejected {credentials} (401): expired, or for another cluster"
        ))
    }
}

/// Waits until the API server is reachable.
pub(crate) async fn answering(sessions: &mut Sessions) -> Arc<Session> {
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
pub(crate) async fn silent(sessions: &mut Sessions) {
    if sessions.wait_for(Option::is_none).await.is_err() {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::{
        access::{Access, Reader},
        testing::{server::Answer, tls::secured},
    };

    async fn ping(url: String, authority: Option<String>) -> Result<Heard, Trouble> {
        let session = Reader::new(Access::Server { url, token: None, authority }).read().await;
        session.expect("the client can be built").ping(Duration::from_secs(10)).await
    }

    #[tokio::test]
    async fn what_is_wrong_on_the_way_is_told_with_the_remedy() {
        let well = |_: &str| Answer::Whole(200, String::new());
        let (known, pem, _tasks) = secured("127.0.0.1", well).await;
        ping(format!("https://{known}"), Some(pem.clone())).await.expect("the ping succeeds");
        let (other, theirs, _others) = secured("elsewhere.example", well).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a loopback port is free");
        let free = listener.local_addr().expect("the listener is bound");
        drop(listener);
        for (url, authority, expected) in [
            (
                format!("https://{other}"),
                pem.clone(),
                "is signed by an untrusted CA",
            ),
            (format!("https://{other}"), theirs, "is not valid for this name"),
            (format!("http://{free}"), pem, "no API server is listening there"),
        ] {
            let trouble = ping(url, Some(authority)).await.expect_err("the ping fails");
            assert!(trouble.text().contains(expected), "{trouble:?}");
        }
    }

    #[tokio::test]
    async fn a_host_that_nobody_knows_is_this_nodes_fault() {
        // The label is too long for DNS, so no query is sent.
        let host = "x".repeat(70);
        let trouble = ping(format!("http://{host}"), None).await.expect_err("the host does not resolve");
        let Trouble::Ours(reason) = &trouble else { panic!("{trouble:?}") };
        assert!(reason.contains("cannot resolve the host"), "{reason}");
    }
}
