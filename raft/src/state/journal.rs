//! What apply hands to the history of this node.
//!
//! The journal is written with the state, so that a crash loses both or neither. It is this node's own: no snapshot or
//! backup has it, and the node deletes what its history has made durable.

use std::sync::Arc;

use model::{HealthStatus, Labels, Metrics, Resource, ResourceId, ResourceType, WallTime};
use serde::{Deserialize, Serialize};

use crate::store::record::Record;

/// What one entry of a log means for the history.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct JournalEntry {
    /// The group's wall clock.
    pub at: WallTime,
    /// Batches of samples, as they were proposed.
    pub batches: Vec<Arc<[u8]>>,
    /// What became of resources, in order.
    pub readings: Vec<Reading>,
}

impl Record for JournalEntry {
    const VERSION: u8 = 1;

    fn size_hint(&self) -> usize {
        32 + self.batches.iter().map(|batch| batch.len() + 4).sum::<usize>()
            + 256 * self.readings.len()
    }
}

/// A resource was observed or has changed, or is simply still there.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    /// How it was, if some of its series may end here.
    pub before: Option<Box<Shot>>,
    /// How it is; none if it was removed.
    pub now: Option<Shot>,
    /// When its metrics were measured; none if they are not to be noted.
    pub measured: Option<WallTime>,
}

/// What names the series of a resource, and their values.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are the fields of a resource")]
pub struct Shot {
    pub id: ResourceId,
    pub resource_type: ResourceType,
    pub name: String,
    pub namespace: Option<String>,
    pub cluster_id: Option<String>,
    pub labels: Labels,
    pub status: HealthStatus,
    pub metrics: Metrics,
}

impl Shot {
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

/// Entries of a group that this node never applied, because it was sent a snapshot instead.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// Those after one index and up to another, in order.
    pub holes: Vec<(u64, u64)>,
    /// The group's wall clock before the first; none once the history has their samples from a peer.
    pub since: Option<WallTime>,
}

impl Gap {
    /// So many holes are told apart; older ones become one.
    const MOST: usize = 32;

    pub(crate) fn widen(&mut self, hole: (u64, u64), wall: WallTime) {
        self.since.get_or_insert(wall);
        self.holes.push(hole);
        if self.holes.len() > Self::MOST {
            self.holes[0].1 = self.holes.remove(1).1;
        }
    }
}

impl Record for Gap {
    const VERSION: u8 = 1;
}

/// Up to which entry of each group a receiver has the samples.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Forwarded(pub(crate) Vec<u64>);

impl Record for Forwarded {
    const VERSION: u8 = 1;
}
