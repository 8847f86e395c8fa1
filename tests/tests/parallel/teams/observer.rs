//! Makes the calls of team beta, and collects everything that they reveal about team alpha.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{HttpResponse, Method};
use reqwest::Response;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use super::{Caller, head_of};

/// The team that must stay hidden. Its name marks all its data.
pub(super) const ALPHA: &str = "alpha";
/// The team that makes the calls.
pub(super) const BETA: &str = "beta";
/// A team that does not exist. A response about it shows how often a route repeats its input.
pub(super) const GAMMA: &str = "gamma";

/// Time limit for a stream to mention team beta.
const STREAM_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a stream is read after that, for the rest of its first events.
const STREAM_TAIL: Duration = Duration::from_millis(200);
/// A team may learn who was notified of a cause outside its scope. Names of receivers follow this phrase.
const DISCLOSURE: &str = "notified about it: ";
const EXCERPT_CHARS: usize = 400;

pub(super) struct Observer<'a> {
    caller: &'a Caller,
    violations: Vec<String>,
}

impl<'a> Observer<'a> {
    pub(super) fn new(caller: &'a Caller) -> Self {
        Self { caller, violations: Vec::new() }
    }

    pub(super) fn report(&mut self, violation: &str) {
        self.violations.push(violation.chars().take(2 * EXCERPT_CHARS).collect());
    }

    /// Reports a text that mentions team alpha more than `echoes` times.
    pub(super) fn inspect(&mut self, what: &str, text: &str, echoes: usize) {
        let text = without_disclosures(text);
        if let Some((at, _)) = text.match_indices(ALPHA).nth(echoes) {
            let skipped = text[..at].chars().count().saturating_sub(EXCERPT_CHARS / 2);
            let excerpt: String = text.chars().skip(skipped).take(EXCERPT_CHARS).collect();
            self.report(&format!("{what} reveals: {excerpt}"));
        }
    }

    /// Sends a request without inspecting the response.
    pub(super) async fn send(
        &self,
        method: &Method,
        path: &str,
        body: &Value,
    ) -> Result<HttpResponse> {
        let sent = self.caller.request(method, path, body).send().await;
        read(sent.with_context(|| format!("{method} {path}"))?).await
    }

    /// Sends a request that names nothing of team alpha.
    pub(super) async fn call(
        &mut self,
        method: &Method,
        path: &str,
        body: &Value,
    ) -> Result<HttpResponse> {
        let response = self.send(method, path, body).await?;
        self.inspect(&format!("{method} {path}"), &visible_text(&response), 0);
        Ok(response)
    }

    /// Sends a request that names something of team alpha, after the same request for something that does not exist.
    pub(super) async fn compare(
        &mut self,
        method: &Method,
        (path, missing_path): (&str, &str),
        body: &Value,
    ) -> Result<HttpResponse> {
        let missing_body: Value = serde_json::from_str(&body.to_string().replace(ALPHA, GAMMA))?;
        let missing = self.call(method, missing_path, &missing_body).await?;
        let response = self.send(method, path, body).await?;
        let what = format!("{method} {path} {body}");
        self.inspect(&what, &visible_text(&response), echoes(&missing));
        // A write may say that a name is taken, so its error can differ.
        let is_alike = if *method == Method::GET {
            response.status == missing.status
        } else {
            missing.status.is_success() || !response.status.is_success()
        };
        if !is_alike {
            let (found, expected) = (response.status, missing.status);
            self.report(&format!("{what} returns {found}, but {expected} for a missing object"));
        }
        Ok(response)
    }

    /// Fails with all violations, and with the error that ended the test early, if there is one.
    pub(super) fn finish(mut self, outcome: Result<()>) -> Result<()> {
        if let Err(error) = outcome {
            self.violations.push(format!("the test ended early: {error:#}"));
        }
        let count = self.violations.len();
        ensure!(count == 0, "{count} violations:\n{}", self.violations.join("\n\n"));
        Ok(())
    }
}

/// Reads a whole response, or the first events of a stream.
pub(super) async fn read(mut response: Response) -> Result<HttpResponse> {
    let mut whole = head_of(&response);
    let kind = whole.header("content-type").unwrap_or_default();
    if !kind.starts_with("text/event-stream") && !kind.starts_with("application/grpc") {
        whole.text = response.text().await?;
        return Ok(whole);
    }
    let mut deadline = Instant::now() + STREAM_TIMEOUT;
    while let Ok(chunk) = timeout_at(deadline, response.chunk()).await {
        let Some(chunk) = chunk? else { break };
        whole.text.push_str(&String::from_utf8_lossy(&chunk));
        if whole.text.contains(BETA) {
            deadline = deadline.min(Instant::now() + STREAM_TAIL);
        }
    }
    Ok(whole)
}

pub(super) fn visible_text(response: &HttpResponse) -> String {
    format!("{:?} {}", response.headers, response.text)
}

/// Counts how often the response to a request about team gamma repeats that name.
pub(super) fn echoes(missing: &HttpResponse) -> usize {
    visible_text(missing).matches(GAMMA).count()
}

fn without_disclosures(text: &str) -> String {
    let is_in_list = |found: char| found.is_ascii_lowercase() || "-, ".contains(found);
    let mut parts = text.split(DISCLOSURE);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |kept, part| kept + part.trim_start_matches(is_in_list))
}
