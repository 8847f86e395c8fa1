//! The second tier: results that the nodes share through Redis.
//!
//! Invariant: any failure is a miss, and delays a query by at most the timeout. No query waits for a write.

use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use client::{
    Budget, Client, dns::Resolver, login::LoginSettings, redis::Connector, secrets::Secrets,
};
use parking_lot::Mutex;
use promql::Query;
use serde::Deserialize;
use series::Scope;
use tokio::{sync::Notify, time::Instant};
use tracing::{info, warn};
use xxhash_rust::xxh3::xxh3_128;

use super::{extent::Evaluator, memory::Key};
use crate::{QUERY_TIMEOUT, QueryContext, Shared, settings::cache::RedisSettings};

/// Time after a failure during which Redis is not used.
const BACKOFF: Duration = Duration::from_secs(5);
const TTL_SECONDS: &[u8] = b"3600";
/// Below the client's limit for a reply.
const MAX_VALUE_BYTES: usize = 1_000_000;
const MAX_PENDING_WRITES: usize = 512;
/// Newer steps are not shared, because their samples are still arriving.
const SETTLE_MS: i64 = 60_000;

pub(super) struct Redis {
    connector: Connector,
    timeout: Duration,
    /// Separates clusters and releases.
    namespace: String,
    failed_at: Mutex<Option<Instant>>,
    pending: Mutex<HashSet<Key>>,
    has_pending: Notify,
    pub(super) errors: AtomicU64,
}

impl Redis {
    pub(super) fn new(settings: &RedisSettings, cluster: &str) -> Result<Self, String> {
        let client = Client::new(Resolver::system(), None, Secrets::default());
        let client = client.map_err(|error| error.to_string())?;
        let login =
            LoginSettings::deserialize(&settings.login).map_err(|error| error.to_string())?;
        Ok(Self {
            connector: Connector::new(login, Arc::new(client))?,
            timeout: settings.timeout.as_duration(),
            namespace: format!("{cluster} {}", env!("CARGO_PKG_VERSION")),
            failed_at: Mutex::default(),
            pending: Mutex::default(),
            has_pending: Notify::new(),
            errors: AtomicU64::new(0),
        })
    }

    pub(super) fn name(&self, key: &Key) -> String {
        let hash = xxh3_128(format!("{} {key:?}", self.namespace).as_bytes());
        format!("bellwether:query:{hash:032x}")
    }

    pub(super) async fn get(&self, name: &str) -> Option<String> {
        self.call(&[b"GET", name.as_bytes()]).await
    }

    /// Queues a write of the entry that the first tier has for this key.
    pub(super) fn share(&self, key: &Key) {
        let mut pending = self.pending.lock();
        if pending.len() < MAX_PENDING_WRITES {
            pending.insert(key.clone());
            self.has_pending.notify_one();
        }
    }

    fn is_backing_off(&self) -> bool {
        self.failed_at.lock().is_some_and(|at| at.elapsed() < BACKOFF)
    }

    async fn call(&self, command: &[&[u8]]) -> Option<String> {
        if self.is_backing_off() {
            return None;
        }
        let reply =
            self.connector.call(command, Budget::until(Instant::now() + self.timeout)).await;
        let before =
            std::mem::replace(&mut *self.failed_at.lock(), reply.is_err().then(Instant::now));
        match (&reply, before) {
            (Err(error), None) => {
                warn!(%error, "queries run without Redis until it works; check history.cache.redis");
            }
            (Ok(_), Some(_)) => info!("the query cache uses Redis again"),
            _ => {}
        }
        self.errors.fetch_add(reply.is_err().into(), Relaxed);
        reply.ok().flatten()
    }
}

/// Writes the queued entries, one at a time.
pub(crate) async fn run_writes(shared: Arc<Shared>) {
    let Some(redis) = &shared.cache.redis else { return };
    loop {
        redis.has_pending.notified().await;
        let pending = std::mem::take(&mut *redis.pending.lock());
        for key in pending {
            let name = redis.name(&key);
            if !redis.is_backing_off()
                && let Some(text) = export(&shared, key, name.clone()).await
            {
                redis.call(&[b"SET", name.as_bytes(), text.as_bytes(), b"EX", TTL_SECONDS]).await;
            }
        }
    }
}

async fn export(shared: &Arc<Shared>, key: Key, name: String) -> Option<String> {
    let entry = shared.cache.memory.lock().get(&key, 0)?;
    let settled = shared.now() - SETTLE_MS;
    let encode = move |_: &Shared, QueryContext { store, bounds, .. }: QueryContext<'_>| {
        let limits = &key.limits(&bounds).ok()?;
        Evaluator { store, query: &Query::parse(&key.query).ok()?, limits }
            .export(&name, &entry, settled)
    };
    let text = shared
        .execute(&Scope::ALL, std::time::Instant::now() + QUERY_TIMEOUT, encode)
        .await
        .ok()?;
    text.filter(|text| text.len() <= MAX_VALUE_BYTES)
}
