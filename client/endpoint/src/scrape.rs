//! The request of a scrape, and the forms in which it travels to an agent and back.
//!
//! Invariant: an agent only fetches pages. Nodes discover, parse and relabel, so a job means the same on both. These
//! types are part of the agents' protocol and spool, so a new field needs a default.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use client::{dns::system, error::with_blame, http::read_body};
use model::{
    Millis, WallTime,
    attempt::{Attempt, Cause, Phase, Timing},
};
use reqwest::{
    Response,
    header::{ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};
use url::Url;

use crate::{Failure, HttpAccess, describe_error, too_long};

/// The largest response that any job accepts, uncompressed.
pub const MAX_RESPONSE_BYTES: usize = 32 << 20;
/// The error for a job that has both.
pub const NO_PROXY_ON_AGENTS: &str =
    "an agent does not scrape through a proxy, which would bypass its address policy";
/// Scrapes start in groups, this many milliseconds apart, because one that wakes the node alone finds the CPU's caches
/// cold. Larger groups would show in `scrape_duration_seconds`.
const PHASE_STEP_MS: u64 = 100;
/// A shorter stall is the normal noise of a shared machine, as for checks.
const MIN_SUBTRACTED_STALL: Duration = Duration::from_millis(100);
const TIMEOUT_HEADER: HeaderName = HeaderName::from_static("x-prometheus-scrape-timeout-seconds");

/// The request for one page of metrics.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PageRequest {
    /// May be an invalid URL, which the request then reports.
    pub url: String,
    /// The `Accept` header.
    pub accept: String,
    /// True to request compression.
    pub wants_gzip: bool,
    /// The limit for the whole request.
    pub timeout: Millis,
    /// The limit for the body.
    pub max_bytes: usize,
}

/// A page of metrics, as the target sent it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Page {
    /// The body.
    #[serde(with = "base64_in_json")]
    pub bytes: Vec<u8>,
    /// True if the body is compressed.
    pub is_gzip: bool,
    /// The `Content-Type` header.
    pub content_type: Option<String>,
}

/// The response to a [`PageRequest`].
#[derive(Serialize, Deserialize)]
pub struct Fetched {
    /// The page.
    pub page: Page,
    /// Excludes the wait for the permit. That is our delay, so it does not count against the target's timeout.
    pub duration: Duration,
    /// Absent if another process has read the body.
    #[serde(skip)]
    pub permit: Option<OwnedSemaphorePermit>,
}

/// The part of a job that one agent scrapes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgentJob {
    /// The job's [`crate::keys::ALL`] as they are written. Files and secrets are the agent's own.
    pub http: Value,
    /// The targets.
    pub targets: Vec<AgentTarget>,
}

/// A target of an [`AgentJob`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgentTarget {
    /// A hash that is the same on all nodes. It is also the phase of the scrapes.
    pub id: u64,
    /// The time between scrapes.
    pub interval: Millis,
    /// The request.
    pub request: PageRequest,
}

/// One scrape of an [`AgentTarget`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgentScrape {
    /// The target's id.
    pub target: u64,
    /// The scheduled time, by the cluster's clock.
    pub at: WallTime,
    /// The duration of the request.
    pub duration: Duration,
    /// The page, or the reason why the target is down.
    pub page: Result<Page, String>,
    /// The attempt, if the connection failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<Attempt>,
}

/// Returns the wait from `now` until the next time that is about `phase` after a multiple of the interval.
#[must_use]
pub fn until_next_slot(now: WallTime, interval: Millis, phase: u64) -> Millis {
    let interval = interval.0.max(1);
    let phase = phase % interval / PHASE_STEP_MS * PHASE_STEP_MS;
    Millis(interval - now.0.cast_unsigned().wrapping_sub(phase) % interval)
}

impl PageRequest {
    /// Sends the request, and takes one of `body_reads` before it reads the body. `stalled` returns the time for which
    /// this process has stood still since the call.
    ///
    /// # Errors
    /// There is no complete and successful response in time.
    pub async fn send(
        &self,
        access: &HttpAccess,
        body_reads: &Arc<Semaphore>,
        stalled: impl Fn() -> Duration,
    ) -> Result<Fetched, Failure> {
        let began = Instant::now();
        let fetched = self.fetch(access, body_reads).await;
        self.timed(fetched, began.elapsed(), stalled())
    }

    /// Keeps a stall from passing for the target's response time or timeout, and says whose fault a failure is.
    fn timed(
        &self,
        fetched: Result<Fetched, Failure>,
        took: Duration,
        stalled: Duration,
    ) -> Result<Fetched, Failure> {
        match fetched {
            Ok(fetched) if stalled >= MIN_SUBTRACTED_STALL => {
                Ok(Fetched { duration: fetched.duration.saturating_sub(stalled), ..fetched })
            }
            Err(Failure::Unreachable(reason, Some(attempt))) => {
                let timing = Timing {
                    timeout: self.timeout,
                    extension: Millis(0),
                    took: Millis::of(took),
                    stalled: Millis::of(stalled),
                };
                let attempt = Some(Attempt { timing: Some(timing), ..attempt });
                Err(Failure::Unreachable(with_blame(reason, attempt), attempt))
            }
            other => other,
        }
    }

    async fn fetch(
        &self,
        access: &HttpAccess,
        body_reads: &Arc<Semaphore>,
    ) -> Result<Fetched, Failure> {
        let url: Url = self.url.parse().map_err(|error| {
            Failure::Final(format!("the address of the target is not a valid URL: {error}"))
        })?;
        let late = |attempt| {
            Failure::Unreachable(format!("no response within {}", self.timeout), Some(attempt))
        };
        let limit = self.timeout.as_duration();
        let began = Instant::now();
        let host = url.host_str().filter(|_| access.proxy.is_none());
        let request = Box::pin(access.get(url.clone(), self.headers()));
        let response = system::timeout(host, limit, request).await.map_err(late)??;
        let used = began.elapsed();
        let permit = Arc::clone(body_reads).acquire_owned().await.ok();
        let resumed = Instant::now();
        let page = timeout(limit.saturating_sub(used), self.read(response)).await;
        let page = page.map_err(|_| late(Attempt::new(Phase::Body, Cause::TimedOut)))??;
        Ok(Fetched { page, duration: used + resumed.elapsed(), permit })
    }

    fn headers(&self) -> HeaderMap {
        let seconds = self.timeout.as_duration().as_secs_f64().to_string();
        let all = [
            (ACCEPT, &*self.accept),
            (ACCEPT_ENCODING, if self.wants_gzip { "gzip" } else { "identity" }),
            (TIMEOUT_HEADER, &*seconds),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name, value.parse().ok()?))).collect()
    }

    async fn read(&self, mut response: Response) -> Result<Page, Failure> {
        if !response.status().is_success() {
            return Err(Failure::Final(describe_error(response).await));
        }
        let max = self.max_bytes.min(MAX_RESPONSE_BYTES);
        let body = read_body(&mut response, max).await;
        let body = body.map_err(Failure::of_request)?;
        let header = |name: HeaderName| response.headers().get(name)?.to_str().ok();
        let encoding = header(CONTENT_ENCODING).unwrap_or_default();
        Ok(Page {
            bytes: body.ok_or_else(|| Failure::Final(too_long(max)))?,
            is_gzip: encoding.to_ascii_lowercase().ends_with("gzip"),
            content_type: header(CONTENT_TYPE).map(str::to_owned),
        })
    }
}

/// JSON would otherwise spell each byte as a number.
mod base64_in_json {
    use base64::{Engine, engine::general_purpose::STANDARD};
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], output: S) -> Result<S::Ok, S::Error> {
        if output.is_human_readable() {
            return output.serialize_str(&STANDARD.encode(bytes));
        }
        output.serialize_bytes(bytes)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<u8>, D::Error> {
        if input.is_human_readable() {
            return STANDARD.decode(String::deserialize(input)?).map_err(Error::custom);
        }
        Vec::deserialize(input)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_our_own_fault_only_after_a_stall() {
        let timeout = Millis::from_secs(10);
        let request = PageRequest {
            url: String::new(),
            accept: String::new(),
            wants_gzip: false,
            timeout,
            max_bytes: 0,
        };
        for (stalled, is_own) in [(Duration::ZERO, false), (Duration::from_secs(9), true)] {
            let attempt = Attempt::new(Phase::Waiting, Cause::TimedOut);
            let late = Err(Failure::Unreachable("late".to_owned(), Some(attempt)));
            let failure = request.timed(late, timeout.as_duration(), stalled).err().unwrap();
            assert_eq!(failure.is_own(), is_own);
            assert_eq!(failure.to_string().contains("Bellwether's side"), is_own);
        }
    }
}
