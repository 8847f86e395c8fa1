//! Samples for tests and benchmarks: made-up hosts, a real Prometheus, and a client of its API, which nodes have too.

mod fleet;
mod prometheus;

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::Answer;
pub use fleet::{Fleet, INTERVAL};
pub use prometheus::Prometheus;

/// Milliseconds since 1970.
#[must_use]
pub fn now() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
}

/// A time as the API takes it.
#[must_use]
pub fn seconds(millis: i64) -> String {
    format!("{}.{:03}", millis / 1_000, millis % 1_000)
}

/// A server with Prometheus's API.
#[derive(Debug, Clone)]
pub struct Api {
    /// Where it is.
    pub url: String,
    http: reqwest::Client,
}

impl Api {
    /// The one at a host and port.
    #[must_use]
    pub fn at(address: &str) -> Self {
        Self {
            url: format!("http://{}", address.trim_start_matches("http://")),
            http: reqwest::Client::new(),
        }
    }

    async fn send(request: reqwest::RequestBuilder) -> Result<Answer> {
        let answer = request.timeout(Duration::from_secs(120)).send().await?;
        Ok(Answer {
            status: answer.status(),
            headers: answer.headers().clone(),
            text: answer.text().await?,
        })
    }

    /// Posts a body.
    ///
    /// # Errors
    /// There is no answer.
    pub async fn post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> Result<Answer> {
        let request = self.http.post(format!("{}{path}", self.url)).body(body);
        Self::send(
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)),
        )
        .await
    }

    /// Sends a body of remote write 1.0.
    ///
    /// # Errors
    /// There is no answer.
    pub async fn send_samples(&self, body: Vec<u8>) -> Result<Answer> {
        self.post(
            "/api/v1/write",
            &[("content-type", "application/x-protobuf"), ("content-encoding", "snappy")],
            body,
        )
        .await
    }

    /// The same until it is stored, as a sender does.
    ///
    /// # Errors
    /// It is refused, or not stored within a minute.
    pub async fn write(&self, body: &[u8]) -> Result<()> {
        let answer = crate::eventually(
            "the samples are answered for",
            Duration::from_secs(60),
            async || {
                let answer = self.send_samples(body.to_vec()).await?;
                ensure!(!answer.status.is_server_error(), "{}", answer.text);
                Ok(answer)
            },
        );
        answer.await?.success().map(drop)
    }

    /// Asks below `/api/v1/`, with a form.
    ///
    /// # Errors
    /// There is no answer.
    pub async fn ask(&self, path: &str, form: &[(&str, &str)]) -> Result<Answer> {
        Self::send(self.http.post(format!("{}/api/v1/{path}", self.url)).form(form)).await
    }

    /// The same with GET.
    ///
    /// # Errors
    /// There is no answer.
    pub async fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Answer> {
        Self::send(self.http.get(format!("{}/api/v1/{path}", self.url)).query(query)).await
    }

    /// The result of a query at a time.
    ///
    /// # Errors
    /// It fails, or has a warning.
    pub async fn query(&self, query: &str, time: i64) -> Result<Value> {
        let mut answer = self
            .ask("query", &[("query", query), ("time", &seconds(time))])
            .await?
            .success()?
            .json();
        ensure!(answer["warnings"].is_null(), "{query}: {}", answer["warnings"]);
        Ok(answer["data"]["result"].take())
    }

    /// The value of a query that gives one series now.
    ///
    /// # Errors
    /// It gives none, or several.
    pub async fn value(&self, query: &str) -> Result<f64> {
        let result = self.query(query, now()).await?;
        ensure!(result.as_array().is_some_and(|all| all.len() == 1), "{query} gives {result}");
        Ok(result[0]["value"][1].as_str().context("no float")?.parse()?)
    }
}

/// Whether two results have the same series and times, and values that differ by at most this share.
///
/// # Errors
/// Names the first difference.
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
                "{} items, not {}: {:.200} against {:.200}",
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
