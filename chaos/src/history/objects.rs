//! The objects that a discovery source must find.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// All objects in an API.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Objects {
    /// Name of the source that watches the API. It is part of the id of every resource that the source discovers.
    pub source: String,
    /// For cloud APIs, the accounts that appear in the ids instead of the source name.
    #[serde(default)]
    pub accounts: Vec<String>,
    /// The objects, by resource id.
    pub there: BTreeMap<String, Object>,
}

/// One object, as the harness reads it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// True if the object is healthy; `None` if the API alone does not determine that.
    pub well: Option<bool>,
    /// True if the object reuses the name of a deleted object.
    pub reborn: bool,
}

impl Objects {
    /// Returns true if a resource is an object in the API, as opposed to the source or the API itself.
    #[must_use]
    pub fn include(&self, id: &str) -> bool {
        std::iter::once(&self.source)
            .chain(&self.accounts)
            .any(|part| id.contains(&format!(":{part}:")))
    }
}
