//! Dependencies between resources.

use serde::{Deserialize, Serialize};
use utoipa::{ToSchema, openapi::Object};

use crate::schema::extensible_enum;

/// The dependencies that were discovered from TCP connections.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DiscoveredDependencies)]
pub struct DependenciesView {
    /// The dependencies, suggestions first.
    pub dependencies: Vec<DependencyView>,
    /// Number of dependencies before `limit` was applied.
    pub total: u64,
    /// Reasons why recent connections may be missing.
    pub warnings: Vec<String>,
}

/// The connections of one program to one address.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DiscoveredDependency)]
pub struct DependencyView {
    /// The end that opened the connections.
    pub client: DependencyEndView,
    /// The end that accepted them.
    pub server: DependencyEndView,
    /// The address and port that the client connected to. Empty for requests that a service profile has seen.
    #[schema(examples("192.0.2.7:5432"))]
    pub address: String,
    /// Number of connections when they were last seen.
    pub connections: u64,
    /// Relation to the client's `depends_on`: suggested, cycle, declared or observed.
    #[schema(schema_with = status_schema)]
    pub status: String,
}

/// One end of a discovered dependency.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DependencyEnd)]
pub struct DependencyEndView {
    /// The resource that checks the process or its port, or else the host. Null if there is neither.
    #[schema(required)]
    pub resource_id: Option<String>,
    /// The owner of that resource: `config`, `api` or the id of a source.
    #[schema(required)]
    pub managed_by: Option<String>,
    /// The host. Null if it is not monitored, or outside the caller's scope.
    #[schema(required)]
    pub host_id: Option<String>,
    /// The name of the program or container. Null if the host is null, or its check may not inspect the process.
    #[schema(required)]
    pub process: Option<String>,
}

fn status_schema() -> Object {
    extensible_enum(
        "Relation to the client's `depends_on`",
        Status::ALL.into_iter().map(Status::as_str),
    )
}

/// The relation of a link to `depends_on`, in the order of the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// The client could depend on the server.
    Suggested,
    /// The server depends on the client or connects to it, directly or indirectly.
    Cycle,
    /// The client already depends on the server.
    Declared,
    /// No resource represents the client's process or the server, or one resource represents both.
    Observed,
}

impl Status {
    /// Every status.
    pub const ALL: [Self; 4] = [Self::Suggested, Self::Cycle, Self::Declared, Self::Observed];

    /// Returns the name in responses.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Suggested => "suggested",
            Self::Cycle => "cycle",
            Self::Declared => "declared",
            Self::Observed => "observed",
        }
    }
}
