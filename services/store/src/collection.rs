//! The declaration of a collection, and reads from the local replica. Reads also work without a quorum.

use std::sync::Arc;

use model::Revision;
use raft::Shards;
use serde::{Serialize, de::DeserializeOwned};
use tokio::sync::Mutex;

use crate::{Change, Prefix, Record, Undecodable};

/// The records of one stored type.
pub struct Collection<T> {
    prefix: Prefix,
    encode: fn(&T) -> Vec<u8>,
    pub(crate) decode: fn(&[u8]) -> Option<T>,
    /// The bounds that [`Self::edit`] and [`Record::check_limits`] enforce.
    pub limits: Limits,
    /// Held during an edit, so that concurrent requests to one node cannot exceed the limits together.
    pub(crate) editing: Mutex<()>,
}

/// The bounds of a collection. Every node holds all records in memory.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum number of records.
    pub records: usize,
    /// Maximum size of one encoded record.
    pub record_bytes: usize,
    /// Maximum size of all encoded records.
    pub total_bytes: usize,
}

impl Limits {
    /// For a collection that its only writer bounds in another way, such as by a fixed set of names.
    pub const NONE: Self =
        Self { records: usize::MAX, record_bytes: usize::MAX, total_bytes: usize::MAX };

    /// Limits only the number of records, for a type whose fields are bounded.
    #[must_use]
    pub const fn records(records: usize) -> Self {
        Self { records, ..Self::NONE }
    }
}

impl<T: Serialize + DeserializeOwned> Collection<T> {
    /// Declares a collection that is encoded as JSON.
    #[must_use]
    pub const fn json(prefix: Prefix, limits: Limits) -> Self {
        Self::with_encoding(
            prefix,
            limits,
            |value| serde_json::to_vec(value).expect("a stored type is plain data"),
            |bytes| serde_json::from_slice(bytes).ok(),
        )
    }

    /// Declares a collection that is encoded with postcard.
    #[must_use]
    pub const fn postcard(prefix: Prefix, limits: Limits) -> Self {
        Self::with_encoding(
            prefix,
            limits,
            |value| postcard::to_vec(value).expect("a stored type is plain data"),
            |bytes| postcard::from_bytes(bytes).ok(),
        )
    }
}

impl<T> Collection<T> {
    /// Declares a collection with an encoding of its own.
    #[must_use]
    pub const fn with_encoding(
        prefix: Prefix,
        limits: Limits,
        encode: fn(&T) -> Vec<u8>,
        decode: fn(&[u8]) -> Option<T>,
    ) -> Self {
        Self { prefix, encode, decode, limits, editing: Mutex::const_new(()) }
    }

    /// Returns a record without decoding it.
    #[must_use]
    pub fn record(&'static self, shards: &Shards, name: &str) -> Option<Record<T>> {
        let key = self.key(name);
        let bytes = shards.active_record(&key)?;
        Some(Record { collection: self, key, bytes })
    }

    /// Returns the records whose names start with `within`, sorted by name, without decoding them.
    #[must_use]
    pub fn records(&'static self, shards: &Shards, within: &str) -> Vec<Record<T>> {
        let stored = shards.active_records(&self.key(within)).into_iter();
        stored.map(|(key, bytes)| Record { collection: self, key, bytes }).collect()
    }

    /// Returns a value, or `None` if there is no such record. A writer uses this, so that it does not replace a record
    /// that it takes for absent.
    ///
    /// # Errors
    /// The record exists, but cannot be decoded.
    pub fn try_get(&'static self, shards: &Shards, name: &str) -> Result<Option<T>, Undecodable> {
        self.record(shards, name).map(|record| record.decode()).transpose()
    }

    /// Returns a value. A record that cannot be decoded is reported, and read as absent.
    #[must_use]
    pub fn get(&'static self, shards: &Shards, name: &str) -> Option<T> {
        self.record(shards, name)?.decode().ok()
    }

    /// Returns the values whose names start with `within`, sorted by name. A record that cannot be decoded is
    /// reported, and left out.
    #[must_use]
    pub fn values(&'static self, shards: &Shards, within: &str) -> Vec<T> {
        self.records(shards, within).iter().filter_map(|record| record.decode().ok()).collect()
    }

    /// Returns true if a record exists, whether or not it can be decoded.
    #[must_use]
    pub fn contains(&self, shards: &Shards, name: &str) -> bool {
        shards.active_record(&self.key(name)).is_some()
    }

    /// Counts the records.
    #[must_use]
    pub fn count(&self, shards: &Shards) -> usize {
        shards.active_record_count(self.prefix.as_str())
    }

    /// Returns the number of records that can be added within the limit.
    #[must_use]
    pub fn remaining(&self, shards: &Shards) -> usize {
        self.limits.records.saturating_sub(self.count(shards))
    }

    /// Returns a revision that grows whenever a record may have changed; see [`Shards::kv_version`].
    #[must_use]
    pub fn version(&self, shards: &Shards) -> Revision {
        shards.kv_version(self.prefix.as_str())
    }

    /// Encodes a value as a record, which is not stored yet.
    #[must_use]
    pub fn encode(&'static self, name: &str, value: &T) -> Record<T> {
        Record { collection: self, key: self.key(name), bytes: Arc::from((self.encode)(value)) }
    }

    /// Returns the change that stores a value.
    #[must_use]
    pub fn put(&'static self, name: &str, value: &T) -> Change {
        self.encode(name, value).into_change()
    }

    /// Returns the change that deletes a record.
    #[must_use]
    pub fn delete(&self, name: &str) -> Change {
        (self.key(name), None)
    }

    /// Returns the changes that delete the records whose names sort before `first`.
    #[must_use]
    pub fn delete_before(&'static self, shards: &Shards, first: &str) -> Vec<Change> {
        let records = self.records(shards, "").into_iter();
        let older = records.take_while(|record| record.name() < first);
        older.map(|record| self.delete(record.name())).collect()
    }

    /// Returns the records that count against the limits. Without a limit on their number or total size, none is read.
    pub(crate) fn limited_records(&'static self, shards: &Shards) -> Vec<Record<T>> {
        let is_limited = self.limits.records < usize::MAX || self.limits.total_bytes < usize::MAX;
        if is_limited { self.records(shards, "") } else { Vec::new() }
    }

    pub(crate) fn prefix(&self) -> Prefix {
        self.prefix
    }

    pub(crate) fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix.as_str())
    }
}
