//! Records of the key-value store and of uptime.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use model::{
    Revision, WallTime,
    team::FormerLabels,
    uptime::{Mark, RemovedResource},
};
use serde::{Deserialize, Serialize};

use crate::store::{keys::Kind, record::Record};

/// First rules version that supports these records.
pub(crate) const ALERTING_RULES: u32 = 6;
/// First rules version that retains uptime for 400 days, and after a resource is removed.
pub(crate) const YEARLY_UPTIME_RULES: u32 = 7;
/// Each kind has its own quota, so that short-lived pods cannot evict the history of declared resources.
pub(crate) const REMOVED_KINDS: [Kind; 2] = [Kind::RemovedDeclared, Kind::RemovedDiscovered];
/// A reader that is further behind reads all records again, which costs at most a few reads for each of these writes.
const MAX_RECENT_WRITES: usize = 1_024;

/// The active records of the key-value store.
#[derive(Debug, Clone, Default)]
pub(crate) struct KvStore {
    pub(crate) records: BTreeMap<String, Arc<[u8]>>,
    /// The writes since the store was loaded, by the first segment of the record's key.
    changed: BTreeMap<String, RecentWrites>,
    /// The same for the archived records.
    pub(crate) archived: RecentWrites,
    /// The applied entry at which the store was loaded, after a start or from a snapshot.
    pub(crate) loaded: Revision,
}

/// The keys of the latest writes, from which readers update their indexes.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecentWrites {
    keys: VecDeque<(Revision, String)>,
    /// The entry of the last write that is no longer listed.
    dropped: Revision,
}

impl KvStore {
    pub(crate) fn note_change(&mut self, key: &str, revision: Revision) {
        self.changed.entry(first_segment(key).to_owned()).or_default().push(key, revision);
    }

    pub(crate) fn version(&self, prefix: &str) -> Revision {
        let last = self.changed.get(first_segment(prefix)).and_then(|writes| writes.keys.back());
        last.map_or(self.loaded, |(revision, _)| *revision)
    }

    /// Returns the keys with a prefix that were written or deleted after an entry, if they are all known.
    pub(crate) fn active_since(&self, prefix: &str, since: Revision) -> Option<Vec<String>> {
        if since < self.loaded {
            return None;
        }
        let Some(writes) = self.changed.get(first_segment(prefix)) else { return Some(Vec::new()) };
        let mut keys = writes.since(since)?;
        keys.retain(|key| key.starts_with(prefix));
        Some(keys)
    }

    /// Returns the keys that were archived after an entry, if they are all known.
    pub(crate) fn archived_since(&self, since: Revision) -> Option<Vec<String>> {
        if since < self.loaded { None } else { self.archived.since(since) }
    }
}

impl RecentWrites {
    pub(crate) fn push(&mut self, key: &str, revision: Revision) {
        if self.keys.len() == MAX_RECENT_WRITES
            && let Some((oldest, _)) = self.keys.pop_front()
        {
            self.dropped = oldest;
        }
        self.keys.push_back((revision, key.to_owned()));
    }

    fn since(&self, since: Revision) -> Option<Vec<String>> {
        let later = self.keys.iter().rev().take_while(|(revision, _)| *revision > since);
        (self.dropped <= since).then(|| later.map(|(_, key)| key.clone()).collect())
    }
}

fn first_segment(key: &str) -> &str {
    key.split_once('/').map_or(key, |(first, _)| first)
}

/// The value of a record.
#[derive(Serialize, Deserialize)]
pub(crate) struct KvValue(#[serde(with = "crate::base::bytes")] pub(crate) Arc<[u8]>);

impl Record for KvValue {
    const VERSION: u8 = 1;

    fn size_hint(&self) -> usize {
        16 + self.0.len()
    }
}

impl Record for RemovedResource {
    const VERSION: u8 = 1;
}

impl Record for FormerLabels {
    const VERSION: u8 = 1;
}

impl Record for Mark {
    const VERSION: u8 = 1;
}

/// The start and end of a period in which a shard had no leader.
#[derive(Serialize, Deserialize)]
pub(crate) struct LeaderlessPeriod(pub(crate) WallTime, pub(crate) WallTime);

impl Record for LeaderlessPeriod {
    const VERSION: u8 = 1;
}
