//! Repeats the requests that an election interrupts, if that is safe.

use std::time::Duration;

use reqwest::{
    Method, RequestBuilder, Response, StatusCode, Url,
    header::{HeaderValue, RETRY_AFTER},
};
use serde_json::Value;
use tokio::time::sleep;

use super::{Client, IDEMPOTENCY_KEY, JsonResponse, REQUEST_TIMEOUT};
use crate::{error::CliError, output::note};

/// With the time for which the node holds each attempt, this outlasts an election between regions.
const MAX_RETRIES: usize = 2;
const RETRY_DELAY: Duration = Duration::from_secs(1);

impl Client {
    pub(super) async fn send(
        &self,
        method: Method,
        url: Url,
        body: Option<&Value>,
    ) -> Result<JsonResponse, CliError> {
        let complete = |request: RequestBuilder| {
            let request = request.timeout(REQUEST_TIMEOUT);
            match body {
                Some(body) => request.json(body),
                None => request,
            }
        };
        self.send_with(&self.http, &method, &url, complete).await
    }

    /// Retries a read, a write that has an idempotency key, and a PUT or DELETE that has changed nothing.
    pub(super) async fn send_with(
        &self,
        http: &reqwest::Client,
        method: &Method,
        url: &Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<JsonResponse, CliError> {
        let mut key: Option<HeaderValue> = None;
        let mut retries = 0;
        let mut was_unknown = false;
        loop {
            let with_key = |request: RequestBuilder| match &key {
                Some(key) => complete(request).header(IDEMPOTENCY_KEY, key),
                None => complete(request),
            };
            let response = self.follow_redirects(http, method, url.clone(), with_key).await?;
            let (returned_key, may_pass) = (retry_key(&response), is_temporary(&response));
            let result = self.read(response).await;
            let Err(CliError::Api(error)) = &result else { return result };
            let is_repeatable =
                *method == Method::GET || (method.is_idempotent() && error.changed_nothing);
            let is_safe = returned_key.is_some() || (may_pass && is_repeatable);
            if !is_safe || retries == MAX_RETRIES {
                if was_unknown && error.changed_nothing {
                    note(
                        "an earlier attempt may have been applied: check before you run this again",
                    );
                }
                return result;
            }
            if *method != Method::GET && !error.changed_nothing {
                note("the node cannot confirm yet that the change was applied; retrying");
            }
            was_unknown |= returned_key.is_some() && !error.changed_nothing;
            key = returned_key.or(key);
            retries += 1;
            sleep(RETRY_DELAY).await;
        }
    }
}

fn is_temporary(response: &Response) -> bool {
    response.status() == StatusCode::SERVICE_UNAVAILABLE
        && response.headers().contains_key(RETRY_AFTER)
}

/// Returns the idempotency key if the write can be retried.
fn retry_key(response: &Response) -> Option<HeaderValue> {
    let later = response.status() == StatusCode::SERVICE_UNAVAILABLE;
    response.headers().get(IDEMPOTENCY_KEY).filter(|_| later).cloned()
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
        task::JoinHandle,
    };

    use crate::client::{Client, Credentials, MAINTENANCE, Query};

    /// Starts a node that returns a 503 with this header, and then succeeds. Its task returns both requests.
    async fn unavailable_once(header: &'static str) -> (Client, JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let node = tokio::spawn(async move {
            let mut requests = Vec::new();
            for response in [&format!("503 Service Unavailable\r\n{header}"), "204 No Content"] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = vec![0; 4_096];
                let length = stream.read(&mut request).await.unwrap();
                requests.push(String::from_utf8_lossy(&request[..length]).into_owned());
                let response = format!(
                    "HTTP/1.1 {response}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
                );
                stream.write_all(response.as_bytes()).await.unwrap();
            }
            requests
        });
        (Client::new(url, &Credentials::default()).unwrap(), node)
    }

    #[tokio::test]
    async fn write_with_unknown_outcome_is_retried_with_its_idempotency_key() {
        let (client, node) = unavailable_once("idempotency-key: k1").await;
        client.write(&MAINTENANCE, "m", None).await.unwrap();
        let requests = node.await.unwrap();
        assert!(!requests[0].contains("idempotency-key"), "{}", requests[0]);
        assert!(requests[1].contains("idempotency-key: k1"), "{}", requests[1]);
    }

    #[tokio::test]
    async fn a_conditional_write_is_retried_with_its_key_and_its_condition() {
        let (client, node) = unavailable_once("idempotency-key: k1").await;
        client.create_resource("a", &serde_json::json!({}), None).await.unwrap();
        let retry = node.await.unwrap().remove(1);
        assert!(
            retry.contains("idempotency-key: k1") && retry.contains("if-none-match: *"),
            "{retry}"
        );
    }

    #[tokio::test]
    async fn without_a_key_only_a_read_is_retried() {
        let (client, _node) = unavailable_once("retry-after: 1").await;
        client.get(&MAINTENANCE, &[], &Query::new()).await.unwrap();
        let (client, _node) = unavailable_once("retry-after: 1").await;
        client.post(&MAINTENANCE, &[], &Query::new()).await.unwrap_err();
    }
}
