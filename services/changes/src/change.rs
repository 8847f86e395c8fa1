//! The stored form of a change. New fields are appended; see [`model::schema_evolution`].

use std::collections::BTreeMap;

use model::{
    Labels, ResourceId, ResourceSpec, WallTime, change::ResourceChange, hexadecimal,
    schema_evolution, selector::Selector,
};
use serde::{Deserialize, Serialize};
use store::{Collection, Limits, Prefix, Record};
use uuid::Uuid;

/// The kind of the daily summaries.
pub const INVENTORY: &str = "inventory";
/// The memory for a record's key and its entry in the map.
const RECORD_OVERHEAD: usize = 100;

/// All changes, by id. The retention bounds them.
pub static CHANGES: Collection<Change> = Collection::with_encoding(
    Prefix::Change,
    Limits::NONE,
    |change| postcard::to_vec(change).expect("a change is plain data"),
    |bytes| schema_evolution::read(bytes).ok(),
);

/// A recorded change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// The time of the change.
    pub at: WallTime,
    /// Identifies the quota that it counts against. Assigned when it is stored.
    pub quota: u64,
    /// See [`derive_id`].
    pub id: String,
    /// A word such as `deployment` or `failover`.
    pub kind: String,
    /// One line.
    pub title: String,
    /// The resources that it concerns.
    pub target: Target,
    /// The user, token or other initiator; empty if unknown.
    pub by: String,
    /// Further text.
    pub description: Option<String>,
    /// A link, such as to the run of a pipeline.
    pub url: Option<String>,
    /// The number of resources by type, for [`INVENTORY`].
    pub counts: BTreeMap<String, u64>,
}

/// The first fields of a [`Change`], which a scan reads without allocating.
#[derive(Deserialize)]
pub(crate) struct Header {
    pub(crate) at: WallTime,
    pub(crate) quota: u64,
}

/// The resources that a change concerns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Target {
    /// Those that a selector matches.
    Selector(Selector),
    /// One resource.
    Resource {
        /// Its id.
        id: ResourceId,
        /// Its labels at that time, which decide who sees the change even after the resource is removed.
        labels: Labels,
    },
}

impl Change {
    /// Creates a change that has no id yet.
    #[must_use]
    pub fn new(at: WallTime, kind: &str, title: &str, target: Target) -> Self {
        Self {
            at,
            quota: 0,
            id: String::new(),
            kind: kind.to_owned(),
            title: title.to_owned(),
            target,
            by: String::new(),
            description: None,
            url: None,
            counts: BTreeMap::new(),
        }
    }

    /// Converts a change that a shard has detected or a source has reported.
    #[must_use]
    pub fn of_resource(
        id: String,
        resource: &ResourceId,
        labels: Labels,
        change: &ResourceChange,
    ) -> Self {
        let target = Target::Resource { id: resource.clone(), labels };
        Self {
            id,
            by: change.by.clone(),
            ..Self::new(change.at, &change.kind, &change.title, target)
        }
    }
}

impl Header {
    pub(crate) fn of(record: &Record<Change>) -> Option<Self> {
        postcard::from_bytes(record.bytes())
            .map_err(|_| store::report_undecodable(record.key()))
            .ok()
    }
}

impl Target {
    /// Returns true if it includes this resource.
    #[must_use]
    pub fn includes(&self, resource: &ResourceSpec) -> bool {
        match self {
            Self::Selector(selector) => selector.contains(resource),
            Self::Resource { id, .. } => *id == resource.id,
        }
    }

    /// Returns true if it includes nothing outside a scope.
    #[must_use]
    pub fn is_within(&self, scope: &Selector) -> bool {
        match self {
            Self::Selector(selector) => selector.implies(scope),
            Self::Resource { labels, .. } => scope.matches(labels),
        }
    }

    /// Returns the id of a single resource.
    #[must_use]
    pub fn resource_id(&self) -> Option<&ResourceId> {
        match self {
            Self::Selector(_) => None,
            Self::Resource { id, .. } => Some(id),
        }
    }

    /// Returns the labels that all its resources have.
    #[must_use]
    pub fn labels(&self) -> Labels {
        match self {
            Self::Selector(selector) => {
                selector.equalities().map(|(key, value)| (key, value.into())).collect()
            }
            Self::Resource { labels, .. } => labels.clone(),
        }
    }
}

/// Returns the bytes that a change uses of its quota.
pub(crate) fn size(record: &Record<Change>) -> usize {
    record.bytes().len() + RECORD_OVERHEAD
}

/// Returns the id of the change that these texts identify.
#[must_use]
pub fn derive_id(parts: &[&str]) -> String {
    hexadecimal(&digest(parts).to_be_bytes())
}

pub(crate) fn digest(parts: &[&str]) -> u64 {
    let chained = parts.iter().fold(Uuid::nil(), |sum, part| Uuid::new_v5(&sum, part.as_bytes()));
    let (high, low) = chained.as_u64_pair();
    high ^ low
}
