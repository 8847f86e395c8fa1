//! Configuration details known only to the node that loaded it.

use model::{ResourceId, WallTime};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum number of ids per list. `count` has the total.
const MAX_IDS: usize = 1_000;
/// Maximum number of problems stored for a rejected load.
const MAX_PROBLEMS: usize = 100;

/// Configuration details that the node provides to the API.
#[derive(Debug, Clone, Default)]
pub struct ConfigFacts {
    /// Keys, such as `node.name`, that are overridden by the environment or the command line.
    pub overridden: Vec<String>,
    /// Changes made by the last load; `None` if no load has changed anything since the node started.
    pub changes: Option<ConfigChanges>,
    /// The reason why the last load was rejected; `None` if it succeeded.
    pub rejection: Option<ConfigRefusal>,
    /// The last comparison with the other nodes.
    pub drift: ConfigDrift,
}

/// A comparison of the sections that must be the same in the files of all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfigDrift {
    /// The number of sections compared; 0 on a single node.
    pub sections: usize,
    /// Each section that differs, with a text such as `differs between [n1, n2] and [n3]`.
    pub differences: Vec<(String, String)>,
    /// The nodes that could not be compared.
    pub skipped_nodes: Vec<String>,
}

impl ConfigDrift {
    /// Describes each difference in one line.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.differences.iter().map(|(section, detail)| format!("`{section}` {detail}")).collect()
    }
}

/// A rejected configuration load. The previous configuration stays active.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ConfigurationRefusal)]
pub struct ConfigRefusal {
    /// Time of the attempt.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// The problems found; at most 100.
    pub problems: Vec<String>,
}

impl ConfigRefusal {
    /// Records a rejected load, truncating the list of problems.
    #[must_use]
    pub fn new(at: WallTime, problems: &[String]) -> Self {
        Self { at, problems: problems.iter().take(MAX_PROBLEMS).cloned().collect() }
    }
}

/// The changes made by loading a configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ConfigurationChanges)]
pub struct ConfigChanges {
    /// The new version.
    pub version: u64,
    /// Time of the change.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// Resources that were added.
    pub added: ResourceIds,
    /// Resources whose declaration changed.
    pub changed: ResourceIds,
    /// Resources that were removed.
    pub removed: ResourceIds,
}

/// A possibly truncated list of resource ids.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResourceIds {
    /// Total number of resources.
    count: usize,
    /// Ids of the first 1,000 resources at most.
    #[schema(value_type = Vec<String>)]
    resource_ids: Vec<ResourceId>,
}

impl ResourceIds {
    /// Returns the total number of resources.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns the ids, truncated to the first 1,000.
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
            if found.resource_ids.len() < MAX_IDS {
                found.resource_ids.push(id);
            }
        }
        found
    }
}
