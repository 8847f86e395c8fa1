//! Decides which entries of a write bypass Raft.
//!
//! Invariant: the local store has every series of a local metric, whichever way it arrives.

use std::collections::HashSet;

use series::{Admission, AdmissionController, Batch, Datum, Entry, NAME};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    Shared,
    scrape::{FAILURE_SERIES, REPORT_SERIES},
};

/// Unchanged metadata is stored again at the interval at which scrapes report it.
const METADATA_INTERVAL_MS: u64 = 600_000;
/// Takes about 1 MiB.
const MAX_KNOWN_METADATA: usize = 100_000;

/// True for a metric that stays in the embedded store with `history.external`, and is also forwarded.
#[must_use]
pub fn is_local_metric(name: &str) -> bool {
    name.starts_with("bellwether_")
        || REPORT_SERIES.contains(&name)
        || matches!(name, FAILURE_SERIES | "ALERTS" | "ALERTS_FOR_STATE")
}

/// Thanos discards metadata, so it stays local. Targets repeat it, which must not grow the Raft traffic.
#[derive(Default)]
pub(super) struct KnownMetadata {
    since: i64,
    hashes: HashSet<u64>,
}

impl KnownMetadata {
    /// Returns false for a repetition.
    fn insert(&mut self, entry: &Entry<'_>, now: i64) -> bool {
        if now.abs_diff(self.since) > METADATA_INTERVAL_MS || self.hashes.len() > MAX_KNOWN_METADATA
        {
            *self = Self { since: now, hashes: HashSet::new() };
        }
        self.hashes.insert(xxh3_64(format!("{entry:?}").as_bytes()))
    }
}

impl Shared {
    /// Removes the entries for the external store from a batch, and returns the valid ones.
    pub(crate) fn take_external(
        &self,
        controller: &AdmissionController,
        batch: &mut Batch,
        admission: &mut Admission,
    ) -> Vec<Batch> {
        let settings = self.current_settings();
        let receiver = self.external_since().and(settings.external_receiver());
        let Some(receiver) = receiver else { return Vec::new() };
        let now = self.now();
        for entry in std::mem::take(batch).entries() {
            let is_local = match entry.datum {
                Datum::Metadata(_) if self.external.metadata.lock().insert(&entry, now) => true,
                Datum::Metadata(_) => continue,
                _ => is_local_metric(entry.labels.get(NAME)),
            };
            if is_local {
                batch.push(entry.labels, entry.time, &entry.datum);
            } else if let Some(reason) = receiver.why_not_sent(&entry.datum) {
                admission.reject(1, reason, || entry.labels.to_string());
            } else {
                controller.admit_without_limits(&entry, now, admission);
            }
        }
        std::mem::take(&mut admission.accepted)
    }
}
