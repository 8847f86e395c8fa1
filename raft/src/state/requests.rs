//! The idempotency cache: replies to writes, stored for callers that retry (SEMANTICS 17).
//!
//! A request id consists of the idempotency key, a line break and the digest of the request. The same key with another
//! digest is a different request that reuses the key.
//!
//! Invariant: memory has the id of every reply in the store, but not the reply. There can be very many, few are ever
//! read again, and a reply can contain a whole resource.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use model::{Millis, ShardTime};
use serde::{Deserialize, Serialize};

use crate::{command::Reply, store::record::Record};

/// The separator before the digest in a request id.
const DIGEST_SEPARATOR: char = '\n';

/// The outcome of a write.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredRequest {
    pub(crate) at: ShardTime,
    pub(crate) reply: Reply,
}

impl Record for StoredRequest {
    const VERSION: u8 = 3;
}

/// The ids of the stored replies, by name and in an expiry order that is the same on restarted replicas.
#[derive(Debug, Clone, Default)]
pub(crate) struct Requests {
    ids: BTreeSet<Arc<str>>,
    /// The encoded size of each reply.
    order: BTreeMap<(ShardTime, Arc<str>), usize>,
    /// The total encoded size, which is the same on every replica.
    bytes: usize,
}

impl Requests {
    /// The retention of a reply.
    pub(crate) const RETENTION: Millis = Millis::from_secs(600);
    /// Maximum number of replies.
    pub(crate) const MAX_COUNT: usize = 100_000;
    /// Maximum total size. Large declarations that are constantly repeated would otherwise fill the disk within the
    /// retention.
    pub(crate) const MAX_BYTES: usize = 32 << 20;

    /// Returns the id under which a request's reply is stored. Ids from the first release had no digest.
    pub(crate) fn stored_id<'a>(&self, id: &'a str) -> Option<&'a str> {
        let name = id.split_once(DIGEST_SEPARATOR).map(|(name, _)| name);
        [Some(id), name].into_iter().flatten().find(|id| self.ids.contains(*id))
    }

    /// Returns true if the same key is stored with another digest.
    pub(crate) fn is_key_reused(&self, id: &str) -> bool {
        let Some((name, _)) = id.split_once(DIGEST_SEPARATOR) else { return false };
        let begin = &id[..=name.len()];
        let from = (Bound::Included(begin), Bound::Unbounded);
        let held = self.ids.range::<str, _>(from).next();
        held.is_some_and(|held| held.starts_with(begin) && **held != *id)
    }

    /// Lists the reply of a request applied at `at`. `size` is that of its record.
    pub(crate) fn insert(&mut self, id: &str, at: ShardTime, size: usize) {
        let id = Arc::<str>::from(id);
        self.bytes += size;
        self.order.insert((at, Arc::clone(&id)), size);
        self.ids.insert(id);
    }

    /// Removes one reply that has expired or exceeds a limit.
    pub(crate) fn expire(&mut self, now: ShardTime) -> Option<Arc<str>> {
        let ((at, _), _) = self.order.first_key_value()?;
        let too_many = self.ids.len() > Self::MAX_COUNT || self.bytes > Self::MAX_BYTES;
        if now.since(*at) < Self::RETENTION && !too_many {
            return None;
        }
        let ((_, id), size) = self.order.pop_first()?;
        self.ids.remove(&id);
        self.bytes -= size;
        Some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: usize = 7;

    fn expired(requests: &mut Requests, now: u64) -> Vec<String> {
        let next = || requests.expire(ShardTime(now)).map(|id| id.to_string());
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn semantics_17_replies_are_retained_for_ten_minutes_and_expire_oldest_first() {
        let mut requests = Requests::default();
        for (id, at) in [("b", 2), ("a", 1), ("c", 2)] {
            requests.insert(id, ShardTime(at), SIZE);
        }
        assert_eq!(requests.stored_id("a"), Some("a"));
        let retained = Requests::RETENTION.0;
        assert!(expired(&mut requests, retained).is_empty());
        assert_eq!(expired(&mut requests, retained + 1), ["a"]);
        assert_eq!(requests.stored_id("a"), None);
        assert_eq!(expired(&mut requests, retained + 2), ["b", "c"]);
        assert_eq!(requests.bytes, 0);
    }

    #[test]
    fn semantics_17_a_key_belongs_to_one_request() {
        let mut requests = Requests::default();
        for id in ["put a k\n11", "put a old"] {
            requests.insert(id, ShardTime(1), SIZE);
        }
        for (id, held, another) in [
            ("put a k\n11", Some("put a k\n11"), false),
            ("put a k\n12", None, true),
            ("put a k\n10", None, true),
            ("put a k2\n11", None, false),
            ("put a\n11", None, false),
            ("put a old\n11", Some("put a old"), false),
            ("put a k", None, false),
        ] {
            assert_eq!(
                (requests.stored_id(id), requests.is_key_reused(id)),
                (held, another),
                "{id}"
            );
        }
    }

    #[test]
    fn replies_are_bounded_by_count_and_size() {
        let mut requests = Requests::default();
        for n in 0..=Requests::MAX_COUNT {
            requests.insert(&format!("{n:07}"), ShardTime(1), SIZE);
        }
        assert_eq!(expired(&mut requests, 1), ["0000000"]);
        let mut requests = Requests::default();
        for id in ["a", "b", "c", "d", "e", "f"] {
            requests.insert(id, ShardTime(1), Requests::MAX_BYTES / 4);
        }
        assert_eq!(expired(&mut requests, 1), ["a", "b"]);
    }
}
