//! Counts resources by type and health status.
//!
//! Invariant: rows are counted at most once per [`CACHE_TTL`], however many scrapers there are.

use std::{collections::BTreeMap, time::Duration};

use model::{HealthStatus, ResourceType};
use raft::Shards;
use tokio::{sync::Mutex, task::yield_now, time::Instant};

const CACHE_TTL: Duration = Duration::from_secs(1);

/// Resource counts by type and health status. Each type that occurs has an entry for every status.
pub(super) type Counts = BTreeMap<(ResourceType, HealthStatus), u64>;

/// Cache of the last counts and their time.
#[derive(Debug, Default)]
pub(crate) struct ResourceCountCache(Mutex<Option<(Instant, Counts)>>);

impl ResourceCountCache {
    /// Returns the counts from this node's replicas.
    pub(super) async fn counts(&self, shards: &Shards) -> Counts {
        let mut last = self.0.lock().await;
        if let Some((made, counts)) = &*last
            && made.elapsed() < CACHE_TTL
        {
            return counts.clone();
        }
        let counts = count(shards).await;
        *last = Some((Instant::now(), counts.clone()));
        counts
    }
}

async fn count(shards: &Shards) -> Counts {
    let mut counts = Counts::new();
    for shard in shards.shard_ids() {
        for row in shards.local_resources_with_overlay(shard) {
            increment(&mut counts, row.spec.resource_type, row.status());
        }
        yield_now().await;
    }
    counts
}

fn increment(counts: &mut Counts, resource_type: ResourceType, status: HealthStatus) {
    if !counts.contains_key(&(resource_type, status)) {
        counts.extend(HealthStatus::ALL.map(|known| ((resource_type, known), 0)));
    }
    *counts.entry((resource_type, status)).or_default() += 1;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_statuses_count_zero() {
        let mut counts = Counts::new();
        increment(&mut counts, ResourceType::Host, HealthStatus::Warning);
        assert_eq!(counts.len(), HealthStatus::ALL.len());
        assert_eq!(counts[&(ResourceType::Host, HealthStatus::Warning)], 1);
        assert_eq!(counts[&(ResourceType::Host, HealthStatus::Critical)], 0);
    }
}
