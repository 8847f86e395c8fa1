//! The stored form of the changes that watches never coalesce (SEMANTICS 13).

use std::sync::Arc;

use model::{HealthStatus, Resource, ShardTime, Term};
use serde::{Deserialize, Serialize};

use super::FilterFields;
use crate::store::record::Record;

/// The kind of a change in a watch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// The resource was created or replaced. Never coalesced.
    Declared,
    /// Its health changed. Never coalesced.
    Transition,
    /// The resource was removed. Never coalesced.
    Removed,
    /// Its metrics changed. Only the latest update since the cursor is delivered.
    Updated,
}

/// A change that is never coalesced, with the row at that time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ChangeRecord {
    pub(crate) at: ShardTime,
    pub(crate) term: Term,
    pub(crate) kind: ChangeKind,
    pub(crate) row: Arc<Resource>,
    pub(crate) former: Option<FilterFields>,
    pub(crate) previous: Option<HealthStatus>,
}

impl Record for ChangeRecord {
    const VERSION: u8 = 3;
}
