//! The active configuration, its versions and the changes made by loading it.

use model::{ResourceId, ShardId, WallTime};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// The active configuration.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterConfiguration)]
pub struct ConfigView {
    /// Version number; 0 if no configuration has been loaded.
    pub version: u64,
    /// SHA-256 of the document and of the files that it includes, in hexadecimal.
    pub digest: String,
    /// Time at which the configuration was loaded; null if there is none.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub loaded_at: Option<WallTime>,
    /// The file that it was loaded from.
    pub file: String,
    /// The caller who applied it; empty if authentication is disabled. Null if it was loaded from a node's file.
    #[schema(required)]
    pub applied_by: Option<String>,
    /// The document without `secrets`. Values that look like secrets are replaced by `***`.
    #[schema(value_type = Value)]
    pub document: Value,
    /// The version that each shard has adopted.
    pub shards: Vec<ConfigShardView>,
    /// Keys, such as `node.name`, that are overridden by this node's environment or command line.
    pub overridden: Vec<String>,
    /// Changes made by this node's last load; null if no load has changed anything since the node started.
    #[schema(required)]
    pub last_change: Option<ConfigChanges>,
    /// The reason why this node's last load was rejected; null if it succeeded.
    #[schema(required)]
    pub last_refusal: Option<ConfigRefusal>,
}

/// The version that a shard has adopted.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterConfigurationShard)]
pub struct ConfigShardView {
    /// Shard number.
    #[schema(value_type = u32)]
    pub shard: ShardId,
    /// Configuration version.
    pub version: u64,
}

/// Result of applying a configuration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AppliedConfiguration)]
pub struct AppliedView {
    /// The active version. For a dry run, the version that would be replaced.
    pub version: u64,
    /// True if nothing was changed and the other fields describe what would change.
    pub dry_run: bool,
    /// Resources that were added.
    pub added: ResourceIds,
    /// Resources whose declaration changed.
    pub changed: ResourceIds,
    /// Resources that were removed.
    pub removed: ResourceIds,
    /// Number of unchanged resources.
    pub unchanged: usize,
    /// Resources that were left unchanged because they have another owner.
    pub skipped: ResourceIds,
}

/// Maximum number of ids per list. `count` has the total.
const MAX_IDS: usize = 1_000;

/// Maximum number of problems stored for a rejected load.
const MAX_PROBLEMS: usize = 100;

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

/// A version of the configuration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ConfigurationVersion)]
pub struct VersionView {
    /// Version number.
    pub version: u64,
    /// SHA-256 of the document, in hexadecimal.
    pub digest: String,
    /// Time at which this version became active.
    #[schema(value_type = String, format = DateTime)]
    pub loaded_at: WallTime,
    /// The file that it was loaded from.
    pub file: String,
    /// The caller who applied it; empty if authentication is disabled. Null if it was loaded from a node's file.
    #[schema(required)]
    pub applied_by: Option<String>,
}

/// Result of a successful reload.
#[derive(Serialize, ToSchema)]
pub struct Reloaded {
    /// Always true.
    pub reloaded: bool,
    /// Changes made by this node's last load; check `version` to see if that was this reload. Absent if no load has
    /// changed anything since the node started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_change: Option<ConfigChanges>,
}
