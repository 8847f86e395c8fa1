//! The cache of range queries.
//!
//! Nothing is invalidated eagerly: an entry has the version of the store that it was computed from, and each use
//! requests the earliest time that has changed since. Invariant: a result equals that of an uncached evaluation.

mod extent;
mod memory;
mod portable;
mod redis;
mod request;
#[cfg(test)]
mod tests;
mod warm;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use parking_lot::Mutex;
use promql::{Error, Query, Steps};
use series::{Scope, Version};
use tokio::{runtime::Handle, sync::watch};
use tracing::warn;

use crate::{QueryContext, settings::cache::CacheSettings};
use extent::{Evaluator, Extent};
use memory::{Entry, Key, Memory};
use redis::Redis;
pub(crate) use redis::run_writes;
pub use request::{RangeQuery, RangeResponse};
pub(crate) use warm::run_warming;

/// Interval at which an entry that keeps being extended is written to Redis again.
const SHARE_INTERVAL_MS: i64 = 600_000;

#[derive(Default)]
struct Counts {
    hits: AtomicU64,
    partial_hits: AtomicU64,
    misses: AtomicU64,
    requested_steps: AtomicU64,
    reused_steps: AtomicU64,
    warmed: AtomicU64,
    redis_hits: AtomicU64,
    redis_misses: AtomicU64,
}

pub(crate) struct Cache {
    memory: Mutex<Memory>,
    redis: Option<Redis>,
    in_flight: request::InFlight,
    /// The queries to warm, with their variables, and the scope of each.
    charts: watch::Sender<Vec<(String, Scope)>>,
    counts: Counts,
}

impl Cache {
    /// `memory` is the limit of the whole history.
    pub(crate) fn new(settings: &CacheSettings, memory: usize, cluster: &str) -> Self {
        let redis = settings.redis.as_ref().filter(|_| settings.enabled).and_then(|settings| {
            Redis::new(settings, cluster)
                .inspect_err(
                    |error| warn!(%error, "queries run without Redis; check history.cache.redis"),
                )
                .ok()
        });
        Self {
            memory: Mutex::new(Memory::new(if settings.enabled { memory / 16 } else { 0 })),
            redis,
            in_flight: request::InFlight::default(),
            charts: watch::Sender::new(Vec::new()),
            counts: Counts::default(),
        }
    }

    pub(crate) fn capacity(&self) -> usize {
        self.memory.lock().capacity
    }

    pub(crate) fn bytes(&self) -> usize {
        self.memory.lock().bytes
    }

    /// Returns the name, help text and value of each counter.
    pub(crate) fn counters(&self) -> [(&'static str, &'static str, &AtomicU64); 9] {
        static NONE: AtomicU64 = AtomicU64::new(0);
        let (counts, errors) = (&self.counts, self.redis.as_ref().map_or(&NONE, |one| &one.errors));
        [
            ("cache_hits", "Range queries served entirely from the cache", &counts.hits),
            (
                "cache_partial_hits",
                "Range queries that reused some cached steps",
                &counts.partial_hits,
            ),
            ("cache_misses", "Range queries that reused no cached step", &counts.misses),
            (
                "cache_requested_steps",
                "Steps of range queries looked up in the cache",
                &counts.requested_steps,
            ),
            (
                "cache_reused_steps",
                "Steps of range queries served from the cache",
                &counts.reused_steps,
            ),
            (
                "cache_warmed_queries",
                "Queries of saved dashboards run in the background",
                &counts.warmed,
            ),
            (
                "cache_redis_hits",
                "Lookups in Redis that returned a valid result",
                &counts.redis_hits,
            ),
            (
                "cache_redis_misses",
                "Lookups in Redis without a valid result, for any reason",
                &counts.redis_misses,
            ),
            ("cache_redis_errors", "Redis commands that failed or timed out", errors),
        ]
    }

    /// Returns the result and the number of reused steps, from the first tier that has any. `version` must not be
    /// newer than the store is now.
    fn compute(
        &self,
        context: &QueryContext<'_>,
        key: &Key,
        steps: Steps,
        (version, now): (Version, i64),
    ) -> Result<(Entry, usize), Error> {
        let (store, query) = (context.store, &Query::parse(&key.query)?);
        let limits = &key.limits(&context.bounds)?;
        let evaluator = Evaluator { store, query, limits };
        let known = self.memory.lock().get(key, 0);
        let extended = known.and_then(|known| {
            evaluator
                .extend(&known.extent, store.changed_from(known.version), steps)
                .zip(Some(known.shared_at))
        });
        let ((extent, reused), shared_at) =
            match extended.or_else(|| self.fetch(&evaluator, key, steps).zip(Some(now))) {
                Some(found) => found,
                None => ((evaluator.evaluate(steps)?, 0), 0),
            };
        Ok((Entry { extent: Arc::new(extent), version, rendered: None, shared_at }, reused))
    }

    fn fetch(&self, evaluator: &Evaluator<'_>, key: &Key, steps: Steps) -> Option<(Extent, usize)> {
        let redis = self.redis.as_ref()?;
        let name = redis.name(key);
        // Waiting on the query's thread lets the limit on concurrent queries bound connections and replies too.
        let text = Handle::current().block_on(redis.get(&name));
        let found = text.and_then(|text| evaluator.import(&name, &text, steps));
        let count =
            if found.is_some() { &self.counts.redis_hits } else { &self.counts.redis_misses };
        count.fetch_add(1, Relaxed);
        found
    }

    fn store(&self, key: &Key, mut entry: Entry, (used_at, now): (i64, i64)) {
        let due = self.redis.as_ref().filter(|_| now - entry.shared_at > SHARE_INTERVAL_MS);
        entry.shared_at = due.map_or(entry.shared_at, |_| now);
        self.memory.lock().insert(key.clone(), entry, used_at);
        if let Some(redis) = due {
            redis.share(key);
        }
    }
}
