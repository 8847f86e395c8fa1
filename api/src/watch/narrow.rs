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
const REMEMBERED: usize = 8_192;

/// The selected fields of a watch, and digests of what it last sent.
pub(super) struct Narrow {
    pub(super) fields: Fields,
    hasher: RandomState,
    /// Maps the hash of a resource id to the hash of the fields last sent.
    told: HashMap<u64, u64>,
}

impl Narrow {
    pub(super) fn new(fields: Fields) -> Self {
        Self { fields, hasher: RandomState::new(), told: HashMap::new() }
    }

    /// Returns true if a change must be sent.
    pub(super) fn is_news(&mut self, kind: Kind, change: &Change, kinds: Kinds) -> bool {
        let resource = &change.row.resource;
        let is_update = kind == Kind::Updated;
        // Ignore the reason of a healthy resource: its wording may change with every check.
        let is_well = resource.status() == HealthStatus::Healthy;
        let can_move = self.fields.moving().any(|name| name != "reason" || !is_well);
        if is_update && !can_move {
            return false;
        }
        let id = self.hasher.hash_one(resource.id());
        let before = self.told.remove(&id);
        if kind == Kind::Removed || !can_move {
            return true;
        }
        let shown = serde_json::to_vec(&self.fields.of(&change.row, kinds)).ok();
        let digest = self.hasher.hash_one(shown);
        if self.told.len() < REMEMBERED {
            self.told.insert(id, digest);
        }
        !is_update || before != Some(digest)
    }
}
