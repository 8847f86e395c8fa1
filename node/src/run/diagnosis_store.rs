//! Gives checks the diagnoses in this node's replicas.

use std::{sync::Arc, time::Duration};

use kit::diagnoses::DiagnosisStore;
use model::Resource;
use parking_lot::Mutex;
use raft::Shards;
use tokio::time::Instant;

/// All checks share one scan for this long, so that its cost does not grow with their number.
const CACHE_TTL: Duration = Duration::from_secs(1);

type Diagnosed = Arc<[Arc<Resource>]>;

/// The node's replicas as a [`DiagnosisStore`].
pub(super) struct LocalDiagnoses {
    shards: Shards,
    cache: Mutex<Option<(Instant, Diagnosed)>>,
}

impl LocalDiagnoses {
    pub(super) fn new(shards: &Shards) -> Self {
        Self { shards: shards.clone(), cache: Mutex::default() }
    }
}

impl DiagnosisStore for LocalDiagnoses {
    fn diagnosed(&self) -> Diagnosed {
        let mut cache = self.cache.lock();
        if let Some((_, rows)) = cache.as_ref().filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            return Arc::clone(rows);
        }
        let all = self.shards.shard_ids().flat_map(|shard| self.shards.resources(shard));
        let mut rows: Vec<_> = all.filter(|row| row.state.diagnosis.is_some()).collect();
        rows.sort_by(|a, b| a.id().cmp(b.id()));
        Arc::clone(&cache.insert((Instant::now(), rows.into())).1)
    }
}
