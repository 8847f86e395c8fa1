//! The replicated key-value store in `meta`. Its values are opaque here: alerts, dashboards and pushed metrics.

use std::sync::Arc;

use model::Term;
use serde::{Deserialize, Serialize};

/// A change of the key-value store. It is idempotent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvChange {
    /// If set, the change is valid only in this term of `meta`, which fences off a deposed leader.
    pub term: Option<Term>,
    /// Active records, which every node also holds in memory. `None` deletes a record.
    #[serde(with = "crate::base::bytes")]
    pub active: Vec<(String, Option<Arc<[u8]>>)>,
    /// Archived records, which are stored on disk only. From rules version 9 on, an empty value deletes a record.
    #[serde(with = "crate::base::bytes")]
    pub archived: Vec<(String, Arc<[u8]>)>,
    /// Deletes the archived records before this key.
    pub delete_archived_before: Option<String>,
}

/// A compare-and-swap of an active record. `None` means that the record does not exist. It is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvSwap {
    /// The record's key.
    pub key: String,
    /// The value that the caller read.
    #[serde(with = "crate::base::bytes")]
    pub before: Option<Arc<[u8]>>,
    /// The new value.
    #[serde(with = "crate::base::bytes")]
    pub after: Option<Arc<[u8]>>,
}

impl From<&[KvSwap]> for KvChange {
    /// Drops the conditions.
    fn from(swaps: &[KvSwap]) -> Self {
        let active = swaps.iter().map(|swap| (swap.key.clone(), swap.after.clone()));
        Self { active: active.collect(), ..Self::default() }
    }
}

/// The condition that an active record still has a value. A successor fences off a writer by changing the record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvFence {
    /// The record's key.
    pub key: String,
    /// The value that the caller wrote last.
    #[serde(with = "crate::base::bytes")]
    pub value: Arc<[u8]>,
}
