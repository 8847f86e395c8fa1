//! Which updates are news to a watch that has named its fields.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
};

use model::{HealthStatus, Kinds};
use raft::Change;

use super::select::Kind;
use crate::view::Fields;

/// Resources of which a watch remembers what it has told. Of others it may repeat itself.
const REMEMBERED: usize = 8_192;

/// See the module.
pub(super) struct Narrow {
    pub(super) fields: Fields,
    hasher: RandomState,
    /// Digests of ids, and of what was told last.
    told: HashMap<u64, u64>,
}

impl Narrow {
    pub(super) fn new(fields: Fields) -> Self {
        Self { fields, hasher: RandomState::new(), told: HashMap::new() }
    }

    /// Whether a change is to be told.
    pub(super) fn is_news(&mut self, kind: Kind, change: &Change, kinds: Kinds) -> bool {
        let resource = &change.row.resource;
        let is_update = kind == Kind::Updated;
        // Every check of a sound resource may word its success anew.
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
