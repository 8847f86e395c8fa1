//! Reads a response body within limits and evaluates the body assertions.

use std::{
    borrow::Cow,
    sync::Arc,
    time::{Duration, Instant as Clock},
};

use client::{Budget, Phase, ProbeError};
use hyper::{HeaderMap, body::Bytes, header::CONTENT_TYPE};
use model::Miss;
use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;
use serde_json_path::{JsonPath, NodeList};
use tokio::{
    sync::Semaphore,
    task::{JoinError, spawn_blocking},
    time::{Instant, timeout_at},
};

use super::{
    HttpCheck,
    answer::Answer,
    charset,
    declared::path,
    json_path::query,
    pattern::{Pattern, TooLong},
    unpack,
};

pub(super) const MAX_BODY: usize = 1024 * 1024;
/// Maximum compiled size of a pattern, the same as in validation.
const MAX_PATTERN: usize = 1 << 20;
/// Maximum characters of a value in a failure reason.
const SHOWN: usize = 60;
/// A body without assertions and of unknown length may be an endless stream. It counts as complete after this idle
/// time, or after the total time below.
const SILENCE: Duration = Duration::from_millis(200);
const LONG_ENOUGH: Duration = Duration::from_secs(1);

/// Kept low, because an evaluation that does not end also occupies a CPU.
const READERS: usize = 4;

/// Limits the threads that evaluate bodies, across all checks.
#[derive(Clone)]
pub(crate) struct Readers(Arc<Semaphore>);

impl Default for Readers {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(READERS)))
    }
}

/// One assertion on a body.
#[derive(Debug)]
pub(super) enum BodyCheck {
    /// The body contains a string.
    Contains { text: String, finder: Regex },
    /// The body matches a regular expression.
    Matches { text: String, pattern: Pattern },
    /// A JSONPath matches something in the body, or the expected value.
    Finds { path: JsonPath, text: String, equals: Option<Value> },
}

impl BodyCheck {
    /// Compiles all body assertions of a check.
    pub(super) fn all(check: &HttpCheck) -> Result<Vec<Self>, String> {
        let contains = check.body_contains.as_deref().map(Self::contains).transpose()?;
        let matches = check.body_regex.as_deref().map(Self::matches).transpose()?;
        let equals = check.equals.as_deref();
        let finds = check.json_path.as_deref().map(|path| Self::finds(path, equals)).transpose()?;
        Ok(contains.into_iter().chain(matches).chain(finds).collect())
    }

    fn contains(text: &str) -> Result<Self, String> {
        let built = RegexBuilder::new(&regex::escape(text)).size_limit(MAX_PATTERN).build();
        let finder = built.map_err(|error| format!("cannot search for {text:?}: {error}"))?;
        Ok(Self::Contains { text: text.to_owned(), finder })
    }

    fn matches(text: &str) -> Result<Self, String> {
        let pattern = Pattern::new(text, MAX_PATTERN, true)?;
        Ok(Self::Matches { text: text.to_owned(), pattern })
    }

    fn finds(text: &str, equals: Option<&str>) -> Result<Self, String> {
        let path = path::parse(text)?;
        let equals = equals.map(serde_json::from_str).transpose();
        let equals = equals.map_err(|error| format!("`equals` is not JSON: {error}"))?;
        Ok(Self::Finds { path, text: text.to_owned(), equals })
    }

    fn judge(&self, body: &Text<'_>, until: Clock) -> Result<(), ProbeError> {
        let unfit = match self {
            Self::Contains { text, finder } => {
                let is_there = body.texts().any(|text| finder.is_match(text));
                (!is_there).then(|| format!("body does not contain {text:?}"))
            }
            Self::Matches { text, pattern } => {
                let mut found = false;
                for body in body.texts() {
                    found = found || pattern.is_in(body, until)?;
                }
                (!found).then(|| format!("body does not match {text:?}"))
            }
            Self::Finds { path, text, equals } => {
                // JSON is UTF-8 by specification, regardless of the headers.
                let json: Value = serde_json::from_slice(body.raw)
                    .or_else(|_| serde_json::from_slice(&body.read))
                    .map_err(|error| ProbeError::failed(format!("body is not JSON: {error}")))?;
                let found = query(path, text, &json, until)?;
                find(&found, text, equals.as_ref()).err()
            }
        };
        unfit.map_or(Ok(()), |reason| Err(ProbeError::failed(reason)))
    }
}

impl From<TooLong> for ProbeError {
    /// The message is constant, so that it is reported only once.
    fn from(_: TooLong) -> Self {
        let detail = "evaluating the body takes too long; simplify `json_path` or `body_regex`, or raise `timeout`";
        Self::missed(Miss::NoProber, detail)
    }
}

/// A raw body with its content encodings and content type.
pub(super) struct Content {
    bytes: Vec<u8>,
    layers: Vec<String>,
    kind: Option<String>,
}

/// A body both decoded to UTF-8 and raw, because servers often declare the wrong charset.
struct Text<'a> {
    read: Cow<'a, [u8]>,
    raw: &'a [u8],
}

impl Text<'_> {
    /// Returns the decoded body, and the raw body if it differs.
    fn texts(&self) -> impl Iterator<Item = &[u8]> {
        let other = Some(self.raw).filter(|raw| **raw != *self.read);
        std::iter::once(&*self.read).chain(other)
    }
}

impl Content {
    pub(super) fn new(bytes: Vec<u8>, headers: &HeaderMap) -> Self {
        let kind = headers.get(CONTENT_TYPE);
        let kind = kind.map(|kind| String::from_utf8_lossy(kind.as_bytes()).into_owned());
        Self { bytes, layers: unpack::layers(headers), kind }
    }

    /// Returns the number of bytes received.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }
}

/// Reads the complete body, up to 1 MiB.
pub(super) async fn read(answer: &mut Answer, budget: Budget) -> Result<Content, ProbeError> {
    let too_large = || ProbeError::failed("body exceeds 1 MiB");
    if answer.announced().is_some_and(|length| length > MAX_BODY as u64) {
        return Err(too_large());
    }
    let mut body = Vec::new();
    while let Some(piece) = next_piece(answer, budget).await? {
        if body.len() + piece.len() > MAX_BODY {
            return Err(too_large());
        }
        body.extend_from_slice(&piece);
    }
    Ok(Content::new(body, answer.headers()))
}

/// Drains a body without assertions, up to 1 MiB or the time limit, to verify that it is not truncated. A body that is
/// still arriving at the limit passes; one that stalls before its `Content-Length` fails.
pub(super) async fn comes_to_its_end(
    answer: &mut Answer,
    budget: Budget,
) -> Result<(), ProbeError> {
    let announced = answer.announced().is_some();
    let until = if announced { budget.end() } else { budget.at_most(LONG_ENOUGH).end() };
    let (mut taken, mut heard) = (0, Instant::now());
    while taken < MAX_BODY {
        let patience = if announced { until } else { until.min(heard + SILENCE) };
        match timeout_at(patience, answer.piece()).await {
            Ok(Ok(Some(piece))) => taken += piece.len(),
            Ok(Ok(None)) => return Ok(()),
            Ok(Err(fault)) => return if answer.is_framed() { Err(fault) } else { Ok(()) },
            Err(_) if announced && heard.elapsed() > SILENCE => return Err(late(answer)),
            Err(_) => return Ok(()),
        }
        heard = Instant::now();
    }
    Ok(())
}

/// Evaluates all assertions on a limited pool of threads. Threads cannot be cancelled, so an evaluation stops itself
/// shortly after its deadline.
pub(super) async fn judge(
    checks: &Arc<[BodyCheck]>,
    body: Content,
    readers: &Readers,
    budget: Budget,
) -> Result<(), ProbeError> {
    // An evaluation of a previous body that is still running also holds a reference.
    if Arc::strong_count(checks) > 1 {
        return Err(ProbeError::missed(
            Miss::Overload,
            "the evaluation of the previous body is still running",
        ));
    }
    let checks = Arc::clone(checks);
    // The semaphore is never closed.
    let thread = timeout_at(budget.end(), Arc::clone(&readers.0).acquire_owned()).await;
    let thread = thread
        .map_err(|_| ProbeError::missed(Miss::Overload, "no thread was free to evaluate the body"))?;
    let looking = spawn_blocking(move || {
        let _held = thread;
        judge_all(&checks, body, Clock::now() + budget.left())
    });
    let crashed = |error: JoinError| Err(ProbeError::missed(Miss::Crashed, error.to_string()));
    let judged = async { looking.await.unwrap_or_else(crashed) };
    budget.run(judged, || TooLong.into()).await
}

async fn next_piece(answer: &mut Answer, budget: Budget) -> Result<Option<Bytes>, ProbeError> {
    match timeout_at(budget.end(), answer.piece()).await {
        Ok(piece) => piece,
        Err(_) => Err(late(answer)),
    }
}

fn late(answer: &Answer) -> ProbeError {
    let (peer, progress) = (answer.peer().address(), answer.progress());
    ProbeError::failed(format!("timed out {} {progress} ({peer})", Phase::Body))
}

fn judge_all(checks: &[BodyCheck], body: Content, until: Clock) -> Result<(), ProbeError> {
    let bytes = unpack::unpacked(&body.layers, body.bytes).map_err(ProbeError::failed)?;
    let body = Content { bytes, ..body };
    let read = charset::text(&body.bytes, body.kind.as_deref());
    let text = Text { read, raw: &body.bytes };
    checks.iter().try_for_each(|check| check.judge(&text, until))
}

fn find(found: &NodeList<'_>, text: &str, equals: Option<&Value>) -> Result<(), String> {
    let Some(first) = found.first() else {
        return Err(format!("{text} matches nothing"));
    };
    match equals {
        Some(expected) if !found.iter().any(|value| same(value, expected)) => {
            Err(format!("{text} is {}, not {}", shown(first), shown(expected)))
        }
        _ => Ok(()),
    }
}

/// Equality of JSON values, where 1 and 1.0 are the same number.
fn same(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Number(a), Value::Number(b)) => a == b || a.as_f64() == b.as_f64(),
        _ => left == right,
    }
}

fn shown(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::*;

    async fn judged(checks: &Arc<[BodyCheck]>, readers: &Readers) -> Result<(), ProbeError> {
        let budget = Budget::until(Instant::now() + Duration::from_secs(1));
        judge(checks, Content::new(b"ok".to_vec(), &HeaderMap::new()), readers, budget).await
    }

    fn is_overload(judged: &Result<(), ProbeError>) -> bool {
        matches!(judged, Err(ProbeError::Missed { reason: Miss::Overload, .. }))
    }

    #[tokio::test(start_paused = true)]
    async fn every_body_waits_for_a_thread_and_no_longer_than_its_probe_lasts() {
        let checks: Arc<[BodyCheck]> = vec![BodyCheck::contains("ok").unwrap()].into();
        let readers = Readers(Arc::new(Semaphore::new(1)));
        assert_eq!(judged(&checks, &readers).await, Ok(()));
        let busy = readers.0.acquire().await.unwrap();
        let late = judged(&checks, &readers).await;
        assert!(is_overload(&late), "{late:?}");
        drop(busy);
        assert_eq!(judged(&checks, &readers).await, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_check_whose_last_look_has_not_ended_takes_no_second_thread() {
        let checks: Arc<[BodyCheck]> = vec![BodyCheck::contains("ok").unwrap()].into();
        let readers = Readers(Arc::new(Semaphore::new(2)));
        let looking = Arc::clone(&checks);
        let second = judged(&checks, &readers).await;
        assert!(is_overload(&second), "{second:?}");
        drop(looking);
        assert_eq!(judged(&checks, &readers).await, Ok(()));
    }
}
