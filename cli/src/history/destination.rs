//! Sends the samples of an import to the node, and counts them.
//!
//! Invariant: a sample counts as imported only after the node has confirmed it.

use std::cell::Cell;

use api_types::history_import::ImportedView;
use model::WallTime;
use serde::{Deserialize, Serialize};
use series::{Batch, Datum};
use wire::remote_write::Message;

use super::retry::{Failure, is_transient, with_retries};
use crate::{
    client::{Client, Query},
    error::CliError,
    text::{grouped, printable},
};

const PATH: [&str; 4] = ["api", "v1", "history", "import"];
/// A request is sent once it has this many samples or bytes, which fill about one Raft log entry.
const REQUEST_SAMPLES: usize = 40_000;
const REQUEST_BYTES: usize = 1 << 20;
/// As many as the node reports for one request.
const MAX_REASONS: usize = 5;

/// The outcome of a part of an import. It is also the output of `-o json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Totals {
    pub(super) samples: u64,
    rejected: u64,
    reasons: Vec<String>,
    pub(super) warning: Option<String>,
    pub(super) oldest: Option<WallTime>,
    pub(super) newest: Option<WallTime>,
}

impl Totals {
    pub(super) fn add(&mut self, other: Self) {
        self.samples += other.samples;
        self.rejected += other.rejected;
        self.warning = self.warning.take().or(other.warning);
        self.reasons.extend(other.reasons);
        self.reasons.sort();
        // A reason ends with an example in parentheses, and one example is enough.
        self.reasons.dedup_by(|one, other| one.split(" (").next() == other.split(" (").next());
        self.reasons.truncate(MAX_REASONS);
        other.oldest.into_iter().chain(other.newest).for_each(|time| self.include(time));
    }

    fn include(&mut self, time: WallTime) {
        self.oldest = Some(self.oldest.map_or(time, |oldest| oldest.min(time)));
        self.newest = self.newest.max(Some(time));
    }

    /// Describes the rejected samples, if there are any.
    pub(super) fn rejection(&self) -> Option<String> {
        let reasons: Vec<_> = self.reasons.iter().map(|reason| printable(reason)).collect();
        let text = format!(
            "{} of the samples could not be imported:\n  {}",
            grouped(self.rejected),
            reasons.join("\n  ")
        );
        (self.rejected > 0).then_some(text)
    }
}

/// The times of the oldest samples of each type.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Oldest {
    float: i64,
    histogram: i64,
}

impl Default for Oldest {
    fn default() -> Self {
        Self { float: i64::MAX, histogram: i64::MAX }
    }
}

impl Oldest {
    fn min(self, other: Self) -> Self {
        Self { float: self.float.min(other.float), histogram: self.histogram.min(other.histogram) }
    }
}

#[derive(Default)]
struct Request {
    message: Message,
    totals: Totals,
    oldest: Oldest,
}

pub(super) struct Destination<'a> {
    /// See [`ImportedView::destination`].
    pub(super) id: String,
    client: &'a Client,
    keeps_going: bool,
    /// An external store has returned samples of this age, so the node need not read newer ones back.
    verified: Cell<Oldest>,
}

impl<'a> Destination<'a> {
    /// Checks that the caller may import, with an empty batch.
    pub(super) async fn open(
        client: &'a Client,
        source: &str,
        keeps_going: bool,
    ) -> Result<Self, CliError> {
        let query = vec![("source", source.to_owned())];
        let attempt = async || match post(client, &query, &Message::default().body()).await {
            // At this point, it is more likely a wrong address than a restart.
            Err(Failure::Transient(error @ CliError::Unreachable(_))) => {
                Err(Failure::Permanent(error))
            }
            outcome => outcome,
        };
        let id = with_retries(attempt).await?.destination;
        Ok(Self { id, client, keeps_going, verified: Cell::default() })
    }

    /// Sends samples in their order.
    pub(super) async fn write(&self, batch: &Batch) -> Result<Totals, CliError> {
        let mut totals = Totals::default();
        let mut request = Request::default();
        // Consecutive floats of one series, which share one copy of its labels.
        let mut floats = Vec::new();
        let mut entries = batch.entries().peekable();
        while let Some(entry) = entries.next() {
            request.totals.samples += 1;
            request.totals.include(WallTime(entry.time));
            if let Datum::Float(value) = entry.datum {
                floats.push((entry.time, value));
                // The node cannot read a stale marker back.
                if !value.is_nan() {
                    request.oldest.float = request.oldest.float.min(entry.time);
                }
            } else {
                request.message.push(entry.labels, entry.time, &entry.datum);
                request.oldest.histogram = request.oldest.histogram.min(entry.time);
            }
            let is_complete = entries.peek().is_none()
                || request.totals.samples >= REQUEST_SAMPLES as u64
                || request.message.size() >= REQUEST_BYTES;
            let continues = entries.peek().is_some_and(|next| {
                next.labels == entry.labels && matches!(next.datum, Datum::Float(_))
            });
            if !floats.is_empty() && (is_complete || !continues) {
                request.message.push_floats(entry.labels, floats.drain(..));
            }
            if is_complete {
                totals.add(self.send(std::mem::take(&mut request)).await?);
            }
        }
        Ok(totals)
    }

    async fn send(&self, request: Request) -> Result<Totals, CliError> {
        let Request { message, mut totals, oldest } = request;
        let has_older = self.verified.get().min(oldest) != self.verified.get();
        let query = vec![("verify", has_older.to_string())];
        let body = message.body();
        let response = with_retries(async || post(self.client, &query, &body).await).await?;
        if response.destination != self.id {
            return Err(CliError::Failed(
                "the cluster or its history.external has changed".to_owned(),
            ));
        }
        totals.samples = totals.samples.saturating_sub(response.rejected);
        totals.rejected = response.rejected;
        totals.reasons = response.reasons;
        totals.warning = response.warning;
        match totals.rejection() {
            None => self.verified.set(self.verified.get().min(oldest)),
            Some(_) if self.keeps_going => {}
            Some(text) => {
                return Err(CliError::Failed(format!(
                    "{text}\nto skip such samples, add --keep-going"
                )));
            }
        }
        Ok(totals)
    }
}

async fn post(client: &Client, query: &Query, body: &[u8]) -> Result<ImportedView, Failure> {
    let permanent = |text: String| Failure::Permanent(CliError::Failed(text));
    let response = client.post_samples(&PATH, query, body).await.map_err(|error| match &error {
        CliError::Unreachable(_) => Failure::Transient(error),
        CliError::Api(response) if is_transient(response.status) => Failure::Transient(error),
        _ => Failure::Permanent(error),
    })?;
    // Strict, because a missing count of rejections must not read as zero.
    serde_json::from_value(response.body)
        .map_err(|error| permanent(format!("the node did not confirm the samples: {error}")))
}
