//! Events as the OpenAPI document describes them and clients decode them. The model writes them.

use serde::Deserialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::view::{previous_health, shown_health, shown_type};

/// A CloudEvent 1.0 in JSON format. Consumers know a repeat by its `id`.
#[derive(Deserialize, ToSchema)]
#[schema(as = Event)]
pub struct EventView {
    /// The version of CloudEvents: `1.0`.
    pub specversion: String,
    /// The same for the same event, whoever tells it.
    #[schema(format = "uuid")]
    pub id: String,
    /// The cluster and the shard that decided it.
    #[schema(examples("//home/shard/3"))]
    pub source: String,
    /// What it tells: `io.bellwether.infrastructure.` and `resource.declared.v1`, `status.updated.v1`,
    /// `resource.changed.v1` (declared otherwise than before) or `resource.removed.v1`. Later versions may have more.
    pub r#type: String,
    /// The resource.
    pub subject: String,
    /// When, by the leader's clock.
    #[schema(format = DateTime)]
    pub time: String,
    /// The form of `data`.
    pub datacontenttype: String,
    /// Its place among the resource's events: a whole number from 1, as text.
    pub sequence: String,
    /// Which life of the resource's id.
    pub incarnation: String,
    /// The cluster's id.
    #[schema(format = "uuid")]
    pub clusterid: String,
    /// The cluster's life: a whole number, as text.
    pub clusterincarnation: String,
    /// The shard that decided it.
    pub shard: u32,
    /// Its place among the shard's events: a whole number, as text.
    pub offset: String,
    /// The shard's term: a whole number, as text.
    pub term: String,
    /// The shard's revision: a whole number, as text.
    pub revision: String,
    /// The resource on whose account nobody is paged for this one; absent if there is none.
    #[schema(nullable = false)]
    pub suppressedby: Option<String>,
    /// What it tells.
    pub data: EventDataView,
}

/// What an event tells.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventData)]
pub struct EventDataView {
    /// The event's `id`.
    pub event_id: String,
    /// The event's `time`.
    #[schema(format = DateTime)]
    pub timestamp: String,
    /// How the resource is from then on.
    pub infrastructure_status: EventStatusView,
    /// What it was decided from, where that is asked for.
    #[schema(value_type = Option<Object>, nullable = false)]
    pub decided_from: Option<Value>,
    /// The resource's `managed_by`, if known; only in the list of all resources' events.
    #[schema(nullable = false)]
    pub managed_by: Option<String>,
}

/// How a resource is from an event on.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventStatus)]
pub struct EventStatusView {
    /// The resource.
    pub resource_id: String,
    /// What kind of thing it is.
    #[schema(schema_with = shown_type)]
    pub resource_type: String,
    /// Its health from then on.
    #[schema(schema_with = shown_health)]
    pub health_status: String,
    /// Its health before; null where there was none.
    #[schema(required, schema_with = previous_health)]
    pub previous_status: Option<String>,
    /// Why.
    pub reason: String,
    /// What it was decided with.
    pub metrics: EventMetricsView,
}

/// The measurements that an event tells.
#[derive(Deserialize, ToSchema)]
#[schema(as = EventMetrics)]
pub struct EventMetricsView {
    /// Share of the processors' time in use; null where it was not measured.
    #[schema(required)]
    pub cpu_usage_percent: Option<f64>,
    /// Share of the memory in use; null where it was not measured.
    #[schema(required)]
    pub memory_usage_percent: Option<f64>,
    /// Pods that run there; 0 where they were not counted.
    pub pod_count: u64,
}
