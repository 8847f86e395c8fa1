//! Reads a response body within limits, and limits the threads that evaluate it.

use std::{
    borrow::Cow,
    sync::Arc,
    time::{Duration, Instant as Clock},
};

use client::{Budget, Phase, ProbeError};
use hyper::{HeaderMap, body::Bytes, header::CONTENT_TYPE};
use model::Miss;
use serde_json::Value;
use tokio::{
    sync::Semaphore,
    task::{JoinError, spawn_blocking},
    time::{Instant, timeout_at},
};

use super::{charset, decompress, pattern::DeadlineExceeded, response::HttpResponse};

pub(super) const MAX_BODY: usize = 1024 * 1024;
/// A body without assertions and of unknown length may be an endless stream. It counts as complete after this idle
/// time, or after the total time below.
const STREAM_IDLE_TIMEOUT: Duration = Duration::from_millis(200);
const STREAM_TIMEOUT: Duration = Duration::from_secs(1);

/// Kept low, because an evaluation that does not end also occupies a CPU.
const MAX_EVALUATION_THREADS: usize = 4;

/// Limits the threads that evaluate bodies, across all checks.
#[derive(Clone)]
pub(crate) struct BodyThreads(Arc<Semaphore>);

impl Default for BodyThreads {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_EVALUATION_THREADS)))
    }
}

impl From<DeadlineExceeded> for ProbeError {
    /// The message is constant, so that it is reported only once.
    fn from(_: DeadlineExceeded) -> Self {
        let detail = "evaluating the body takes too long; simplify the JSONPaths and patterns, or raise `timeout`";
        Self::missed(Miss::NoProber, detail)
    }
}

/// A raw body with its content encodings and content type.
#[derive(Clone, Default)]
pub(super) struct RawBody {
    bytes: Vec<u8>,
    encodings: Vec<String>,
    content_type: Option<String>,
}

/// A body both decoded to UTF-8 and raw, because servers often declare the wrong charset.
pub(super) struct BodyText<'a> {
    decoded: Cow<'a, [u8]>,
    raw: &'a [u8],
}

impl BodyText<'_> {
    /// Returns the decoded body, and the raw body if it differs.
    pub(super) fn texts(&self) -> impl Iterator<Item = &[u8]> {
        let other = Some(self.raw).filter(|raw| **raw != *self.decoded);
        std::iter::once(&*self.decoded).chain(other)
    }

    pub(super) fn json(&self) -> Result<Value, serde_json::Error> {
        // JSON is UTF-8 by specification, regardless of the headers.
        serde_json::from_slice(self.raw).or_else(|_| serde_json::from_slice(&self.decoded))
    }
}

impl RawBody {
    pub(super) fn new(bytes: Vec<u8>, headers: &HeaderMap) -> Self {
        let content_type = headers.get(CONTENT_TYPE);
        let content_type = content_type
            .map(|content_type| String::from_utf8_lossy(content_type.as_bytes()).into_owned());
        Self { bytes, encodings: decompress::content_encodings(headers), content_type }
    }

    /// Removes the content encodings.
    pub(super) fn decompress(self) -> Result<Vec<u8>, ProbeError> {
        decompress::decompress(&self.encodings, self.bytes).map_err(ProbeError::failed)
    }

    /// Decompresses and decodes the body, and passes it to `read`.
    pub(super) fn with_text<T>(
        mut self,
        read: impl FnOnce(&BodyText<'_>) -> T,
    ) -> Result<T, ProbeError> {
        let content_type = self.content_type.take();
        let raw = self.decompress()?;
        let decoded = charset::to_utf8(&raw, content_type.as_deref());
        Ok(read(&BodyText { decoded, raw: &raw }))
    }

    /// Returns the number of bytes received.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }
}

/// Reads the complete body, up to 1 MiB.
pub(super) async fn read(
    response: &mut HttpResponse,
    budget: Budget,
) -> Result<RawBody, ProbeError> {
    read_at_most(response, MAX_BODY >> 20, budget).await
}

/// Reads the complete body, up to `max_mib` MiB.
pub(super) async fn read_at_most(
    response: &mut HttpResponse,
    max_mib: usize,
    budget: Budget,
) -> Result<RawBody, ProbeError> {
    let max_bytes = max_mib << 20;
    let too_large = || ProbeError::failed(format!("body exceeds {max_mib} MiB"));
    if response.content_length().is_some_and(|length| length > max_bytes as u64) {
        return Err(too_large());
    }
    let mut body = Vec::new();
    while let Some(chunk) = next_chunk(response, budget).await? {
        if body.len() + chunk.len() > max_bytes {
            return Err(too_large());
        }
        body.extend_from_slice(&chunk);
    }
    Ok(RawBody::new(body, response.headers()))
}

/// Drains a body without assertions, up to 1 MiB or the time limit, to verify that it is not truncated. A body that is
/// still arriving at the limit passes; one that stalls before its `Content-Length` fails. Returns the bytes received.
pub(super) async fn drain(
    response: &mut HttpResponse,
    budget: Budget,
) -> Result<usize, ProbeError> {
    let announced = response.content_length().is_some();
    let until = if announced { budget.end() } else { budget.at_most(STREAM_TIMEOUT).end() };
    let (mut received, mut last_read) = (0, Instant::now());
    while received < MAX_BODY {
        let deadline = if announced { until } else { until.min(last_read + STREAM_IDLE_TIMEOUT) };
        match timeout_at(deadline, response.next_chunk()).await {
            Ok(Ok(Some(chunk))) => received += chunk.len(),
            Ok(Err(error)) if response.is_framed() => return Err(error),
            Err(_) if announced && last_read.elapsed() > STREAM_IDLE_TIMEOUT => {
                return Err(timeout_error(response));
            }
            Ok(Ok(None) | Err(_)) | Err(_) => break,
        }
        last_read = Instant::now();
    }
    Ok(received)
}

/// Runs an evaluation on a limited pool of threads. Threads cannot be cancelled, so `work` must stop itself shortly
/// after the deadline that it is given.
pub(super) async fn on_thread<C: Send + Sync + 'static, T: Send + 'static>(
    checks: &Arc<[C]>,
    threads: &BodyThreads,
    budget: Budget,
    work: impl FnOnce(&[C], Clock) -> Result<T, ProbeError> + Send + 'static,
) -> Result<T, ProbeError> {
    // An evaluation of a previous body that is still running also holds a reference.
    if Arc::strong_count(checks) > 1 {
        return Err(ProbeError::missed(
            Miss::Overload,
            "the evaluation of the previous body is still running",
        ));
    }
    let checks = Arc::clone(checks);
    // The semaphore is never closed.
    let thread = timeout_at(budget.end(), Arc::clone(&threads.0).acquire_owned()).await;
    let thread = thread.map_err(|_| {
        ProbeError::missed(Miss::Overload, "no thread was free to evaluate the body")
    })?;
    let evaluation = spawn_blocking(move || {
        let _held = thread;
        work(&checks, Clock::now() + budget.remaining())
    });
    let crashed = |error: JoinError| Err(ProbeError::missed(Miss::Crashed, error.to_string()));
    let judged = async { evaluation.await.unwrap_or_else(crashed) };
    budget.run(judged, || DeadlineExceeded.into()).await
}

async fn next_chunk(
    response: &mut HttpResponse,
    budget: Budget,
) -> Result<Option<Bytes>, ProbeError> {
    match timeout_at(budget.end(), response.next_chunk()).await {
        Ok(chunk) => chunk,
        Err(_) => Err(timeout_error(response)),
    }
}

fn timeout_error(response: &HttpResponse) -> ProbeError {
    let (peer, progress) = (response.peer().address(), response.progress());
    ProbeError::timed_out(Phase::Body, peer)
        .map_reason(|_| format!("timed out {} {progress} ({peer})", Phase::Body))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::*;

    async fn judged(checks: &Arc<[()]>, threads: &BodyThreads) -> Result<(), ProbeError> {
        let budget = Budget::until(Instant::now() + Duration::from_secs(1));
        on_thread(checks, threads, budget, |_, _| Ok(())).await
    }

    fn is_overload(judged: &Result<(), ProbeError>) -> bool {
        matches!(judged, Err(ProbeError::Missed { reason: Miss::Overload, .. }))
    }

    #[tokio::test(start_paused = true)]
    async fn evaluation_waits_for_a_thread_until_the_deadline() {
        let checks: Arc<[()]> = vec![()].into();
        let threads = BodyThreads(Arc::new(Semaphore::new(1)));
        assert_eq!(judged(&checks, &threads).await, Ok(()));
        let busy = threads.0.acquire().await.unwrap();
        let late = judged(&checks, &threads).await;
        assert!(is_overload(&late), "{late:?}");
        drop(busy);
        assert_eq!(judged(&checks, &threads).await, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn check_with_a_running_evaluation_gets_no_second_thread() {
        let checks: Arc<[()]> = vec![()].into();
        let threads = BodyThreads(Arc::new(Semaphore::new(2)));
        let evaluation = Arc::clone(&checks);
        let second = judged(&checks, &threads).await;
        assert!(is_overload(&second), "{second:?}");
        drop(evaluation);
        assert_eq!(judged(&checks, &threads).await, Ok(()));
    }
}
