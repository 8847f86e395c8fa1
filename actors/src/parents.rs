//! Reports to a shard which parents of its resources are down; the parents may be in any shard (SEMANTICS 5).
//!
//! Invariant: a resource in a dependency cycle suppresses nothing. Otherwise a cycle that is entirely down would never
//! alert.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use model::{
    HealthStatus, Resource, ResourceId, ResourceType, Revision, ShardId, observation::Fault,
};
use raft::{ParentStatus, Shards};
use tracing::{debug, warn};

/// Interval between checks of the parents in the local replicas.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of resources visited when searching for a cycle.
const MAX_CYCLE_SEARCH: usize = 1_000;

/// Updates a shard's parent states until dropped.
pub(crate) async fn follow(shards: Shards, shard: ShardId) {
    let mut cycles = BTreeSet::new();
    let mut applied = shards.applied(shard);
    loop {
        applied.mark_unchanged();
        if !shards.has_local_parents(shard) && applied.changed().await.is_err() {
            return;
        }
        let changes = changed_parents(&shards, shard, &mut cycles);
        if !changes.is_empty()
            && let Err(error) = shards.report_parents(shard, changes).await
        {
            debug!(%shard, %error, "cannot update the parent states; retrying");
        }
        raft::next_poll(POLL_INTERVAL).await;
    }
}

/// Returns the parents whose state differs from the shard's record.
fn changed_parents(
    shards: &Shards,
    shard: ShardId,
    cycles: &mut BTreeSet<ResourceId>,
) -> Vec<ParentStatus> {
    let (parents, mut known) = shards.local_parents(shard);
    let mut changes = BTreeMap::new();
    for parent in parents {
        let down = is_down(shards, &parent).filter(|_| !in_cycle(shards, &parent, cycles));
        if down.is_some() != known.remove(&parent) {
            changes.insert(parent, down);
        }
    }
    // Nothing depends on these any more.
    changes.extend(known.into_iter().map(|parent| (parent, None)));
    changes.into_iter().map(|(parent, down)| ParentStatus { parent, down }).collect()
}

/// Returns the revision of a parent that is down, or is a port of a device that is down.
fn is_down(shards: &Shards, parent: &ResourceId) -> Option<Revision> {
    let row = shards.local_resource(parent)?;
    let is_unread_port = row.spec.resource_type == ResourceType::NetworkInterface
        && row.status() == HealthStatus::Unknown;
    let device = row.spec.labels.get("device").filter(|_| is_unread_port);
    let device = device.and_then(|id| shards.local_resource(&id.parse().ok()?));
    cuts_off_dependents(device.as_ref().unwrap_or(&row)).then(|| row.revision())
}

/// Returns true if a resource is CRITICAL or in maintenance. A switch with a full disk still forwards, so a discovered
/// device or port must be CRITICAL because it is unreachable or has no link.
fn cuts_off_dependents(row: &Resource) -> bool {
    let is_network = matches!(
        row.spec.resource_type,
        ResourceType::NetworkDevice | ResourceType::NetworkInterface
    );
    match row.status() {
        HealthStatus::Critical if is_network && row.spec.check.feed().is_some() => {
            row.state.health.fault_status(Fault::DOWN) == Some(HealthStatus::Critical)
        }
        HealthStatus::Critical => true,
        HealthStatus::Maintenance => !row.state.health.is_paused(),
        HealthStatus::Healthy | HealthStatus::Warning | HealthStatus::Unknown => false,
    }
}

fn in_cycle(shards: &Shards, parent: &ResourceId, known: &mut BTreeSet<ResourceId>) -> bool {
    let is_cycle = depends_on_itself(shards, parent);
    if !is_cycle {
        known.remove(parent);
    } else if known.insert(parent.clone()) {
        warn!(resource = %parent, "the resource is in a dependency cycle and suppresses no alerts");
    }
    is_cycle
}

fn depends_on_itself(shards: &Shards, start: &ResourceId) -> bool {
    let parents = |id: &ResourceId| {
        let row = shards.local_resource(id);
        row.iter().flat_map(|row| row.spec.parents()).cloned().collect::<Vec<_>>()
    };
    let (mut open, mut seen) = (parents(start), BTreeSet::new());
    while let Some(id) = open.pop() {
        if id == *start {
            return true;
        }
        if seen.len() < MAX_CYCLE_SEARCH && seen.insert(id.clone()) {
            open.extend(parents(&id));
        }
    }
    false
}
