//! Metrics history support for tests and benchmarks: synthetic hosts, a real Prometheus, and a client for the
//! Prometheus API, which nodes also serve.

mod prometheus;
mod store;
mod synthetic;

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::HttpResponse;
pub use prometheus::Prometheus;
pub use store::{Engine, ExternalStore, Server};
pub use synthetic::{INTERVAL, SyntheticHosts};

/// The current Unix time in milliseconds.
#[must_use]
pub fn now() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
}

/// Formats a timestamp for the API.
#[must_use]
pub fn seconds(millis: i64) -> String {
    format!("{}.{:03}", millis / 1_000, millis % 1_000)
}

/// A client for a server that implements the Prometheus API.
#[derive(Debug, Clone)]
pub struct Api {
    /// The base URL.
    pub url: String,
    http: reqwest::Client,
}

impl Api {
    /// Creates a client for `HOST:PORT`.
    #[must_use]
    pub fn at(address: &str) -> Self {
        Self {
            url: format!("http://{}", address.trim_start_matches("http://")),
            http: crate::client::plain_http().build().expect("a plain HTTP client can be built"),
        }
    }

    async fn send(request: reqwest::RequestBuilder) -> Result<HttpResponse> {
        let response = request.timeout(Duration::from_secs(120)).send().await?;
        Ok(HttpResponse {
            status: response.status(),
            headers: response.headers().clone(),
            text: response.text().await?,
        })
    }

    /// Sends a POST request.
    ///
    /// # Errors
    ///
    /// Fails if no response is received.
    pub async fn post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> Result<HttpResponse> {
        let request = self.http.post(format!("{}{path}", self.url)).body(body);
        Self::send(
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)),
        )
        .await
    }

    /// Sends a remote write 1.0 request.
    ///
    /// # Errors
    ///
    /// Fails if no response is received.
    pub async fn send_samples(&self, body: Vec<u8>) -> Result<HttpResponse> {
        self.post(
            "/api/v1/write",
            &[("content-type", "application/x-protobuf"), ("content-encoding", "snappy")],
            body,
        )
        .await
    }

    /// Sends a remote write request and retries on server errors, as a real sender does.
    ///
    /// # Errors
    ///
    /// Fails if the samples are rejected, or not stored within a minute.
    pub async fn write(&self, body: &[u8]) -> Result<()> {
        let response = crate::eventually(
            "the remote write gets a final response",
            Duration::from_secs(60),
            async || {
                let response = self.send_samples(body.to_vec()).await?;
                ensure!(!response.status.is_server_error(), "{}", response.text);
                Ok(response)
            },
        );
        response.await?.success().map(drop)
    }

    /// Posts a form to a path under `/api/v1/`.
    ///
    /// # Errors
    ///
    /// Fails if no response is received.
    pub async fn post_form(&self, path: &str, form: &[(&str, &str)]) -> Result<HttpResponse> {
        Self::send(self.http.post(format!("{}/api/v1/{path}", self.url)).form(form)).await
    }

    /// Sends a GET request to a path under `/api/v1/`.
    ///
    /// # Errors
    ///
    /// Fails if no response is received.
    pub async fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<HttpResponse> {
        Self::send(self.http.get(format!("{}/api/v1/{path}", self.url)).query(query)).await
    }

    /// Runs an instant query and returns its result.
    ///
    /// # Errors
    ///
    /// Fails if the query fails or returns a warning.
    pub async fn query(&self, query: &str, time: i64) -> Result<Value> {
        let mut response = self
            .post_form("query", &[("query", query), ("time", &seconds(time))])
            .await?
            .success()?
            .json();
        ensure!(response["warnings"].is_null(), "{query}: {}", response["warnings"]);
        Ok(response["data"]["result"].take())
    }

    /// Returns the current value of a query that yields exactly one series.
    ///
    /// # Errors
    ///
    /// Fails if it yields none or several.
    pub async fn value(&self, query: &str) -> Result<f64> {
        let result = self.query(query, now()).await?;
        ensure!(result.as_array().is_some_and(|all| all.len() == 1), "{query} returned {result}");
        Ok(result[0]["value"][1].as_str().context("no float value")?.parse()?)
    }
}

/// Checks that two results have the same series and timestamps, and values within a relative `tolerance`.
///
/// # Errors
///
/// Returns the first difference.
pub fn same(ours: &Value, theirs: &Value, tolerance: f64) -> Result<()> {
    match (ours, theirs) {
        (Value::Array(ours), Value::Array(theirs)) => {
            let [ours, theirs] = [ours, theirs].map(|all| {
                let mut all: Vec<&Value> = all.iter().collect();
                all.sort_by_cached_key(|item| item.get("metric").map(Value::to_string));
                all
            });
            ensure!(
                ours.len() == theirs.len(),
                "{} items, expected {}: {:.200} versus {:.200}",
                ours.len(),
                theirs.len(),
                format!("{:?}", ours.last()),
                format!("{:?}", theirs.last())
            );
            ours.into_iter()
                .zip(theirs)
                .try_for_each(|(ours, theirs)| same(ours, theirs, tolerance))
        }
        (Value::Object(one), Value::Object(other))
            if one.keys().eq(other.keys()) && one.get("metric") == other.get("metric") =>
        {
            one.keys()
                .try_for_each(|key| same(&ours[key], &theirs[key], tolerance))
                .with_context(|| ours["metric"].to_string())
        }
        (Value::Number(one), Value::Number(other)) if one.as_f64() == other.as_f64() => Ok(()),
        _ if ours == theirs => Ok(()),
        _ => match [ours, theirs]
            .map(|value| value.as_str().and_then(|text| text.parse::<f64>().ok()))
        {
            [Some(one), Some(other)]
                if other.is_finite()
                    && (one - other).abs() <= tolerance * other.abs().max(1e-3) =>
            {
                Ok(())
            }
            _ => bail!("{:.300} is not {:.300}", ours.to_string(), theirs.to_string()),
        },
    }
}

/// Writes an hourly series for some days until now, with a sample every 5 minutes in the last two.
/// `selector` is a list such as `name,a=b`, and `value` gets a sample's age in days.
///
/// # Errors
///
/// Fails if the node rejects the samples.
pub async fn write_past(
    node: &crate::Node,
    selector: &str,
    days: i64,
    value: impl Fn(f64) -> f64,
) -> Result<()> {
    let pairs =
        selector.split(',').map(|pair| pair.split_once('=').unwrap_or((series::NAME, pair)));
    let labels = series::Labels::of(pairs);
    let end = now();
    let mut message = wire::remote_write::Message::default();
    for step in (0..=days * 288).rev().filter(|step| step % 12 == 0 || *step < 2 * 288) {
        let datum = series::Datum::Float(value(step as f64 / 288.0));
        message.push(labels.view(), end - step * 300_000, &datum);
    }
    Api::at(&node.address()).write(&message.body()).await
}
