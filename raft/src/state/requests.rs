//! The idempotency cache: replies to writes, stored for callers that retry (SEMANTICS 17).
//!
//! A request id consists of the idempotency key, a line break and the digest of the request. The same key with another
//! digest is a different request that reuses the key.
//!
//! Invariant: replies are held in encoded form. There can be very many, few are ever read again, and a reply can
//! contain a whole resource.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use model::{Millis, ShardTime};
use serde::{Deserialize, Serialize};

use crate::{
    command::Reply,
    store::record::{Damaged, Record, decode},
};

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

/// Replies by request id, and in an expiry order that is the same on restarted replicas.
#[derive(Debug, Clone, Default)]
pub(crate) struct Requests {
    by_id: BTreeMap<Arc<str>, Box<[u8]>>,
    order: BTreeSet<(ShardTime, Arc<str>)>,
    /// The total encoded size, which is the same on every replica.
    bytes: usize,
}

impl Requests {
    /// The retention of a reply.
    pub(crate) const RETENTION: Millis = Millis::from_secs(600);
    /// Maximum number of replies.
    pub(crate) const MAX_COUNT: usize = 100_000;
    /// Maximum total size. Large declarations that are constantly repeated would otherwise fill the memory within the
    /// retention.
    pub(crate) const MAX_BYTES: usize = 32 << 20;

    /// Returns the id under which a request's reply is stored. Ids from the first release had no digest.
    pub(crate) fn stored_id<'a>(&self, id: &'a str) -> Option<&'a str> {
        let name = id.split_once(DIGEST_SEPARATOR).map(|(name, _)| name);
        [Some(id), name].into_iter().flatten().find(|id| self.by_id.contains_key(*id))
    }

    /// Returns true if the same key is stored with another digest.
    pub(crate) fn is_key_reused(&self, id: &str) -> bool {
        let Some((name, _)) = id.split_once(DIGEST_SEPARATOR) else { return false };
        let begin = &id[..=name.len()];
        let from = (Bound::Included(begin), Bound::Unbounded);
        let held = self.by_id.range::<str, _>(from).next();
        held.is_some_and(|(held, _)| held.starts_with(begin) && **held != *id)
    }

    /// Returns the stored reply. `key` is its key in the store.
    ///
    /// # Errors
    /// The record is damaged.
    pub(crate) fn get(&self, id: &str, key: &[u8]) -> Result<Option<Reply>, Damaged> {
        let stored = self.by_id.get(id).map(|bytes| decode::<StoredRequest>(key, bytes));
        Ok(stored.transpose()?.map(|stored| stored.reply))
    }

    /// Adds the encoded reply of a request applied at `at`.
    pub(crate) fn insert(&mut self, id: &str, at: ShardTime, stored: &[u8]) {
        let id = Arc::<str>::from(id);
        self.bytes += stored.len();
        self.order.insert((at, Arc::clone(&id)));
        self.by_id.insert(id, stored.into());
    }

    /// Removes one reply that has expired or exceeds a limit.
    pub(crate) fn expire(&mut self, now: ShardTime) -> Option<Arc<str>> {
        let (at, _) = self.order.first()?;
        let too_many = self.by_id.len() > Self::MAX_COUNT || self.bytes > Self::MAX_BYTES;
        if now.since(*at) < Self::RETENTION && !too_many {
            return None;
        }
        let (_, id) = self.order.pop_first()?;
        self.bytes -= self.by_id.remove(&id).map_or(0, |stored| stored.len());
        Some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::record::encode;

    const KEY: &[u8] = b"key";

    fn stored(at: u64) -> Vec<u8> {
        encode(KEY, &StoredRequest { at: ShardTime(at), reply: Reply::Done })
    }

    fn expired(requests: &mut Requests, now: u64) -> Vec<String> {
        let next = || requests.expire(ShardTime(now)).map(|id| id.to_string());
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn semantics_17_replies_are_retained_for_ten_minutes_and_expire_oldest_first() {
        let mut requests = Requests::default();
        for (id, at) in [("b", 2), ("a", 1), ("c", 2)] {
            requests.insert(id, ShardTime(at), &stored(at));
        }
        assert_eq!(requests.get("a", KEY), Ok(Some(Reply::Done)));
        let retained = Requests::RETENTION.0;
        assert!(expired(&mut requests, retained).is_empty());
        assert_eq!(expired(&mut requests, retained + 1), ["a"]);
        assert_eq!(requests.get("a", KEY), Ok(None));
        assert_eq!(expired(&mut requests, retained + 2), ["b", "c"]);
        assert_eq!(requests.bytes, 0);
    }

    #[test]
    fn semantics_17_a_key_belongs_to_one_request() {
        let mut requests = Requests::default();
        for id in ["put a k\n11", "put a old"] {
            requests.insert(id, ShardTime(1), &stored(1));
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
            requests.insert(&format!("{n:07}"), ShardTime(1), &stored(1));
        }
        assert_eq!(expired(&mut requests, 1), ["0000000"]);
        let mut requests = Requests::default();
        let large = vec![0; Requests::MAX_BYTES / 4];
        for id in ["a", "b", "c", "d", "e", "f"] {
            requests.insert(id, ShardTime(1), &large);
        }
        assert_eq!(expired(&mut requests, 1), ["a", "b"]);
    }

    #[test]
    fn a_damaged_reply_is_an_error() {
        let mut requests = Requests::default();
        let mut bytes = stored(1);
        bytes[1] ^= 1;
        requests.insert("a", ShardTime(1), &bytes);
        assert!(requests.get("a", KEY).is_err());
    }
}
