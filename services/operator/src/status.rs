//! Writes the `status` of `Check` and `MaintenanceWindow` objects, when it has changed.

use std::time::Duration;

use model::{HealthStatus, Kinds, Resource, ResourceSpec, WallTime};
use serde_json::{Value, json};
use source_kubernetes::RequestError;
use tokio::time::Instant;

use crate::{
    checks,
    cluster::Clusters,
    object::{GROUP, Kind, OBJECTS, Object, items},
    report::{Ignored, Report},
    windows,
};

/// After this long, the remaining writes wait for the next pass, so that they delay no new object.
const TIME_LIMIT: Duration = Duration::from_secs(5);

pub(crate) async fn write(
    clusters: &Clusters,
    source: &ResourceSpec,
    manifests: &[(Kind, Value)],
    report: &Report,
) -> Result<(), String> {
    let mut patches = Vec::new();
    for (kind, manifest) in manifests {
        let object = Object::new(*kind, (&source.id, &source.name), manifest);
        let status = status(clusters, &object, manifest, report.ignored.get(&object.record_name()));
        if status != manifest["status"] {
            patches.push((object, manifest, status));
        }
    }
    // A reason may change with every check, and must not starve changes of health.
    patches.sort_by_key(|(_, old, new)| old["status"]["conditions"] == new["conditions"]);
    let (cluster, began, mut outcome) = (clusters.get(&source.id)?, Instant::now(), Ok(()));
    for (Object { kind, namespace, name, .. }, manifest, status) in patches {
        let path = format!("{}/{name}/status", kind.path(Some(&namespace)));
        // The uid protects an object that has replaced this one.
        let patch = json!({"metadata": {"uid": manifest["metadata"]["uid"]}, "status": status});
        match cluster.api.patch(&path, &patch).await {
            Ok(_) | Err(RequestError::NotFound) => {}
            Err(error) => {
                let reason =
                    error.explain("patch", (GROUP, &format!("{}/status", kind.plural())), None);
                outcome = Err(format!("cannot write the status of {}: {reason}", kind.plural()));
            }
        }
        if began.elapsed() >= TIME_LIMIT {
            break;
        }
    }
    outcome
}

fn status(
    clusters: &Clusters,
    object: &Object,
    manifest: &Value,
    ignored: Option<&Ignored>,
) -> Value {
    let (shards, generation) = (&clusters.shards, &manifest["metadata"]["generation"]);
    let condition = |name: &str, (status, reason): (&str, &str), message: &str| {
        let mut earlier = items(&manifest["status"]["conditions"]).iter();
        let same = earlier.find(|one| one["type"] == name && one["status"] == status);
        let since =
            same.map_or_else(|| json!(shards.now()), |one| one["lastTransitionTime"].clone());
        json!({"type": name, "status": status, "reason": reason, "message": message,
            "lastTransitionTime": since, "observedGeneration": generation})
    };
    let mut conditions = vec![match ignored {
        None => condition("Accepted", ("True", "Valid"), ""),
        Some(one) if one.has_previous => {
            condition("Accepted", ("False", "LastValidVersionInForce"), &one.reason)
        }
        Some(one) => condition("Accepted", ("False", "Ignored"), &one.reason),
    }];
    let mut ready = condition("Ready", ("True", "Valid"), "");
    let mut status = if object.kind == Kind::Check {
        let id = checks::id(object);
        let row = shards.local_resource(&id);
        let health = row.as_ref().map_or(HealthStatus::Unknown, |row| row.status());
        let is_current = ignored.is_some()
            || was_ready(manifest)
            || row.as_ref().is_some_and(|row| has_passed(row, object, clusters.shared.kinds));
        let of_health = |name, health: HealthStatus| {
            if health == HealthStatus::Healthy && !is_current {
                condition(name, ("Unknown", "Pending"), "this version has not passed a check yet")
            } else {
                condition(name, (is_healthy(health), &format!("{health:?}")), "")
            }
        };
        conditions.push(of_health("Healthy", health));
        // Deployments often run during maintenance, which therefore must not block them.
        ready = of_health("Ready", row.as_ref().map_or(health, |row| row.state.health.beneath()));
        // The reason of a passed check has its latency, which would cause a write in every pass.
        let reason =
            row.filter(|_| health != HealthStatus::Healthy).map(|row| row.state.health.reason());
        let reason = reason.or_else(|| ignored.map(|one| one.reason.clone())).unwrap_or_default();
        json!({"health": health.to_string(), "reason": reason, "resource": id})
    } else {
        let stored = OBJECTS.get(shards, &object.record_name());
        window(stored.as_ref(), shards.now())
    };
    conditions.push(
        ignored.map_or(ready, |one| condition("Ready", ("False", "NotAccepted"), &one.reason)),
    );
    (status["conditions"], status["observedGeneration"]) = (conditions.into(), generation.clone());
    status
}

fn was_ready(manifest: &Value) -> bool {
    let status = &manifest["status"];
    status["observedGeneration"] == manifest["metadata"]["generation"]
        && items(&status["conditions"])
            .iter()
            .any(|one| one["type"] == "Ready" && one["status"] == "True")
}

/// True if the last result is a pass of this version. Health does not show that, because it outlasts an edit.
fn has_passed(
    Resource { spec, identity, state }: &Resource,
    object: &Object,
    kinds: Kinds,
) -> bool {
    state.changed.0.0 > identity.generation.0
        && state.missed.is_none()
        && state.health.has_passed()
        && checks::decode(object, kinds).is_ok_and(|wanted| wanted == **spec)
}

fn is_healthy(health: HealthStatus) -> &'static str {
    match health {
        HealthStatus::Healthy => "True",
        HealthStatus::Warning | HealthStatus::Critical => "False",
        HealthStatus::Unknown | HealthStatus::Maintenance => "Unknown",
    }
}

fn window(stored: Option<&Object>, now: WallTime) -> Value {
    let Some((window, _)) = stored.and_then(|object| windows::upcoming(object, now)) else {
        return json!({"phase": if stored.is_some() { "Ended" } else { "Ignored" }, "start": "", "end": ""});
    };
    let phase = if window.starts_at <= now { "Active" } else { "Scheduled" };
    json!({"phase": phase, "start": window.starts_at, "end": window.ends_at})
}
