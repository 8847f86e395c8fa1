//! Several teams share one cluster.

mod adjustments;
mod command_line;
mod contacts;
mod findings;
mod isolation;
mod members;
mod named;
mod observer;
mod on_call;
mod overrides;
mod protocols;
mod queries;
mod references;
mod remote;
mod routes;
mod team;
mod warnings;
mod writes;

use std::{net::Ipv4Addr, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, HttpResponse, Method, Node, Wait,
    receiver::{Receiver, Reply},
};
use jiff::{SignedDuration, Timestamp};
use reqwest::{RequestBuilder, Response, Url};
use serde_json::Value;

const WAIT: Wait = Wait::up_to(Duration::from_secs(40)).every(Duration::from_millis(100));
/// Shorter than the node's idle timeout, so that no request is sent on a connection that the node is closing.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The path at which a mock gets notifications.
const HOOK: &str = "/hook";

/// A client with a bearer token. Unlike the harness's client, it can leave a response unread, which streams need.
struct Caller {
    http: reqwest::Client,
    base: String,
    token: String,
}

impl Caller {
    fn new(node: &Node, token: &str) -> Result<Self> {
        let base = format!("http://{}", node.address());
        Ok(Self { http: http_client().build()?, base, token: token.to_owned() })
    }

    /// Builds a request. A null body is left out, and a string is sent as plain text.
    fn request(&self, method: &Method, path: &str, body: &Value) -> RequestBuilder {
        let request = self.http.request(method.clone(), format!("{}{path}", self.base));
        let request = request.bearer_auth(&self.token);
        match body {
            Value::Null => request,
            Value::String(text) => request.header("content-type", "text/plain").body(text.clone()),
            _ => request.json(body),
        }
    }

    /// Sends a request once.
    async fn send(&self, method: &Method, path: &str, body: &Value) -> Result<HttpResponse> {
        let sent = self.request(method, path, body).send().await;
        let response = sent.with_context(|| format!("{method} {path}"))?;
        let mut whole = head_of(&response);
        whole.text = response.text().await?;
        Ok(whole)
    }

    /// Sends a request that must succeed, and retries it while there is no leader.
    async fn expect(&self, method: &Method, path: &str, body: &Value) -> Result<HttpResponse> {
        let attempt = async || {
            let response = self.send(method, path, body).await?;
            ensure!(!response.is_retryable(), "{}", response.text);
            Ok(response)
        };
        WAIT.until(path, attempt).await?.success().with_context(|| format!("{method} {path}"))
    }

    async fn get(&self, path: &str) -> Result<Value> {
        Ok(self.expect(&Method::GET, path, &Value::Null).await?.json())
    }

    async fn put(&self, path: &str, body: &Value) -> Result<Value> {
        Ok(self.expect(&Method::PUT, path, body).await?.json())
    }

    async fn post(&self, path: &str, body: &Value) -> Result<Value> {
        Ok(self.expect(&Method::POST, path, body).await?.json())
    }
}

fn http_client() -> reqwest::ClientBuilder {
    let builder = reqwest::Client::builder().no_proxy().tls_certs_only([]);
    builder.pool_idle_timeout(POOL_IDLE_TIMEOUT).timeout(WAIT.limit)
}

/// Returns the status and headers of a response, with an empty body.
fn head_of(response: &Response) -> HttpResponse {
    HttpResponse {
        status: response.status(),
        headers: response.headers().clone(),
        text: String::new(),
    }
}

/// Builds the file of a small node with authentication and these lines. Teams may notify mocks on loopback.
fn config(yaml: &str) -> Config {
    let common = "auth: {}\ntargets: { allow: [127.0.0.1] }";
    Config::new().shards(1).timing("1s", "900ms").extra(&format!("{common}\n{yaml}"))
}

/// Returns the items of a list, which is an array or has the key `items`.
fn items(list: &Value) -> &[Value] {
    list.get("items").unwrap_or(list).as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns a string or a number as it is written in a path.
fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn with_query(path: &str, parameters: &[(&str, &str)]) -> Result<String> {
    let url = Url::parse_with_params("http://localhost", parameters)?;
    Ok(format!("{path}?{}", url.query().unwrap_or_default()))
}

fn hours_from_now(hours: i64) -> Timestamp {
    Timestamp::now() + SignedDuration::from_hours(hours)
}

fn start_mock() -> Result<Receiver> {
    Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, ""))
}

/// Returns the headers and the body of each request that a mock got below a path.
fn requests(mock: &Receiver, path: &str) -> Vec<String> {
    let calls = mock.calls(path).into_iter();
    calls.map(|call| format!("{:?} {}", call.headers, call.body)).collect()
}

async fn is_notified(mock: &Receiver, path: &str, text: &str) -> Result<()> {
    WAIT.until("the receiver is notified", async || {
        let all = requests(mock, path);
        ensure!(all.iter().any(|one| one.contains(text)), "{path} did not get {text}: {all:?}");
        Ok(())
    })
    .await
}
