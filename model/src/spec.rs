//! A declaration: what a resource is, how it is checked, and by which rules it is judged.

mod concerns;
mod decode;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{CheckSpec, Labels, Millis, ResourceId, ResourceType, grow, threshold::Threshold};

pub use decode::{Defaults, Origin, SpecDecoder, candidate_thresholds};

/// The most labels of one resource.
pub const MAX_LABELS: usize = 64;
/// The most parents of one resource.
pub const MAX_PARENTS: usize = 64;
/// The most thresholds of one resource.
pub const MAX_THRESHOLDS: usize = 64;
/// Longest `ttl` and `stale_after` of a push check; enough for a yearly job.
pub const MAX_TTL: Millis = Millis::from_secs(366 * 86_400);
/// Longest `stale_after` of any other check, and of a push check in version 0.2.0.
const MAX_STALE_AFTER: Millis = Millis::from_secs(7 * 86_400);

/// A resource as declared, all defaults filled in.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct ResourceSpec {
    /// The name it is known by.
    pub id: ResourceId,
    /// What kind of thing it is.
    pub resource_type: ResourceType,
    /// A name for people.
    pub name: String,
    /// A Kubernetes namespace, or any other grouping.
    pub namespace: Option<String>,
    /// The cluster that it is part of.
    pub cluster_id: Option<String>,
    /// Labels for selectors.
    pub labels: Labels,
    /// Where it is; the declaring node's region where absent.
    pub region: Option<String>,
    /// Parents: while one of them is down, this one pages nobody.
    pub depends_on: Vec<ResourceId>,
    /// What to check.
    pub check: CheckSpec,
    /// How often.
    pub interval: Millis,
    /// How long one check may take, name resolution and body included.
    pub timeout: Millis,
    /// By which rules it is judged.
    #[serde(with = "grow")]
    pub policy: Policy,
    /// What people should know of it, in their own words.
    pub description: Option<String>,
    /// A node of this region makes its checks; absent if the leader of its shard does, wherever that is.
    pub probe_region: Option<String>,
}

grow::marked!(ResourceSpec, "ResourceSpec");

/// The rules that turn observations into health.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Policy {
    /// Failed checks in a row before the health falls.
    pub failures: u32,
    /// Passed checks in a row before it recovers.
    pub successes: u32,
    /// Silence longer than this is UNKNOWN.
    pub stale_after: Millis,
    /// Limits by metric.
    pub thresholds: BTreeMap<String, Threshold>,
    /// When changes come so often that they are one condition.
    pub flapping: Option<Flapping>,
}

/// So many changes of health within a window hold the worst of them until it is calm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flapping {
    /// Changes that make it flapping.
    pub changes: u32,
    /// The window they fall in; calm is a window with fewer than half of them.
    pub window: Millis,
}

/// How often a source says that it still sees what it feeds.
pub const FEED_INTERVAL: Millis = Millis::from_secs(5);
/// A feed that has not spoken for so long is blind.
pub const FEED_SILENCE: Millis = Millis::from_secs(60);

impl ResourceSpec {
    /// What a source declares: seen by one of its feeds, and judged by the faults that it sees there.
    #[must_use]
    pub fn fed(id: ResourceId, resource_type: ResourceType, name: &str, feed: &str) -> Self {
        Self::of_object(id, resource_type, name, (feed, None))
    }

    /// The same of an object that has an id of its own. Another one of the same name is a new resource.
    #[must_use]
    pub fn of_object(
        id: ResourceId,
        resource_type: ResourceType,
        name: &str,
        (feed, object): (&str, Option<&str>),
    ) -> Self {
        let policy = Policy {
            failures: 1,
            successes: 1,
            stale_after: FEED_SILENCE,
            thresholds: BTreeMap::new(),
            flapping: None,
        };
        Self {
            id,
            resource_type,
            name: name.to_owned(),
            namespace: None,
            cluster_id: None,
            labels: Labels::default(),
            region: None,
            depends_on: Vec::new(),
            check: CheckSpec::fed(feed, object),
            interval: FEED_INTERVAL,
            timeout: FEED_INTERVAL,
            policy,
            description: None,
            probe_region: None,
        }
    }

    /// The first of the rules ([`crate::health::RULES`]) whose nodes can read it.
    #[must_use]
    pub fn readable_since(&self) -> u32 {
        // An older leader would restart such a wait, and reject the declaration if it had to parse it.
        if self.check.ttl().is_some() && self.policy.stale_after > MAX_STALE_AFTER {
            return crate::health::PUSH_RULES;
        }
        let is_new = self.resource_type == ResourceType::Workload || self.probe_region.is_some();
        self.check.readable_since().max(if is_new { 4 } else { 1 })
    }

    /// How many slots a second it asks for; push-fed resources have a slot per `ttl`.
    #[must_use]
    pub fn slot_interval(&self) -> Millis {
        self.check.ttl().unwrap_or(self.interval)
    }

    /// The declaration as people write it, defaults filled in.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let mut map = Map::new();
        let mut put = |key: &str, value: Value| {
            if !value.is_null() {
                map.insert(key.to_owned(), value);
            }
        };
        put("id", json!(self.id));
        put("type", json!(self.resource_type));
        put("name", json!(self.name));
        put("description", json!(self.description));
        put("namespace", json!(self.namespace));
        put("cluster_id", json!(self.cluster_id));
        put("labels", json!(self.labels));
        put("region", json!(self.region));
        put("depends_on", json!(self.depends_on));
        put("probe_region", json!(self.probe_region));
        put("interval", json!(self.interval));
        put("timeout", json!(self.timeout));
        put("failures", json!(self.policy.failures));
        put("successes", json!(self.policy.successes));
        put("stale_after", json!(self.policy.stale_after));
        put("thresholds", json!(self.policy.thresholds));
        put("flapping", json!(self.policy.flapping));
        put("check", self.check.to_json());
        Value::Object(map)
    }
}
