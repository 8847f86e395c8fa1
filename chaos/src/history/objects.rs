//! What a source has to have found.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// All objects that an API has.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Objects {
    /// The name of the source that watches the API: a part of the ids of all that it finds.
    pub source: String,
    /// What stands in the ids instead, if the API is that of clouds.
    #[serde(default)]
    pub accounts: Vec<String>,
    /// By the resource's id.
    pub there: BTreeMap<String, Object>,
}

/// One object, as the harness reads it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// Whether all is well with it; absent if that does not follow from the API alone.
    pub well: Option<bool>,
    /// Whether another object had its name before, which was removed.
    pub reborn: bool,
}

impl Objects {
    /// Whether a resource is an object of the API, and not the source or the API as a whole.
    #[must_use]
    pub fn include(&self, id: &str) -> bool {
        std::iter::once(&self.source)
            .chain(&self.accounts)
            .any(|part| id.contains(&format!(":{part}:")))
    }
}
