//! The documents of events, gaps and metrics: the fields of [`platform`], and our own next to them.
//!
//! Labels are one array of `key=value`. As fields, `app` would collide with `app.kubernetes.io/name`, and many keys
//! would exceed the server's limit of fields.

use kit::sink::{
    Batch, Gap,
    platform::{self, SchemaVersion},
};
use model::{
    Offset, Resource, ResourceId, ResourceType, ShardId,
    event::{ClusterIdentity, Description, Event, EventKind},
    fault::{EndedFault, OpenFault},
    infrastructure,
};
use serde_json::{Value, json};
use uuid::Uuid;

use crate::indices::{Family, Index};

/// A document and its place.
pub(crate) struct Document {
    pub(crate) index: Index,
    pub(crate) id: Uuid,
    /// The offset of its event, or the first one of its gap. Zero for metrics.
    pub(crate) offset: Offset,
    /// One line of JSON.
    pub(crate) source: String,
}

impl Document {
    /// Returns a replacement for a document that the server cannot index, which holds the original as a string.
    pub(crate) fn rejected(&self, reason: &str) -> Self {
        let original: Value = serde_json::from_str(&self.source).unwrap_or_default();
        let mut source = json!({"rejection": reason, "original": self.source});
        for key in ["event_id", "metric_id", "timestamp", "shard", "offset"] {
            if let Some(value) = original.get(key) {
                source[key] = value.clone();
            }
        }
        Self { source: source.to_string(), ..*self }
    }
}

/// Every event goes to the events index, and a change of health also to the health index.
pub(crate) fn of_batch(
    batch: &Batch,
    cluster: &ClusterIdentity,
    version: SchemaVersion,
) -> Vec<Document> {
    let mut documents = Vec::from_iter(batch.gap.map(|gap| of_gap(gap, batch.shard, cluster)));
    for event in &batch.events {
        let id = event.id(cluster);
        let mut source = event_fields(event, id, cluster);
        if version != SchemaVersion::V1 {
            add_faults(&mut source, event);
        }
        let document = |family, source: &Value| Document {
            index: Index::at(family, event.time),
            id,
            offset: event.offset,
            source: source.to_string(),
        };
        if event.kind == EventKind::StatusUpdated {
            source["health"] = json!({"status": platform::health_name(event.status)});
            documents.push(document(Family::Health, &source));
        }
        let message = platform::lifecycle(event, cluster, version);
        if let (Value::Object(lifecycle), Some(fields)) = (json!(message), source.as_object_mut()) {
            fields.extend(lifecycle);
        }
        documents.push(document(Family::Events, &source));
    }
    documents
}

pub(crate) fn of_metrics(
    resource: &Resource,
    infrastructure_type: Option<&str>,
    cluster: &ClusterIdentity,
    version: SchemaVersion,
) -> Option<Document> {
    let Resource { spec, state, .. } = resource;
    let mut source = platform::metrics(resource, infrastructure_type, cluster, version)?;
    source["resource"] = describe(&spec.id, spec.resource_type, Some(&(&**spec).into()));
    source["values"] = state.metrics.iter().collect();
    Some(Document {
        index: Index::at(Family::Metrics, state.last_updated),
        id: source["metric_id"].as_str()?.parse().ok()?,
        offset: Offset(0),
        source: source.to_string(),
    })
}

fn event_fields(event: &Event, id: Uuid, cluster: &ClusterIdentity) -> Value {
    let description = event.description.as_deref();
    let labels = description.map(|description| &description.labels);
    let mut source = json!({
        "event_id": id,
        "event_type": event.kind.type_name(),
        "infrastructure_id": infrastructure::id_of(&event.resource_id, labels),
        "timestamp": event.time,
        "health_status": event.status,
        "previous_health_status": event.previous,
        "reason": event.reason,
        "suppressed_by": event.suppressed_by.as_ref().map(|(parent, _)| parent),
        "bellwether_cluster": cluster.id,
        "shard": event.shard.0,
        "offset": event.offset.0,
        "incarnation": event.incarnation.to_string(),
        "sequence": event.sequence.0,
    });
    source["resource"] = describe(&event.resource_id, event.resource_type, description);
    source
}

/// Adds the same fields as the event has in other sinks. Empty ones are omitted.
fn add_faults(source: &mut Value, event: &Event) {
    if let Some(code) = event.reason_code {
        source["reason_code"] = code.as_str().into();
    }
    if !event.faults.is_empty() {
        source["faults"] = event.faults.iter().map(OpenFault::to_json).collect();
    }
    if !event.ended_faults.is_empty() {
        source["ended_faults"] = event.ended_faults.iter().map(EndedFault::to_json).collect();
    }
}

fn of_gap(gap: Gap, shard: ShardId, cluster: &ClusterIdentity) -> Document {
    let event = gap.to_cloudevent(shard, cluster);
    let source = json!({
        "event_id": event["id"],
        "event_type": event["type"],
        "timestamp": gap.time,
        "bellwether_cluster": cluster.id,
        "shard": shard.0,
        "gap_from": gap.from.0,
        "offset": gap.to.0,
    });
    Document {
        index: Index::at(Family::Events, gap.time),
        id: event["id"].as_str().and_then(|id| id.parse().ok()).unwrap_or_default(),
        offset: gap.from,
        source: source.to_string(),
    }
}

fn describe(id: &ResourceId, kind: ResourceType, description: Option<&Description>) -> Value {
    let Some(Description { name, namespace, cluster_id, labels }) = description else {
        return json!({"id": id, "type": kind});
    };
    let labels: Vec<_> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    json!({"id": id, "type": kind, "name": name, "namespace": namespace, "cluster": cluster_id, "labels": labels})
}

#[cfg(test)]
mod tests {
    use kit::testing;
    use model::{
        Severity, WallTime,
        fault::{Ending, ReasonCode},
    };

    use super::*;

    #[test]
    fn event_and_health_documents_have_the_faults_except_in_version_1() {
        let fault = |code| OpenFault::new(code, Severity::Warning, "is bad", WallTime(0));
        let ended = EndedFault { fault: fault("raid"), how: Ending::NoData, at: WallTime(1) };
        let mut batch = testing::batch(0, [1]);
        batch.events[0].faults = vec![fault("disk")];
        batch.events[0].ended_faults = vec![ended];
        batch.events[0].reason_code = Some(ReasonCode::Faults);

        for (version, expected) in [
            (SchemaVersion::V2, json!(["faults", "disk", "no_data"])),
            (SchemaVersion::V1, json!([null, null, null])),
        ] {
            let documents = of_batch(&batch, &testing::cluster(1, 1), version);
            assert_eq!(documents.len(), 2);
            for document in documents {
                let source: Value = serde_json::from_str(&document.source).unwrap();
                let found = json!([
                    source["reason_code"],
                    source["faults"][0]["code"],
                    source["ended_faults"][0]["ending"]
                ]);
                assert_eq!(found, expected);
            }
        }
    }
}
