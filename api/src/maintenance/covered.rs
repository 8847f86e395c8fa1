//! Counts the resources that a window currently covers. A window that covers nothing is usually a mistake.

use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use model::{Resource, ResourceId};
use raft::MaintenanceView;
use tokio::task::yield_now;

use crate::state::ApiState;

/// A window with the resources that it covers.
pub(crate) struct Window {
    pub(crate) found: MaintenanceView,
    /// Number of existing resources that the window covers.
    pub(crate) covers: u64,
    /// Listed ids that match no resource.
    pub(crate) unknown: Vec<ResourceId>,
}

/// Evaluates the windows against this node's replicas.
pub(super) async fn count_covered(api: &ApiState, windows: Vec<MaintenanceView>) -> Vec<Window> {
    if windows.is_empty() {
        return Vec::new();
    }
    let shards = api.shards();
    let in_scope = |row: &Arc<Resource>| api.caller().scope().includes(&row.spec.labels);
    let rows: Vec<Arc<Resource>> =
        shards.shard_ids().flat_map(|shard| shards.resources(shard)).filter(in_scope).collect();
    let known: HashSet<&ResourceId> = rows.iter().map(|row| row.id()).collect();
    let mut counted = Vec::with_capacity(windows.len());
    for found in windows {
        let (covers, unknown) = count_for_window(&found, &rows, &known);
        counted.push(Window { found, covers, unknown });
        yield_now().await;
    }
    counted
}

fn count_for_window(
    MaintenanceView { window, within, .. }: &MaintenanceView,
    rows: &[Arc<Resource>],
    known: &HashSet<&ResourceId>,
) -> (u64, Vec<ResourceId>) {
    let (there, unknown): (BTreeSet<&ResourceId>, BTreeSet<&ResourceId>) =
        window.resource_ids.iter().partition(|id| known.contains(id));
    let is_covered = |row: &&Arc<Resource>| {
        let labels = &row.spec.labels;
        within.matches(labels) && window.covers(row.id(), labels)
    };
    let covers = match &window.selector {
        None if within.is_empty() => there.len(),
        _ => rows.iter().filter(is_covered).count(),
    };
    (covers as u64, unknown.into_iter().cloned().collect())
}
