//! Published events and their CloudEvents encoding.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use crate::{
    Generation, Health, HealthStatus, Incarnation, Labels, Metrics, Offset, ResourceId,
    ResourceSpec, ResourceType, Revision, Sequence, ShardId, Term, WallTime,
    change::ResourceChange,
    fault::{EndedFault, OpenFault, ReasonCode},
    health::Input,
    inheritance::ResourceLabels,
    lifecycle::LifecycleOrigin,
    schema_evolution,
};

/// The type of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    /// A resource was created; always sequence 1 of its incarnation.
    Declared,
    /// Its reported health changed.
    StatusUpdated,
    /// It was removed; always the last event of its incarnation.
    Removed,
    /// Its declaration changed, or the monitored system did; see [`Event::change`].
    Changed,
    /// The run of an action changed its state. The subject is the run, not a resource.
    Action,
}

impl EventKind {
    /// The CloudEvents type.
    #[must_use]
    pub const fn type_name(self) -> &'static str {
        match self {
            Self::Declared => "io.bellwether.infrastructure.resource.declared.v1",
            Self::StatusUpdated => "io.bellwether.infrastructure.status.updated.v1",
            Self::Removed => "io.bellwether.infrastructure.resource.removed.v1",
            Self::Changed => "io.bellwether.infrastructure.resource.changed.v1",
            Self::Action => "io.bellwether.infrastructure.action.updated.v1",
        }
    }
}

/// One published event. The log entry that decided it determines every field, so a resent event is identical byte for
/// byte (SEMANTICS 8).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Event {
    /// The type of the event.
    pub kind: EventKind,
    /// The resource.
    pub resource_id: ResourceId,
    /// The type of the resource.
    pub resource_type: ResourceType,
    /// The incarnation of the resource.
    pub incarnation: Incarnation,
    /// The sequence number among the resource's events.
    pub sequence: Sequence,
    /// The shard that decided it.
    pub shard: ShardId,
    /// The offset in the shard's outbox.
    pub offset: Offset,
    /// The term of the entry that decided it.
    pub term: Term,
    /// The log index of that entry.
    pub revision: Revision,
    /// The time, by the leader's clock.
    pub time: WallTime,
    /// The new health.
    pub status: HealthStatus,
    /// The previous health, if there was one.
    pub previous: Option<HealthStatus>,
    /// The reason for the new health.
    pub reason: String,
    /// The metrics at the time of the decision.
    pub metrics: Metrics,
    /// The failing parent because of which paging is suppressed.
    pub suppressed_by: Option<(ResourceId, Revision)>,
    /// The inputs of the decision, for replay.
    pub decided_from: Option<Box<DecidedFrom>>,
    /// The resource as it was declared at that time; `None` before [`DESCRIPTION_RULES`].
    pub description: Option<Box<Description>>,
    /// Set for [`EventKind::Action`].
    pub action: Option<Box<ActionUpdate>>,
    /// The rollout, failover or other operation that an [`EventKind::Changed`] reports.
    pub change: Option<Box<ResourceChange>>,
    /// The open faults, worst first; empty before [`crate::fault::FAULT_RULES`].
    #[serde(default)]
    pub faults: Vec<OpenFault>,
    /// The faults that have ended since the previous event.
    #[serde(default)]
    pub ended_faults: Vec<EndedFault>,
    /// The kind of explanation in `reason`; `None` before [`crate::fault::FAULT_RULES`].
    #[serde(default)]
    pub reason_code: Option<ReasonCode>,
    /// The origin of its lifecycle message; always derived before [`crate::lifecycle::LIFECYCLE_RULES`].
    #[serde(default)]
    pub lifecycle: LifecycleOrigin,
}

/// First rules version whose nodes know actions.
pub const ACTION_RULES: u32 = 7;

/// A change in the state of an action's run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionUpdate {
    /// The name of the action.
    pub name: String,
    /// The number of the run.
    pub run: u64,
    /// The new state.
    pub state: String,
    /// The target, if there is one.
    pub resource_id: Option<ResourceId>,
    /// The user, alert or schedule that caused the change.
    pub by: String,
    /// The plan, or the reason for the state.
    pub detail: String,
}

impl ActionUpdate {
    /// Returns the subject of the run's events.
    #[must_use]
    pub fn subject(&self) -> ResourceId {
        ResourceId::from_natural(&format!("action:{}:{}", self.name, self.run))
    }
}

impl std::fmt::Display for ActionUpdate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { name, run, state, by, detail, .. } = self;
        write!(f, "action {name} (run {run}, by {by}) {}: {detail}", state.replace('_', " "))
    }
}

/// First rules version whose events have a [`Description`].
pub const DESCRIPTION_RULES: u32 = 7;

/// The parts of a declaration that consumers of an event need, even after the resource is removed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Description {
    /// The display name.
    pub name: String,
    /// The namespace.
    pub namespace: Option<String>,
    /// The cluster that the resource is part of.
    pub cluster_id: Option<String>,
    /// The labels.
    pub labels: Labels,
}

impl Description {
    /// Returns its labels with those that the resource inherits, which events do not store.
    #[must_use]
    pub fn labels_with<'a>(&'a self, resource: Option<&'a crate::Resource>) -> ResourceLabels<'a> {
        match resource {
            Some(resource) => ResourceLabels::new(&self.labels, &resource.spec.inherited),
            None => ResourceLabels::from(&self.labels),
        }
    }
}

impl From<&ResourceSpec> for Description {
    fn from(spec: &ResourceSpec) -> Self {
        Self {
            name: spec.name.clone(),
            namespace: spec.namespace.clone(),
            cluster_id: spec.cluster_id.clone(),
            labels: spec.labels.clone(),
        }
    }
}

schema_evolution::marked!(Event, "Event");

/// The inputs of a decision (SEMANTICS 3).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DecidedFrom {
    /// The input to the state machine.
    pub input: Input,
    /// The previous state.
    pub prior: Health,
    /// The declaration in effect.
    pub generation: Generation,
    /// The configuration in effect.
    pub config_version: u64,
}

/// The identity of a cluster, which is part of every event's id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    /// Assigned when the cluster is bootstrapped.
    pub id: Uuid,
    /// Incremented when the cluster is restored from a backup or a minority (SEMANTICS 12).
    pub incarnation: u64,
    /// The configured name.
    pub name: String,
}

impl Event {
    /// Returns the id by which consumers deduplicate: a UUIDv5 (RFC 9562) of cluster incarnation, resource, incarnation
    /// and sequence, in the namespace of the cluster's id (SEMANTICS 8).
    #[must_use]
    pub fn id(&self, cluster: &ClusterIdentity) -> Uuid {
        let name = format!(
            "{}/{}/{}/{}",
            cluster.incarnation, self.resource_id, self.incarnation, self.sequence
        );
        Uuid::new_v5(&cluster.id, name.as_bytes())
    }

    /// Encodes the event in CloudEvents 1.0 JSON format.
    #[must_use]
    pub fn to_cloudevent(&self, cluster: &ClusterIdentity) -> Value {
        let id = self.id(cluster);
        let mut event = json!({
            "specversion": "1.0",
            "id": id,
            "source": format!("//{}/shard/{}", cluster.name, self.shard),
            "type": self.kind.type_name(),
            "subject": self.resource_id,
            "time": self.time,
            "datacontenttype": "application/json",
            "sequence": self.sequence.to_string(),
            "incarnation": self.incarnation.to_string(),
            "clusterid": cluster.id,
            "clusterincarnation": cluster.incarnation.to_string(),
            "shard": self.shard.0,
            "offset": self.offset.to_string(),
            "term": self.term.to_string(),
            "revision": self.revision.to_string(),
            "data": self.data(id),
        });
        // An attribute must be omitted rather than null.
        if let Some((parent, _)) = &self.suppressed_by {
            event["suppressedby"] = json!(parent);
        }
        event
    }

    fn data(&self, id: Uuid) -> Value {
        let mut data = json!({
            "event_id": id,
            "timestamp": self.time,
            "infrastructure_status": {
                "resource_id": self.resource_id,
                "resource_type": self.resource_type,
                "health_status": self.status,
                "previous_status": self.previous,
                "reason": self.reason,
                "metrics": {
                    "cpu_usage_percent": self.metrics.cpu_usage_percent,
                    "memory_usage_percent": self.metrics.memory_usage_percent,
                    "pod_count": self.metrics.pod_count.unwrap_or(0),
                },
            },
        });
        if let Some(description) = &self.description {
            data["resource"] = json!(description);
        }
        // An event that an older version has published must stay the same when it is sent again.
        if let Some(code) = self.reason_code {
            data["reason_code"] = code.as_str().into();
        }
        if !self.faults.is_empty() {
            data["faults"] = self.faults.iter().map(OpenFault::to_json).collect();
        }
        if !self.ended_faults.is_empty() {
            data["ended_faults"] = self.ended_faults.iter().map(EndedFault::to_json).collect();
        }
        if let Some(action) = &self.action {
            data["action"] = json!(action);
        }
        if let Some(ResourceChange { kind, title, by, at, .. }) = self.change.as_deref() {
            data["change"] = json!({"kind": kind, "title": title, "by": by, "at": at});
        }
        data
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(sequence: u64) -> Event {
        Event {
            kind: EventKind::StatusUpdated,
            resource_id: "host:n1".parse().unwrap(),
            resource_type: ResourceType::Host,
            incarnation: Incarnation { index: 7, position: 0 },
            sequence: Sequence(sequence),
            shard: ShardId(3),
            offset: Offset(9),
            term: Term(2),
            revision: Revision(41),
            time: WallTime(0),
            status: HealthStatus::Warning,
            previous: Some(HealthStatus::Healthy),
            reason: "cpu_usage_percent 91.2 above 85".to_owned(),
            metrics: Metrics { cpu_usage_percent: Some(91.2), ..Metrics::default() },
            suppressed_by: None,
            decided_from: None,
            action: None,
            change: None,
            faults: Vec::new(),
            ended_faults: Vec::new(),
            reason_code: None,
            lifecycle: LifecycleOrigin::Derived,
            description: None,
        }
    }

    fn cluster(incarnation: u64) -> ClusterIdentity {
        ClusterIdentity { id: Uuid::from_u128(1), incarnation, name: "home".to_owned() }
    }

    #[test]
    fn semantics_8_event_id_depends_on_the_cluster_incarnation_and_the_sequence() {
        let first = event(1).id(&cluster(1));
        assert_eq!(first, event(1).id(&cluster(1)));
        assert_ne!(first, event(2).id(&cluster(1)));
        assert_ne!(first, event(1).id(&cluster(2)));
    }

    #[test]
    fn payload_matches_the_contract() {
        let json = event(1).to_cloudevent(&cluster(1));
        assert_eq!(json["source"], "//home/shard/3");
        assert_eq!(json["clusterid"], Uuid::from_u128(1).to_string());
        assert_eq!(json["data"]["event_id"], json["id"]);
        let status = &json["data"]["infrastructure_status"];
        assert_eq!(status["health_status"], "WARNING");
        assert_eq!(status["metrics"]["pod_count"], 0);
        assert_eq!(status["metrics"]["memory_usage_percent"], Value::Null);
    }

    #[test]
    fn only_an_event_with_a_description_has_the_resource() {
        assert_eq!(event(1).to_cloudevent(&cluster(1))["data"].get("resource"), None);
        let resource = json!({"name": "n1", "namespace": null, "cluster_id": "prod", "labels": {"team": "shop"}});
        let description = serde_json::from_value(resource.clone()).unwrap();
        let described = Event { description, ..event(1) };
        assert_eq!(described.to_cloudevent(&cluster(1))["data"]["resource"], resource);
    }

    #[test]
    fn suppressed_event_names_its_parent() {
        assert_eq!(event(1).to_cloudevent(&cluster(1)).get("suppressedby"), None);
        let parent = ("node:prod:n1".parse().unwrap(), Revision(7));
        let follows = Event { suppressed_by: Some(parent), ..event(1) };
        assert_eq!(follows.to_cloudevent(&cluster(1))["suppressedby"], "node:prod:n1");
    }
}
