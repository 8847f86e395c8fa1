//! Counts resources by type and health status.
//!
//! Invariant: rows are counted at most once per [`CACHE_TTL`], however many scrapers there are.

use std::{collections::BTreeMap, time::Duration};

use model::{HealthStatus, ResourceType};
use raft::{Consistency, ListQuery, ReadError, Shards};
use tokio::{sync::Mutex, time::Instant};

const CACHE_TTL: Duration = Duration::from_secs(1);

/// Resource counts by type and health status. Each type that occurs has an entry for every status.
pub(super) type Counts = BTreeMap<(ResourceType, HealthStatus), u64>;

/// Cache of the last counts and their time.
#[derive(Debug, Default)]
pub(crate) struct ResourceCountCache(Mutex<Option<(Instant, Counts)>>);

impl ResourceCountCache {
    /// Returns the counts from this node's replicas.
    pub(super) async fn counts(&self, shards: &Shards, page: usize) -> Result<Counts, ReadError> {
        let mut last = self.0.lock().await;
        if let Some((made, counts)) = &*last
            && made.elapsed() < CACHE_TTL
        {
            return Ok(counts.clone());
        }
        let counts = count(shards, page).await?;
        *last = Some((Instant::now(), counts.clone()));
        Ok(counts)
    }
}

async fn count(shards: &Shards, page: usize) -> Result<Counts, ReadError> {
    let mut list_query = ListQuery {
        limit: page,
        consistency: Consistency::Stale,
        partial: true,
        ..ListQuery::default()
    };
    let mut counts = Counts::new();
    loop {
        let page = shards.list(&list_query).await?.value;
        for row in &page.rows {
            increment(&mut counts, row.resource.spec.resource_type, row.resource.status());
        }
        match page.next {
            Some(after) => list_query.after = Some(after),
            None => return Ok(counts),
        }
    }
}

fn increment(counts: &mut Counts, resource_type: ResourceType, status: HealthStatus) {
    for known in HealthStatus::ALL {
        counts.entry((resource_type, known)).or_default();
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
