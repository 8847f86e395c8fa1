//! The documents of an IaaS platform's topics `infrastructure.lifecycle` and `infrastructure.metrics`, field for field.
//!
//! | event | `action` | `status` |
//! |---|---|---|
//! | declared | `created` | by health; `stopped` until the first check |
//! | now HEALTHY or WARNING | `started` | `running` |
//! | now CRITICAL | `stopped` | `failed` |
//! | now MAINTENANCE | `stopped` | `stopped` |
//! | removed | `deleted` | `deleted` |
//! | changed by one of the [`OPERATIONS`] | that operation, from [`SchemaVersion::V2`] | by health |
//!
//! The format has no place for a changed declaration, for a change to UNKNOWN, or for a change that leaves `status` as
//! it was, so those have no document. `previous_status` is `unknown` after UNKNOWN, and empty for `created`.
//!
//! `type` is the label `infrastructure_type`, or else our type in lower case. `user_id` and `metadata.version` are the
//! labels `user_id` and `version`. `cluster_id` is the resource's cluster as a UUID, or else our own cluster. A number
//! that was not measured is `null`.

use std::time::Duration;

use model::{
    HealthStatus, Labels, Resource, ResourceId, ResourceType,
    change::{OPERATIONS, ResourceChange},
    event::{ClusterIdentity, Event, EventKind},
    kind::{Key, ValueType},
};
use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;

/// The time between two rounds of [`metrics`].
pub const METRICS_INTERVAL: Duration = Duration::from_secs(30);

/// The namespace of derived ids. It is the same for all clusters, so that ids outlive a cluster.
const NAMESPACE: Uuid = Uuid::from_u128(0x6f1c_52b8_0d47_4e0a_9b63_27e5_c8a4_f913);

/// The version of the documents that a sink's consumers expect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "u64")]
pub enum SchemaVersion {
    /// The documents of 0.3.0: four actions, and the resource id as `container_id`.
    V1,
    /// Adds the [`OPERATIONS`], and has the engine's id as the `container_id` of a discovered container.
    V2,
}

impl SchemaVersion {
    /// The sink's key that selects the version.
    pub const KEY: Key = Key::new(
        "schema_version",
        ValueType::Integer(1, 2),
        "The version of lifecycle and metrics documents. In 1, the only actions are created, started, stopped and \
         deleted, and `container_id` is always the resource id.",
    )
    .defaults_to("2");
}

impl TryFrom<u64> for SchemaVersion {
    type Error = String;

    fn try_from(number: u64) -> Result<Self, String> {
        match number {
            1 => Ok(Self::V1),
            2 => Ok(Self::V2),
            _ => Err(format!("schema version {number} is unknown; use 1 or 2")),
        }
    }
}

/// Returns the UUID in the label `infrastructure_id`, or else a UUIDv5 of the resource's id.
#[must_use]
pub fn infrastructure_id(id: &ResourceId, labels: Option<&Labels>) -> Uuid {
    label(labels, "infrastructure_id")
        .and_then(|text| text.parse().ok())
        .unwrap_or_else(|| Uuid::new_v5(&NAMESPACE, id.as_str().as_bytes()))
}

/// Returns the lifecycle document of an event, if the format has one for it. `event_id` is the event's id.
#[must_use]
pub fn lifecycle(
    event: &Event,
    cluster: &ClusterIdentity,
    version: SchemaVersion,
) -> Option<Value> {
    let change = match version {
        SchemaVersion::V1 => None,
        SchemaVersion::V2 => event.change.as_deref(),
    };
    let (action, status) = action_and_status(event, change)?;
    let description = event.description.as_deref();
    let labels = description.map(|description| &description.labels);
    let part_of = description.and_then(|description| description.cluster_id.as_deref());
    let triggered_by = change.map(|change| change.by.as_str()).filter(|by| !by.is_empty());
    let previous = change.map_or(event.previous, |_| Some(event.status));
    Some(json!({
        "event_id": event.id(cluster),
        "infrastructure_id": infrastructure_id(&event.resource_id, labels),
        "cluster_id": part_of.map_or(cluster.id, as_uuid),
        "user_id": label(labels, "user_id").unwrap_or_default(),
        "type": type_name(event.resource_type, labels),
        "action": action,
        "status": status,
        "previous_status": previous.map_or("", |was| status_name(was).unwrap_or("unknown")),
        "timestamp": change.map_or(event.time, |change| change.at),
        "metadata": {
            "cluster_name": description.map_or(event.resource_id.as_str(), |known| &known.name),
            "node_count": whole(event.metrics.get("node_count")),
            "version": label(labels, "version").unwrap_or_default(),
            "triggered_by": triggered_by.unwrap_or("system"),
        },
    }))
}

/// Returns the metrics document of a resource's last observation, if it measured anything. The same observation always
/// has the same `metric_id`.
#[must_use]
pub fn metrics(
    resource: &Resource,
    cluster: &ClusterIdentity,
    version: SchemaVersion,
) -> Option<Value> {
    let Resource { spec, identity, state } = resource;
    state.metrics.iter().next()?;
    let get = |name| state.metrics.get(name);
    let name = format!("metrics/{}/{}/{}", spec.id, identity.incarnation, state.last_updated.0);
    let container_id = match version {
        SchemaVersion::V1 => None,
        SchemaVersion::V2 => {
            spec.runtime.as_ref().and_then(|runtime| runtime.container_id.as_deref())
        }
    };
    Some(json!({
        "metric_id": Uuid::new_v5(&cluster.id, name.as_bytes()),
        "infrastructure_id": infrastructure_id(&spec.id, Some(&spec.labels)),
        "container_id": container_id.unwrap_or(spec.id.as_str()),
        "container_name": spec.name,
        "type": type_name(spec.resource_type, Some(&spec.labels)),
        "timestamp": state.last_updated,
        "cpu": { "usage_percent": get("cpu_usage_percent"), "cores": number(get("cpu_cores")) },
        "memory": {
            "used_bytes": whole(get("memory_used_bytes")),
            "limit_bytes": whole(get("memory_limit_bytes").or(get("memory_total_bytes"))),
            "usage_percent": get("memory_usage_percent"),
        },
        "network": {
            "rx_bytes": whole(get("network_rx_bytes")),
            "tx_bytes": whole(get("network_tx_bytes")),
            "rx_packets": whole(get("network_rx_packets")),
            "tx_packets": whole(get("network_tx_packets")),
        },
        "disk": {
            "read_bytes": whole(get("disk_read_bytes")),
            "write_bytes": whole(get("disk_write_bytes")),
        },
        "health": {
            "status": health_name(resource.status()),
            "last_check": state.last_updated,
            "message": state.health.reason(),
        },
    }))
}

/// Returns the platform's name for a health: `healthy`, `unhealthy` or `unknown`.
#[must_use]
pub const fn health_name(status: HealthStatus) -> &'static str {
    match status {
        HealthStatus::Healthy | HealthStatus::Warning => "healthy",
        HealthStatus::Critical => "unhealthy",
        HealthStatus::Unknown | HealthStatus::Maintenance => "unknown",
    }
}

fn action_and_status(
    event: &Event,
    change: Option<&ResourceChange>,
) -> Option<(&'static str, &'static str)> {
    let status = status_name(event.status);
    match event.kind {
        EventKind::Declared => Some(("created", status.unwrap_or("stopped"))),
        EventKind::Removed => Some(("deleted", "deleted")),
        EventKind::Changed => {
            let change = change?;
            let action = OPERATIONS.into_iter().find(|action| *action == change.kind)?;
            Some((action, status.unwrap_or("stopped")))
        }
        EventKind::Action => None,
        EventKind::StatusUpdated if status == event.previous.and_then(status_name) => None,
        EventKind::StatusUpdated => {
            status.map(|now| (if now == "running" { "started" } else { "stopped" }, now))
        }
    }
}

const fn status_name(status: HealthStatus) -> Option<&'static str> {
    match status {
        HealthStatus::Healthy | HealthStatus::Warning => Some("running"),
        HealthStatus::Critical => Some("failed"),
        HealthStatus::Maintenance => Some("stopped"),
        HealthStatus::Unknown => None,
    }
}

fn type_name(ours: ResourceType, labels: Option<&Labels>) -> String {
    label(labels, "infrastructure_type").map_or_else(|| ours.as_str().to_lowercase(), str::to_owned)
}

fn label<'a>(labels: Option<&'a Labels>, key: &str) -> Option<&'a str> {
    labels?.get(key).map(|value| &**value)
}

fn as_uuid(text: &str) -> Uuid {
    text.parse().unwrap_or_else(|_| Uuid::new_v5(&NAMESPACE, text.as_bytes()))
}

/// Consumers with integer fields reject `2.0`.
#[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
fn whole(value: Option<f64>) -> Option<i64> {
    value.map(|value| value.round() as i64)
}

/// Keeps a fraction, such as half a core, but writes a whole number as an integer.
fn number(value: Option<f64>) -> Value {
    match value {
        Some(value) if value.fract() == 0.0 => json!(whole(Some(value))),
        other => json!(other),
    }
}

#[cfg(test)]
mod tests {
    use model::{Offset, ResourceSpec, WallTime, change::Runtime};

    use super::*;
    use crate::testing;

    fn version(number: u64) -> SchemaVersion {
        serde_json::from_value(json!(number)).unwrap()
    }

    #[test]
    fn only_version_2_has_the_engine_id_as_container_id() {
        let id = ResourceId::from_natural("container:local:web");
        let mut spec = ResourceSpec::fed(id, ResourceType::Container, "web", "");
        let runtime = Runtime { container_id: Some("f00d".to_owned()), ..Runtime::default() };
        spec.runtime = Some(Box::new(runtime));
        let mut container = Resource::detached(spec.into());
        container.state.metrics.cpu_usage_percent = Some(1.0);

        for (number, expected) in [(1, "container:local:web"), (2, "f00d")] {
            let document = metrics(&container, &testing::cluster(1, 1), version(number)).unwrap();
            assert_eq!(document["container_id"], expected);
        }
    }

    #[test]
    fn only_version_2_has_documents_for_operations() {
        let cluster = testing::cluster(1, 1);
        let mut event = Event { kind: EventKind::Declared, ..testing::event(0, 1) };
        assert_eq!(lifecycle(&event, &cluster, version(1)).unwrap()["action"], "created");

        event.kind = EventKind::Changed;
        for operation in OPERATIONS {
            event.change = Some(Box::new(ResourceChange {
                kind: operation.to_owned(),
                title: String::new(),
                by: String::new(),
                at: WallTime(0),
                previous: Offset(0),
            }));
            assert_eq!(lifecycle(&event, &cluster, version(1)), None);
            assert_eq!(lifecycle(&event, &cluster, version(2)).unwrap()["action"], operation);
        }
    }
}
