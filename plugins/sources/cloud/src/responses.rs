//! Records the responses of a dry run, redacted, for a bug report.
//!
//! Invariant: no response is recorded while credentials are fetched, and none is held unredacted.

mod redact;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::task::futures::TaskLocalFuture;
use url::Url;

use self::redact::Pseudonyms;

/// Limits on the responses of one source. The size is that before redaction.
const MAX_BYTES: usize = 64 << 20;
const MAX_RESPONSES: usize = 10_000;

tokio::task_local! {
    /// Set during an API call. The SDKs lie between a call and its HTTP request, so it cannot be an argument.
    static RECORDER: Option<Arc<Recorder>>;
    /// Set while credentials are fetched, which can take API calls of its own.
    static FETCHING_CREDENTIALS: ();
}

/// The recorded responses of a source.
#[derive(Debug, Default)]
pub(crate) struct Recorder(Mutex<Recorded>);

#[derive(Debug, Default)]
struct Recorded {
    pseudonyms: Pseudonyms,
    responses: Vec<Value>,
    bytes: usize,
    omitted: usize,
}

impl Recorder {
    /// Returns the recorder for a request of the current task, if its response is to be recorded.
    pub(crate) fn current() -> Option<Arc<Self>> {
        if FETCHING_CREDENTIALS.try_with(|()| ()).is_ok() {
            return None;
        }
        RECORDER.try_with(Option::clone).ok().flatten()
    }

    pub(crate) fn add(&self, url: &Url, status: u16, body: &[u8]) {
        let mut recorded = self.0.lock();
        if recorded.bytes + body.len() > MAX_BYTES || recorded.responses.len() >= MAX_RESPONSES {
            recorded.omitted += 1;
            return;
        }
        recorded.bytes += body.len();
        let address = format!("{}{}", url.host_str().unwrap_or_default(), url.path());
        let address = recorded.pseudonyms.words(&address);
        let body = recorded.pseudonyms.body(body);
        recorded.responses.push(json!({"url": address, "status": status, "body": body}));
    }

    /// Returns the responses so far, and the number of those beyond the limits.
    pub(crate) fn report(&self) -> Value {
        let recorded = self.0.lock();
        json!({"responses": recorded.responses, "omitted": recorded.omitted})
    }
}

/// Runs an API call, whose responses go to `recorder`.
pub(crate) fn with_recorder<F: Future>(
    recorder: Option<Arc<Recorder>>,
    call: F,
) -> TaskLocalFuture<Option<Arc<Recorder>>, F> {
    RECORDER.scope(recorder, call)
}

/// Runs a fetch of credentials, whose responses are never recorded.
pub(crate) fn unrecorded<F: Future>(fetch: F) -> TaskLocalFuture<(), F> {
    FETCHING_CREDENTIALS.scope((), fetch)
}

/// Redacts arbitrary bytes, which must not panic.
pub(crate) fn fuzz(body: &[u8]) {
    Pseudonyms::default().body(body);
}
