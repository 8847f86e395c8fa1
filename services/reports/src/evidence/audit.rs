//! Verifies the audit logs of the local replica, as `bellwether audit verify` does through the API.

use std::{ops::Range, time::Duration};

use api_types::{
    audit_chain::{ChainVerifier, format_line},
    evidence::EvidenceRecord,
    findings::State,
};
use model::WallTime;
use raft::{AuditLine, AuditLog, ReadError, Shards};
use serde::Deserialize;
use serde_json::Value;
use tokio::{task::yield_now, time::timeout};

use super::Outcome;

/// Half of the deadline of an API request.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// An entry has up to about 32 KiB, so a page has at most 32 MiB.
const PAGE_SIZE: usize = 1_000;

/// The position of a log's oldest entry.
#[derive(Deserialize)]
struct Oldest {
    number: u64,
    at: WallTime,
}

/// The verification of all logs.
pub(super) struct Verification {
    verifier: ChainVerifier,
    oldest: Vec<Oldest>,
}

/// Verifies every retained entry. Returns the result for the period, and the head of each log.
pub async fn verify_audit_logs(
    shards: &Shards,
    period: &Range<WallTime>,
) -> (Outcome, Vec<EvidenceRecord>) {
    let mut verification = Verification::new();
    let reading = async {
        for log in shards.audit_logs() {
            verification.read(shards, log).await?;
        }
        Ok::<(), ReadError>(())
    };
    let interruption = match timeout(TIME_LIMIT, reading).await {
        Ok(read) => read.err().map(|error| error.to_string()),
        Err(_) => Some("it takes too long; run `bellwether audit verify`".to_owned()),
    };
    let (mut outcome, heads) = verification.finish(period);
    if let Some(reason) = interruption {
        outcome = outcome.and(State::NotAssessed, &format!("The rest was not verified: {reason}."));
    }
    (outcome, heads)
}

impl Verification {
    pub(super) fn new() -> Self {
        Self { verifier: ChainVerifier::new(&Value::Null), oldest: Vec::new() }
    }

    async fn read(&mut self, shards: &Shards, log: AuditLog) -> Result<(), ReadError> {
        let mut after = 0;
        loop {
            let page = shards.audit_log(log, after, PAGE_SIZE).await?;
            for (number, line) in &page.lines {
                self.add_line(line, after == 0);
                after = *number;
            }
            if page.lines.len() < PAGE_SIZE {
                return Ok(());
            }
            yield_now().await;
        }
    }

    pub(super) fn add_line(&mut self, line: &AuditLine, is_oldest: bool) {
        if is_oldest {
            self.oldest.extend(serde_json::from_str::<Oldest>(&line.entry).ok());
        }
        self.verifier.verify_line(&format_line(&line.digest, &line.entry));
    }

    pub(super) fn finish(self, period: &Range<WallTime>) -> (Outcome, Vec<EvidenceRecord>) {
        let (heads, errors) = self.verifier.finish();
        let heads = heads.as_array().map_or(&[][..], Vec::as_slice);
        let entries: u64 = heads.iter().filter_map(|head| head["entries"].as_u64()).sum();
        let mut outcome = match errors.first() {
            Some(first) => {
                Outcome::new(State::Fail, format!("Errors: {}. The first: {first}.", errors.len()))
            }
            None if entries == 0 => Outcome::new(State::NotAssessed, "No entries were found."),
            None => Outcome::new(State::Pass, format!("Entries in unbroken chains: {entries}.")),
        };
        let began = self.oldest.iter().map(|entry| entry.at).min();
        let expired =
            self.oldest.iter().filter(|entry| entry.number > 1).map(|entry| entry.at).max();
        if let Some(time) = began.max(expired).filter(|time| *time > period.start) {
            outcome =
                outcome.and(State::NotAssessed, &format!("The log is complete only from {time}."));
        }
        let records = heads.iter().map(|head| {
            let text = |key: &str| head[key].as_str().unwrap_or_default().to_owned();
            let detail = format!(
                "entries {} to {}; SHA-256 of the last: {}",
                head["first"],
                head["last"],
                text("sha256")
            );
            EvidenceRecord { name: text("log"), detail }
        });
        (outcome, records.collect())
    }
}
