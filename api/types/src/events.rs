//! The event schema, for the OpenAPI document and for clients. Events are serialized by the `model` crate.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::{
    resources::faults::{EndedFaultView, FaultView, reason_code_schema},
    schema::{health_status_schema, previous_health, resource_type_schema},
};

/// A CloudEvent 1.0 in JSON format. Use `id` to detect duplicates.
#[derive(Deserialize, ToSchema)]
#[schema(as = Event)]
pub struct EventView {
    /// The version of CloudEvents: `1.0`.
    pub specversion: String,
    /// Event id. It is the same on every node and in every delivery.
    #[schema(format = "uuid")]
    pub id: String,
    /// The cluster and shard that produced the event.
    #[schema(examples("//home/shard/3"))]
    pub source: String,
    /// Event type: `io.bellwether.infrastructure.` followed by `resource.declared.v1`, `status.updated.v1`,
    /// `resource.changed.v1` (the declaration changed), `resource.removed.v1` or `action.updated.v1`.
    /// Later versions may add types.
    pub r#type: String,
    /// Resource id.
    pub subject: String,
    /// Time of the event, by the leader's clock.
    #[schema(format = DateTime)]
    pub time: String,
    /// Media type of `data`.
    pub datacontenttype: String,
    /// Position among the resource's events, starting at 1. An integer, as a string.
    pub sequence: String,
    /// Distinguishes the resource from earlier ones with the same id.
    pub incarnation: String,
    /// The cluster's id.
    #[schema(format = "uuid")]
    pub clusterid: String,
    /// The cluster's incarnation. An integer, as a string.
    pub clusterincarnation: String,
    /// The shard that produced the event.
    pub shard: u32,
    /// Position among the shard's events. An integer, as a string.
    pub offset: String,
    /// The shard's Raft term. An integer, as a string.
    pub term: String,
    /// The shard's revision. An integer, as a string.
    pub revision: String,
    /// The dependency that suppresses notifications for this resource; absent if there is none.
    #[schema(nullable = false)]
    pub suppressedby: Option<String>,
    /// Event payload.
    pub data: EventDataView,
}

/// The payload of an event.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventData)]
pub struct EventDataView {
    /// The event's `id`.
    pub event_id: String,
    /// The event's `time`.
    #[schema(format = DateTime)]
    pub timestamp: String,
    /// Status of the resource after the event.
    pub infrastructure_status: EventStatusView,
    /// The kind of explanation in the reason. Absent in events of version 0.4.0 and earlier.
    #[schema(schema_with = reason_code_schema)]
    pub reason_code: Option<String>,
    /// The open faults, worst first; absent if there are none.
    #[serde(default)]
    pub faults: Vec<FaultView>,
    /// The faults that have ended since the previous event; absent if there are none.
    #[serde(default)]
    pub ended_faults: Vec<EndedFaultView>,
    /// The resource as it was declared at that time. Absent in events of version 0.2.0 and earlier.
    #[schema(nullable = false)]
    pub resource: Option<EventResourceView>,
    /// Only in `action.updated.v1`: `name`, `run`, `state`, `resource_id`, `by` and `detail`.
    #[schema(value_type = Option<Object>, nullable = false)]
    pub action: Option<Value>,
    /// Only in a `resource.changed.v1` that reports a rollout, failover or other operation: `kind`, `title`, `by` and `at`.
    #[schema(value_type = Option<Object>, nullable = false)]
    pub change: Option<Value>,
    /// Inputs of the decision, if requested.
    #[schema(value_type = Option<Object>, nullable = false)]
    pub decided_from: Option<Value>,
    /// The resource's `managed_by`, if known. Present only when listing the events of all resources.
    #[schema(nullable = false)]
    pub managed_by: Option<String>,
}

/// The declaration of a resource at the time of an event.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventResource)]
pub struct EventResourceView {
    /// Display name.
    pub name: String,
    /// Namespace; null if there is none.
    #[schema(required)]
    pub namespace: Option<String>,
    /// The cluster that it is part of; null if there is none.
    #[schema(required)]
    pub cluster_id: Option<String>,
    /// Labels.
    pub labels: BTreeMap<String, String>,
}

/// Status of a resource after an event.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventStatus)]
pub struct EventStatusView {
    /// Resource id.
    pub resource_id: String,
    /// Resource type.
    #[schema(schema_with = resource_type_schema)]
    pub resource_type: String,
    /// New health status.
    #[schema(schema_with = health_status_schema)]
    pub health_status: String,
    /// Previous health status; null if there was none.
    #[schema(required, schema_with = previous_health)]
    pub previous_status: Option<String>,
    /// Reason for the health status.
    pub reason: String,
    /// Metrics at the time of the event.
    pub metrics: EventMetricsView,
}

/// The metrics in an event.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventMetrics)]
pub struct EventMetricsView {
    /// CPU usage in percent; null if not measured.
    #[schema(required)]
    pub cpu_usage_percent: Option<f64>,
    /// Memory usage in percent; null if not measured.
    #[schema(required)]
    pub memory_usage_percent: Option<f64>,
    /// Number of running pods; 0 if not measured.
    pub pod_count: u64,
}
