//! Reports this node's own host as unhealthy while its disk is full.
//!
//! Invariant: stored rows retain their last committed state. Since nothing can be written, the node that serves a read
//! overlays the problem on the result.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{Resource, ResourceId, WallTime};
use tracing::debug;

use super::Groups;
use crate::{command::Command, group::Group};

/// Interval at which the disk space is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl Groups {
    /// Publishes an event for each period in which this node's disk was full, once there is space again. Runs until the
    /// node closes.
    pub(crate) async fn record_disk_full_periods(&self) {
        let mut affected: BTreeMap<ResourceId, WallTime> = BTreeMap::new();
        while !self.is_closing() {
            crate::base::poll::next_poll(POLL_INTERVAL).await;
            if self.disk_usage().is_some_and(|space| space.full) {
                let groups = self.shard_groups().iter();
                for resource in groups.flat_map(|group| self.disk_full_overlays(group)) {
                    affected.entry(resource.id().clone()).or_insert_with(|| self.now());
                }
                continue;
            }
            for (resource, since) in std::mem::take(&mut affected) {
                let reason = format!(
                    "the disk of data_dir was full from {} to {}: no check results were recorded",
                    since.readable(),
                    self.now().readable()
                );
                let shard = self.shard_of(&resource);
                let command = Command::RecordOutage { resource: resource.clone(), reason };
                if let Err(error) = self.group(shard).propose_or_forward(command.into()).await {
                    debug!(%resource, %error, "recording the disk-full period failed; retrying");
                    affected.insert(resource, since);
                }
            }
        }
    }

    /// Returns the resource with the disk-full status overlaid, if it is this node's host and the disk is full.
    pub(crate) fn disk_full_overlay(&self, resource: &Resource) -> Option<Arc<Resource>> {
        let watched = resource.spec.check.node()?;
        let full = self.disk_usage().filter(|space| space.full)?;
        let name = self
            .meta()
            .replica
            .state
            .read()
            .nodes
            .get(&self.node_id())
            .map(|n| n.facts.name.clone());
        // A standalone node may have no node record.
        if name.is_some_and(|name| name != watched) {
            return None;
        }
        let mut displayed = resource.clone();
        let reason = format!(
            "the disk of {} is full ({} MiB free, {} MiB reserved): this node records no check results until \
             space is freed",
            full.path.display(),
            full.free >> 20,
            full.reserve >> 20
        );
        displayed.state.health = displayed.state.health.overlaid(&reason);
        Some(Arc::new(displayed))
    }

    /// Returns a group's resources for this node's host with the disk-full status overlaid. Empty unless the disk is
    /// full.
    pub(crate) fn disk_full_overlays(&self, group: &Group) -> Vec<Arc<Resource>> {
        if !self.disk_usage().is_some_and(|space| space.full) {
            return Vec::new();
        }
        let hosts: Vec<_> = group.replica.state.read().resources.values().cloned().collect();
        hosts.iter().filter_map(|resource| self.disk_full_overlay(resource)).collect()
    }
}
