//! The documents of an IaaS platform's topics `infrastructure.lifecycle` and `infrastructure.metrics`, field for field.
//!
//! | event | `action` | `status` |
//! |---|---|---|
//! | declared | `created` | by health; `stopped` until the first check |
//! | now HEALTHY or WARNING | `started` | `running` |
//! | now CRITICAL | `stopped` | `failed` |
//! | now MAINTENANCE | `stopped` | `stopped` |
//! | removed | `deleted` | `deleted` |
//! | changed by an operation, such as a failover | that operation, from [`SchemaVersion::V2`] | by health |
//!
//! From [`SchemaVersion::V2`], a message that a source has received is its own document, and replaces those that the
//! declaration, pause and removal of its resource would have.
//!
//! The format has no place for a changed declaration, for a change to UNKNOWN, or for a change that leaves `status` as
//! it was, so those have no document. `previous_status` is `unknown` after UNKNOWN, and empty for `created`.
//!
//! `type` is the label `infrastructure_type`, or else our type in lower case. `user_id` and `metadata.version` are the
//! labels `user_id` and `version`. `cluster_id` is the resource's cluster as a UUID, or else our own cluster. A number
//! that was not measured is `null`.

use std::{collections::HashMap, time::Duration};

use model::{
    HealthStatus, Labels, Resource, ResourceType,
    change::ResourceChange,
    event::{ClusterIdentity, Event, EventKind},
    infrastructure::{self, ID_LABEL, TYPE_LABEL},
    kind::{Key, ValueType},
    lifecycle::{LifecycleAction, LifecycleMessage, LifecycleMetadata, LifecycleOrigin},
};
use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;

use super::kind::Resources;

/// The time between two rounds of [`metrics`].
pub const METRICS_INTERVAL: Duration = Duration::from_secs(30);

/// The version of the documents that a sink's consumers expect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "u64")]
pub enum SchemaVersion {
    /// The documents of 0.3.0: four actions, and the resource id as `container_id`.
    V1,
    /// Adds operations and received messages. A discovered container has the engine's id as its `container_id`, and
    /// the `type` of its infrastructure.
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

/// Finds the types of infrastructures for one round of [`metrics`], once for each.
pub struct InfrastructureTypes<'a> {
    resources: &'a dyn Resources,
    by_id: HashMap<String, Option<String>>,
}

impl<'a> InfrastructureTypes<'a> {
    /// Starts a round.
    #[must_use]
    pub fn new(resources: &'a dyn Resources) -> Self {
        Self { resources, by_id: HashMap::new() }
    }

    /// Returns the type of a resource's infrastructure, if any member has one.
    pub fn of(&mut self, resource: &Resource) -> Option<&str> {
        let id = label(Some(&resource.spec.labels), ID_LABEL)?;
        let resources = self.resources;
        let found = self.by_id.entry(id.to_owned()).or_insert_with(|| {
            let members = resources.with_label(ID_LABEL, id);
            let labelled = members.iter().map(|member| (member.id(), &member.spec.labels));
            infrastructure::type_of(labelled).map(str::to_owned)
        });
        found.as_deref()
    }
}

/// Returns the lifecycle message of an event, if the format has one for it. Unless a received message has its own,
/// `event_id` is the event's id.
#[must_use]
pub fn lifecycle(
    event: &Event,
    cluster: &ClusterIdentity,
    version: SchemaVersion,
) -> Option<LifecycleMessage> {
    if version == SchemaVersion::V1 {
        return derive_lifecycle(event, None, cluster);
    }
    let is_checked =
        event.kind == EventKind::StatusUpdated && event.status != HealthStatus::Maintenance;
    match &event.lifecycle {
        LifecycleOrigin::Received(received) => {
            let mut message = received.message.clone();
            if message.event_id.is_empty() {
                message.event_id = event.id(cluster).to_string();
            }
            Some(message)
        }
        LifecycleOrigin::Provisioned if !is_checked && event.change.is_none() => None,
        LifecycleOrigin::Provisioned | LifecycleOrigin::Derived => {
            derive_lifecycle(event, event.change.as_deref(), cluster)
        }
    }
}

/// Returns true if the event reports a message that was read from this topic, which therefore has it already.
#[must_use]
pub fn is_from_topic(event: &Event, topic: &str) -> bool {
    matches!(&event.lifecycle, LifecycleOrigin::Received(received) if received.topic == topic)
}

fn derive_lifecycle(
    event: &Event,
    change: Option<&ResourceChange>,
    cluster: &ClusterIdentity,
) -> Option<LifecycleMessage> {
    let (action, status) = action_and_status(event, change)?;
    let description = event.description.as_deref();
    let labels = description.map(|description| &description.labels);
    let part_of = description.and_then(|description| description.cluster_id.as_deref());
    let triggered_by = change.map(|change| change.by.as_str()).filter(|by| !by.is_empty());
    let previous = change.map_or(event.previous, |_| Some(event.status));
    let previous_status = previous.map_or("", |was| status_name(was).unwrap_or("unknown"));
    let name = description.map_or(event.resource_id.as_str(), |known| known.name.as_str());
    Some(LifecycleMessage {
        event_id: event.id(cluster).to_string(),
        infrastructure_id: infrastructure::id_of(&event.resource_id, labels),
        cluster_id: part_of.map_or(cluster.id, as_uuid).to_string(),
        user_id: label(labels, "user_id").unwrap_or_default().to_owned(),
        infrastructure_type: type_name(event.resource_type, label(labels, TYPE_LABEL)),
        action,
        status: status.to_owned(),
        previous_status: previous_status.to_owned(),
        timestamp: change.map_or(event.time, |change| change.at).to_string(),
        metadata: LifecycleMetadata {
            cluster_name: name.to_owned(),
            node_count: whole(event.metrics.get("node_count")),
            version: label(labels, "version").unwrap_or_default().to_owned(),
            triggered_by: triggered_by.unwrap_or("system").to_owned(),
        },
    })
}

/// Returns the metrics document of a resource's last observation, if it measured anything. The same observation always
/// has the same `metric_id`. `infrastructure_type` is from [`InfrastructureTypes`].
#[must_use]
pub fn metrics(
    resource: &Resource,
    infrastructure_type: Option<&str>,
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
    let shared_type = infrastructure_type.filter(|_| version != SchemaVersion::V1);
    let named_type = label(Some(&spec.labels), TYPE_LABEL).or(shared_type);
    Some(json!({
        "metric_id": Uuid::new_v5(&cluster.id, name.as_bytes()),
        "infrastructure_id": infrastructure::id_of(&spec.id, Some(&spec.labels)),
        "container_id": container_id.unwrap_or(spec.id.as_str()),
        "container_name": spec.name,
        "type": type_name(spec.resource_type, named_type),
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
) -> Option<(LifecycleAction, &'static str)> {
    let status = status_name(event.status);
    match event.kind {
        EventKind::Declared => Some((LifecycleAction::Created, status.unwrap_or("stopped"))),
        EventKind::Removed => Some((LifecycleAction::Deleted, "deleted")),
        EventKind::Changed => {
            let action =
                LifecycleAction::parse(&change?.kind).filter(|action| action.is_operation())?;
            Some((action, status.unwrap_or("stopped")))
        }
        EventKind::Action => None,
        EventKind::StatusUpdated if status == event.previous.and_then(status_name) => None,
        EventKind::StatusUpdated => match status? {
            "running" => Some((LifecycleAction::Started, "running")),
            other => Some((LifecycleAction::Stopped, other)),
        },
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

fn type_name(ours: ResourceType, named: Option<&str>) -> String {
    named.map_or_else(|| ours.as_str().to_lowercase(), str::to_owned)
}

fn label<'a>(labels: Option<&'a Labels>, key: &str) -> Option<&'a str> {
    labels?.get(key).map(|value| &**value)
}

fn as_uuid(text: &str) -> Uuid {
    text.parse().unwrap_or_else(|_| infrastructure::derive_uuid(text))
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
    use model::{
        Offset, ResourceId, ResourceSpec, WallTime, change::Runtime, lifecycle::ReceivedMessage,
    };

    use super::*;
    use crate::testing;

    fn version(number: u64) -> SchemaVersion {
        serde_json::from_value(json!(number)).unwrap()
    }

    #[test]
    fn only_version_2_has_the_engine_id_and_the_type_of_the_infrastructure() {
        let id = ResourceId::from_natural("container:local:web");
        let mut spec = ResourceSpec::fed(id, ResourceType::Container, "web", "");
        let runtime = Runtime { container_id: Some("f00d".to_owned()), ..Runtime::default() };
        spec.runtime = Some(Box::new(runtime));
        let mut container = Resource::detached(spec.into());
        container.state.metrics.cpu_usage_percent = Some(1.0);

        for (number, id, name) in [(1, "container:local:web", "container"), (2, "f00d", "dind")] {
            let document =
                metrics(&container, Some("dind"), &testing::cluster(1, 1), version(number))
                    .unwrap();
            assert_eq!(document["container_id"], id);
            assert_eq!(document["type"], name);
        }
    }

    #[test]
    fn only_version_2_has_documents_for_operations() {
        let cluster = testing::cluster(1, 1);
        let mut event = Event { kind: EventKind::Declared, ..testing::event(0, 1) };
        assert_eq!(
            lifecycle(&event, &cluster, version(1)).unwrap().action,
            LifecycleAction::Created
        );

        event.kind = EventKind::Changed;
        for operation in LifecycleAction::ALL.into_iter().filter(|action| action.is_operation()) {
            event.change = Some(Box::new(ResourceChange {
                kind: operation.as_str().to_owned(),
                title: String::new(),
                by: String::new(),
                at: WallTime(0),
                previous: Offset(0),
            }));
            assert_eq!(lifecycle(&event, &cluster, version(1)), None);
            assert_eq!(lifecycle(&event, &cluster, version(2)).unwrap().action, operation);
        }
    }

    #[test]
    fn a_received_message_is_unchanged_and_is_known_to_be_in_its_topic() {
        let message = LifecycleMessage {
            event_id: "e".to_owned(),
            status: "running".to_owned(),
            ..LifecycleMessage::default()
        };
        let received = ReceivedMessage { topic: "a".to_owned(), message: message.clone() };
        let mut event = Event { kind: EventKind::Changed, ..testing::event(0, 1) };
        event.lifecycle = LifecycleOrigin::Received(Box::new(received));

        let cluster = testing::cluster(1, 1);
        assert_eq!(lifecycle(&event, &cluster, version(2)), Some(message));
        assert_eq!(lifecycle(&event, &cluster, version(1)), None);
        assert_eq!(["a", "b"].map(|topic| is_from_topic(&event, topic)), [true, false]);
    }

    #[test]
    fn only_the_check_of_a_provisioned_resource_adds_to_the_messages_of_its_platform() {
        let cluster = testing::cluster(1, 1);
        for (kind, status, is_derived) in [
            (EventKind::Declared, HealthStatus::Unknown, false),
            (EventKind::StatusUpdated, HealthStatus::Maintenance, false),
            (EventKind::Removed, HealthStatus::Healthy, false),
            (EventKind::StatusUpdated, HealthStatus::Critical, true),
        ] {
            let mut event = Event { kind, status, ..testing::event(0, 1) };
            event.lifecycle = LifecycleOrigin::Provisioned;
            assert_eq!(lifecycle(&event, &cluster, version(2)).is_some(), is_derived, "{kind:?}");
            assert!(lifecycle(&event, &cluster, version(1)).is_some(), "{kind:?}");
        }
    }
}
