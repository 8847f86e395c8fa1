//! The journal, through which apply passes data to this node's TSDB.
//!
//! It reaches the disk before the state, so replay recreates what a crash loses. It is local to this node: snapshots and
//! backups do not contain it, and entries are deleted once the TSDB has made them durable.

use std::sync::Arc;

use model::{HealthStatus, Labels, Metrics, Resource, ResourceId, ResourceType, WallTime};
use serde::{Deserialize, Serialize};

use crate::store::record::Record;

/// Key prefix of the series deletions in the key-value store. The log index and the position in the entry follow.
pub(crate) const DELETION_PREFIX: &str = "deleted-series/";

/// The TSDB data that results from one log entry.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct JournalEntry {
    /// The group's wall clock.
    pub at: WallTime,
    /// Batches of samples, as they were proposed.
    #[serde(with = "crate::base::bytes")]
    pub batches: Vec<Arc<[u8]>>,
    /// The resource updates, in order.
    pub readings: Vec<ResourceUpdate>,
    /// Metrics that agents have delivered late, with their times. The status is the current one, and is not recorded.
    pub late: Vec<(WallTime, ResourceSample)>,
    /// The owners of those resources in `readings` that inherit labels, or did so until this entry.
    pub owners: Vec<ResourceOwner>,
}

impl JournalEntry {
    /// Returns true if it has samples of resources.
    #[must_use]
    pub fn has_resources(&self) -> bool {
        !(self.readings.is_empty() && self.late.is_empty())
    }
}

impl Record for JournalEntry {
    const VERSION: u8 = 1;

    fn size_hint(&self) -> usize {
        32 + self.batches.iter().map(|batch| batch.len() + 4).sum::<usize>()
            + 256 * (self.readings.len() + self.late.len() + self.owners.len())
    }
}

/// A resource that was observed, has changed, or is refreshed while idle.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ResourceUpdate {
    /// Its previous state, if some of its series may end here.
    pub before: Option<Box<ResourceSample>>,
    /// Its current state, or `None` if it was removed.
    pub now: Option<ResourceSample>,
    /// The measurement time of its metrics, or `None` if they must not be recorded.
    pub measured: Option<WallTime>,
}

/// The owner of the samples of one [`ResourceUpdate`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceOwner {
    /// The resource.
    pub id: ResourceId,
    /// Its [`Resource::owner_labels`].
    pub labels: Labels,
    /// See [`ResourceUpdate::measured`].
    pub measured: Option<WallTime>,
}

impl ResourceOwner {
    pub(crate) fn of(row: &Resource, measured: Option<WallTime>) -> Self {
        Self { id: row.id().clone(), labels: row.owner_labels().into_owned(), measured }
    }
}

/// The labels and values of a resource's time series.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are the fields of a resource")]
pub struct ResourceSample {
    pub id: ResourceId,
    pub resource_type: ResourceType,
    pub name: String,
    pub namespace: Option<String>,
    pub cluster_id: Option<String>,
    pub labels: Labels,
    pub status: HealthStatus,
    pub metrics: Metrics,
}

impl ResourceSample {
    pub(crate) fn of(Resource { spec, state, .. }: &Resource) -> Self {
        Self {
            id: spec.id.clone(),
            resource_type: spec.resource_type,
            name: spec.name.clone(),
            namespace: spec.namespace.clone(),
            cluster_id: spec.cluster_id.clone(),
            labels: spec.labels.clone(),
            status: state.health.status(),
            metrics: state.metrics.clone(),
        }
    }
}

/// The entries of a group that this node never applied, because it received a snapshot instead.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The missing ranges `(after, upto]`, in order.
    pub holes: Vec<(u64, u64)>,
    /// The group's wall clock before the first range. `None` once the TSDB has fetched the samples from a peer.
    pub since: Option<WallTime>,
}

impl Gap {
    /// Maximum number of separate ranges. Beyond it the oldest are merged.
    const MAX_HOLES: usize = 32;

    pub(crate) fn widen(&mut self, hole: (u64, u64), wall: WallTime) {
        self.since.get_or_insert(wall);
        self.holes.push(hole);
        if self.holes.len() > Self::MAX_HOLES {
            self.holes[0].1 = self.holes.remove(1).1;
        }
    }
}

impl Record for Gap {
    const VERSION: u8 = 1;
}

/// A remote-write receiver's last forwarded index of each group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Forwarded(pub(crate) Vec<u64>);

impl Record for Forwarded {
    const VERSION: u8 = 1;
}

/// Series and values that later samples refer to, in an encoding that only the TSDB reads.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Keyframe(#[serde(with = "crate::base::bytes")] pub(crate) Arc<[u8]>);

impl Record for Keyframe {
    const VERSION: u8 = 1;

    fn size_hint(&self) -> usize {
        16 + self.0.len()
    }
}
