//! Reports to a shard which parents of its resources are down; the parents may be in any shard (SEMANTICS 5).
//!
//! Invariant: a resource in a dependency cycle suppresses nothing. Otherwise a cycle that is entirely down would never
//! alert.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use model::{HealthStatus, ResourceId, Revision, ShardId};
use raft::{ParentSight, Shards};
use tokio::time::sleep;
use tracing::{debug, warn};

/// Interval between checks of the parents in the local replicas.
const LOOK: Duration = Duration::from_millis(500);
/// Maximum number of resources visited when searching for a cycle.
const FURTHEST: usize = 1_000;

/// Updates a shard's parent states until dropped.
pub(crate) async fn follow(shards: Shards, shard: ShardId) {
    let mut circles = BTreeSet::new();
    loop {
        let told = news(&shards, shard, &mut circles);
        if !told.is_empty()
            && let Err(why) = shards.tell_parents(shard, told).await
        {
            debug!(%shard, %why, "cannot update the parent states; retrying");
        }
        sleep(LOOK).await;
    }
}

/// Returns the parents whose state differs from the shard's record.
fn news(shards: &Shards, shard: ShardId, circles: &mut BTreeSet<ResourceId>) -> Vec<ParentSight> {
    let (parents, mut known) = shards.parents_here(shard);
    let mut told = BTreeMap::new();
    for parent in parents {
        let down = is_down(shards, &parent).filter(|_| !in_circle(shards, &parent, circles));
        if down.is_some() != known.remove(&parent) {
            told.insert(parent, down);
        }
    }
    // Nothing depends on these any more.
    told.extend(known.into_iter().map(|parent| (parent, None)));
    told.into_iter().map(|(parent, down)| ParentSight { parent, down }).collect()
}

/// Returns the revision of a parent that is CRITICAL or in maintenance.
fn is_down(shards: &Shards, parent: &ResourceId) -> Option<Revision> {
    let row = shards.here(parent)?;
    let down = matches!(row.status(), HealthStatus::Critical | HealthStatus::Maintenance);
    down.then(|| row.revision())
}

fn in_circle(shards: &Shards, parent: &ResourceId, known: &mut BTreeSet<ResourceId>) -> bool {
    let is_circle = leads_back(shards, parent);
    if !is_circle {
        known.remove(parent);
    } else if known.insert(parent.clone()) {
        warn!(resource = %parent, "the resource is in a dependency cycle and suppresses no alerts");
    }
    is_circle
}

fn leads_back(shards: &Shards, start: &ResourceId) -> bool {
    let parents = |id: &ResourceId| {
        shards.here(id).map(|row| row.spec.depends_on.clone()).unwrap_or_default()
    };
    let (mut open, mut seen) = (parents(start), BTreeSet::new());
    while let Some(id) = open.pop() {
        if id == *start {
            return true;
        }
        if seen.len() < FURTHEST && seen.insert(id.clone()) {
            open.extend(parents(&id));
        }
    }
    false
}
