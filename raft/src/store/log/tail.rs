//! A cache of the decoded end of the log, because apply reads every entry right after it is written.

use std::{
    collections::BTreeMap,
    ops::{Bound, RangeBounds},
};

use openraft::EntryPayload;

use crate::{
    command::{ApplyConfigStep, Command, ConfigDocument, serialized_size},
    store::types::{Entry, LogId},
};

/// Maximum number of cached entries. Entries that are not durable yet are never evicted.
const MAX_ENTRIES: usize = 256;
/// Maximum total weight, roughly in commands. Entry sizes differ by a factor of a thousand.
const MAX_WEIGHT: usize = 1_024;
/// Maximum age of a cached entry, in milliseconds. By then it is applied, and sent to every replica that keeps up.
const MAX_AGE: u64 = 3_000;
/// Number of entries that stay regardless of their age and weight. A follower may learn of a commit only with the next
/// entry.
const MIN_ENTRIES: usize = 2;
/// Weight of a discovered resource, which has a declaration, labels and faults.
const SOURCE_UPDATE_WEIGHT: usize = 4;
/// Number of receive times retained: enough for all entries that can still be truncated, plus one.
const MAX_RECEIVE_TIMES: usize = 1_024;
/// Bytes of a document that count as a weight of one.
const DOCUMENT_UNIT: usize = 512;

/// Invariant: `entries` has no hole, and holds at least everything after `durable`.
#[derive(Debug)]
pub(super) struct Tail {
    pub(super) purged: Option<LogId>,
    pub(super) last: Option<LogId>,
    pub(super) durable: Option<LogId>,
    entries: BTreeMap<u64, Entry>,
    /// The total weight of the cached entries.
    weight: usize,
    /// The receive times of the latest commands, by index.
    received: BTreeMap<u64, u64>,
}

impl Tail {
    pub(super) fn new(purged: Option<LogId>, last: Option<LogId>) -> Self {
        let (entries, received) = (BTreeMap::new(), BTreeMap::new());
        Self { purged, last, durable: last, entries, weight: 0, received }
    }

    /// Adds an entry received at the boot clock time `now`.
    pub(super) fn push(&mut self, entry: Entry, now: u64) {
        if matches!(entry.payload, EntryPayload::Normal(_)) {
            self.received.insert(entry.log_id.index, now);
            while self.received.len() > MAX_RECEIVE_TIMES {
                self.received.pop_first();
            }
        }
        self.last = Some(entry.log_id);
        self.weight += weight(&entry);
        self.entries.insert(entry.log_id.index, entry);
        self.evict();
    }

    pub(super) fn became_durable(&mut self, upto: LogId) {
        // A truncation may have overtaken the append.
        if self.last >= Some(upto) {
            self.durable = self.durable.max(Some(upto));
        }
        self.evict();
    }

    /// Returns the receive time of the last command up to an index, or `None` if that was before this start.
    pub(super) fn received(&self, upto: u64) -> Option<u64> {
        self.received.range(..=upto).next_back().map(|(_, at)| *at)
    }

    pub(super) fn truncate(&mut self, last: Option<LogId>) {
        self.received.split_off(&last.map_or(0, |id| id.index + 1));
        self.entries.split_off(&last.map_or(0, |id| id.index + 1));
        self.weigh();
        self.last = self.last.min(last.max(self.purged));
        self.durable = self.durable.min(self.last);
    }

    /// Drops the entries that a snapshot covers. A snapshot beyond the end of the log was received at the boot clock
    /// time `now` and is durable.
    pub(super) fn purge(&mut self, upto: LogId, now: u64) {
        if self.last < Some(upto) {
            self.received = BTreeMap::from([(upto.index, now)]);
            self.durable = Some(upto);
        }
        self.entries = self.entries.split_off(&(upto.index + 1));
        self.weigh();
        self.purged = self.purged.max(Some(upto));
        self.last = self.last.max(Some(upto));
    }

    /// Returns the first cached index and the cached entries in `from <= index < to`. Earlier entries are durable and
    /// must be read from disk.
    pub(super) fn get(&self, from: u64, to: u64) -> (u64, Vec<Entry>) {
        let first = self.entries.first_key_value().map_or(to, |(first, _)| *first);
        let from = first.clamp(from, to.max(from));
        (from, self.entries.range(from..to.max(from)).map(|(_, e)| e.clone()).collect())
    }

    fn evict(&mut self) {
        let Some(durable) = self.durable else { return };
        while self.entries.len() > MIN_ENTRIES
            && (self.entries.len() > MAX_ENTRIES || self.weight > MAX_WEIGHT || self.is_first_old())
        {
            let first = self.entries.first_entry().filter(|first| *first.key() <= durable.index);
            let Some(first) = first else { return };
            self.weight -= weight(&first.remove());
        }
    }

    /// Returns true if the first entry was received long before the last one.
    fn is_first_old(&self) -> bool {
        let Some((first, _)) = self.entries.first_key_value() else { return false };
        let mut times = self.received.range(first..).map(|(_, at)| *at);
        let span = times.next().zip(times.next_back());
        span.is_some_and(|(first, last)| last.saturating_sub(first) > MAX_AGE)
    }

    fn weigh(&mut self) {
        self.weight = self.entries.values().map(weight).sum();
    }
}

/// Estimates an entry's size in commands.
fn weight(entry: &Entry) -> usize {
    let EntryPayload::Normal(proposal) = &entry.payload else { return 1 };
    let of_document = |document: &ConfigDocument| document.document.len() / DOCUMENT_UNIT;
    let of_command = |command: &Command| match command {
        Command::Observe(reports) => reports.len(),
        Command::Feed(batch) => SOURCE_UPDATE_WEIGHT * batch.updates.len(),
        Command::Kv(_) | Command::SwapKv(_) | Command::SwapAllKv(_) | Command::Adjust(_) => {
            serialized_size(command) / DOCUMENT_UNIT
        }
        Command::Estimates(all) => all.len(),
        Command::Backfill(late) => late.results.len(),
        Command::StageConfig { specs, .. } => specs.len(),
        Command::SetConfig(document) => of_document(document),
        Command::Samples(batch) | Command::Keyframe(_, batch) => batch.len() / DOCUMENT_UNIT,
        Command::ApplyConfig(step) => match &**step {
            ApplyConfigStep::Document { document, .. } => of_document(document),
            ApplyConfigStep::Stage { specs, .. } => specs.len(),
            ApplyConfigStep::Adopt { .. } | ApplyConfigStep::RollBack { .. } => 0,
        },
        _ => 0,
    };
    proposal.envelopes.iter().map(|envelope| 1 + of_command(&envelope.command)).sum()
}

/// A range of indexes as `from <= index < to`.
pub(super) fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(n) => *n,
        Bound::Excluded(n) => n.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(n) => n.saturating_add(1),
        Bound::Excluded(n) => *n,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}
