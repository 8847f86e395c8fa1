//! Suppresses updates that change none of the fields that a watch selected.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
};

use model::{HealthStatus, Kinds};
use raft::Change;

use super::select::Kind;
use crate::view::Fields;

/// Maximum number of resources tracked per watch. Updates of others may be sent even if nothing changed.
const MAX_TRACKED_RESOURCES: usize = 8_192;

/// The selected fields of a watch, and digests of what it last sent.
pub(super) struct FieldFilter {
    pub(super) fields: Fields,
    hasher: RandomState,
    /// Maps the hash of a resource id to the hash of the fields last sent.
    last_sent: HashMap<u64, u64>,
}

impl FieldFilter {
    pub(super) fn new(fields: Fields) -> Self {
        Self { fields, hasher: RandomState::new(), last_sent: HashMap::new() }
    }

    /// Returns true if a change must be sent.
    pub(super) fn should_send(&mut self, kind: Kind, change: &Change, kinds: Kinds) -> bool {
        let resource = &change.row.resource;
        let is_update = kind == Kind::Updated;
        // Ignore the reason of a healthy resource: its wording may change with every check.
        let is_healthy = resource.status() == HealthStatus::Healthy;
        let is_about_reason = |name| matches!(name, "reason" | "reason_code");
        let can_change = self.fields.volatile().any(|name| !is_about_reason(name) || !is_healthy);
        if is_update && !can_change {
            return false;
        }
        let id = self.hasher.hash_one(resource.id());
        let before = self.last_sent.remove(&id);
        if kind == Kind::Removed || !can_change {
            return true;
        }
        let displayed = serde_json::to_vec(&self.fields.of(&change.row, kinds)).ok();
        let digest = self.hasher.hash_one(displayed);
        if self.last_sent.len() < MAX_TRACKED_RESOURCES {
            self.last_sent.insert(id, digest);
        }
        !is_update || before != Some(digest)
    }
}
