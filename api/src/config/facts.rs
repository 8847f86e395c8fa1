//! What only the node that has loaded the configuration knows of it.

use model::{ResourceId, WallTime};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The most ids of one list; `count` tells all.
const MOST: usize = 1_000;
/// The most problems of a load that was refused.
const PROBLEMS: usize = 100;

/// What the node lends to the API.
#[derive(Debug, Clone, Default)]
pub struct ConfigFacts {
    /// Keys such as `node.name` whose values are from its environment or its command line.
    pub overridden: Vec<String>,
    /// What the last load has changed; none where this node has changed nothing since it started.
    pub changes: Option<ConfigChanges>,
    /// Why the last load was refused; none where it was taken.
    pub refusal: Option<ConfigRefusal>,
}

/// A load that was refused, after which the former configuration stays in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ConfigurationRefusal)]
pub struct ConfigRefusal {
    /// When.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// Why: the first problems, at most 100.
    pub problems: Vec<String>,
}

impl ConfigRefusal {
    /// Keeps the first problems.
    #[must_use]
    pub fn new(at: WallTime, problems: &[String]) -> Self {
        Self { at, problems: problems.iter().take(PROBLEMS).cloned().collect() }
    }
}

/// What loading a configuration has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ConfigurationChanges)]
pub struct ConfigChanges {
    /// The version that it has become.
    pub version: u64,
    /// When.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// Resources that were not there before.
    pub added: ResourceIds,
    /// Resources whose declaration is another.
    pub changed: ResourceIds,
    /// Resources that are gone.
    pub removed: ResourceIds,
}

/// Resources by id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResourceIds {
    /// How many there are.
    count: usize,
    /// The first of them, at most 1,000.
    #[schema(value_type = Vec<String>)]
    resource_ids: Vec<ResourceId>,
}

impl ResourceIds {
    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    /// The first of them.
    #[must_use]
    pub fn first(&self) -> &[ResourceId] {
        &self.resource_ids
    }
}

impl FromIterator<ResourceId> for ResourceIds {
    fn from_iter<I: IntoIterator<Item = ResourceId>>(ids: I) -> Self {
        let mut found = Self::default();
        for id in ids {
            found.count += 1;
            if found.resource_ids.len() < MOST {
                found.resource_ids.push(id);
            }
        }
        found
    }
}
