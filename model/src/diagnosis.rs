//! The state that a check carries from one result to the next: its failing rules and its place in a replication topology.
//!
//! It is stored with the resource, so a new shard leader continues where the previous one stopped.

use serde::{Deserialize, Serialize};

use crate::{ResourceId, Revision, WallTime};

/// First rules version whose nodes store a [`Diagnosis`].
pub const DIAGNOSIS_RULES: u32 = 7;

/// The findings of a check, beyond its outcome and metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    /// False if the last check got no data from the target. The other fields then describe its last known state.
    pub is_reachable: bool,
    /// The rules whose condition holds, each with the time since which it has.
    pub conditions: Vec<(String, WallTime)>,
    /// The resource whose outage explains all of this result's problems, with its revision. It suppresses paging.
    pub cause: Option<(ResourceId, Revision)>,
    /// The target's place in a replication topology.
    pub member: Option<Member>,
}

/// A server in a replication topology.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The identity that all copies of the data share, such as PostgreSQL's system identifier; empty if there is none.
    pub system: String,
    /// The addresses and ids by which replicas may refer to this server.
    pub names: Vec<String>,
    /// True if the server is configured to replicate from another one.
    pub is_replica: bool,
    /// True if it accepts writes.
    pub is_writable: bool,
    /// The monitored resource that it replicates from.
    pub upstream: Option<ResourceId>,
    /// The resource that it replicated from before it was detached or promoted.
    pub former_upstream: Option<ResourceId>,
}

impl Diagnosis {
    /// Returns the state after a check that got no data. Conditions keep their start, because nothing shows that they ended.
    #[must_use]
    pub fn unreachable(&self) -> Self {
        Self { is_reachable: false, cause: None, ..self.clone() }
    }
}
