//! API representation of a check's details.

use model::{
    Resource, WallTime,
    details::{Column, Details, Table},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::schema::health_status_schema;

/// The data that a check collects beyond its metrics.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ResourceDetails)]
pub struct DetailsView {
    /// Time of the check that collected the facts and tables; null if the node that runs the check has none.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub collected_at: Option<WallTime>,
    /// True if the latest checks got no data from the target, so that this is its last known state.
    pub is_outdated: bool,
    /// Single values, such as the server's version.
    pub facts: Vec<FactView>,
    /// The server's place in a replication topology; null if it has none.
    #[schema(required)]
    pub replication: Option<ReplicationView>,
    /// The tables, in the order of display.
    pub tables: Vec<DetailsTableView>,
    /// Explanations of missing data, such as a query that failed.
    pub notes: Vec<String>,
}

/// A single value, formatted for display.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DetailsFact)]
pub struct FactView {
    /// Its title, such as `Version`.
    pub title: String,
    /// Its value.
    pub value: String,
}

/// A server's role, and the monitored servers next to it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Replication)]
pub struct ReplicationView {
    /// `primary` or `replica`.
    pub role: String,
    /// The resource that it replicates from; null if that server is not monitored or outside the caller's scope.
    #[schema(required)]
    pub upstream: Option<ReplicationPeerView>,
    /// The first 100 resources that replicate from it, by id.
    pub replicas: Vec<ReplicationPeerView>,
}

/// The upstream or a replica of a server.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ReplicationPeer)]
pub struct ReplicationPeerView {
    /// Its id.
    pub resource_id: String,
    /// Its health status.
    #[schema(schema_with = health_status_schema)]
    pub health_status: String,
    /// The time by which it is behind its own upstream; null if that was not measured.
    #[schema(required)]
    pub lag_seconds: Option<f64>,
}

/// A table, such as the top statements.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DetailsTable)]
pub struct DetailsTableView {
    /// Its stable name, such as `statements`.
    pub name: String,
    /// Its heading.
    pub title: String,
    /// Its columns.
    pub columns: Vec<ColumnView>,
    /// At most 50 rows, with a string, a number or null for each column.
    pub rows: Vec<Vec<Value>>,
}

/// A column of a table.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DetailsColumn)]
pub struct ColumnView {
    /// Its name, in snake case.
    pub name: String,
    /// The unit of its numbers: `ms`, `s`, `bytes` or `%`; empty for text and plain numbers.
    pub unit: String,
}

impl DetailsView {
    /// Converts the details that a check collected.
    pub fn of(details: &Details) -> Self {
        let facts = details.facts.iter().cloned().map(|(title, value)| FactView { title, value });
        Self {
            collected_at: Some(details.collected_at),
            facts: facts.collect(),
            tables: details.tables.iter().cloned().map(DetailsTableView::from).collect(),
            notes: details.notes.clone(),
            ..Self::default()
        }
    }
}

impl From<Table> for DetailsTableView {
    fn from(Table { name, title, columns, rows }: Table) -> Self {
        let columns = columns.into_iter().map(|Column { name, unit }| ColumnView { name, unit });
        Self { name, title, columns: columns.collect(), rows }
    }
}

impl ReplicationPeerView {
    /// Describes a resource by its health and replication lag.
    pub fn of(row: &Resource) -> Self {
        Self {
            resource_id: row.id().to_string(),
            health_status: row.status().to_string(),
            lag_seconds: row.state.metrics.get("replication_lag_seconds"),
        }
    }
}
