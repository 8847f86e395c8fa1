//! Workloads: the controllers that create and manage pods.
//!
//! Each kind has its own module. All workloads refer to their namespace, which inherits their faults.

mod cronjobs;
mod custom;
mod daemonsets;
mod deployments;
mod jobs;
mod placement;
mod pods;
mod replicas;
mod rollup;
mod statefulsets;
mod template;

use model::{Metrics, WallTime, observation::SourceObservation};

use self::pods::PodFaults;
pub(crate) use self::{
    cronjobs::{CronJob, next_run},
    custom::CustomWorkload,
    daemonsets::DaemonSet,
    deployments::Deployment,
    jobs::{Job, cron_job_of},
    placement::Requirement,
    pods::reporting_workload,
    rollup::Rollup,
    statefulsets::StatefulSet,
};
use crate::{
    ClusterState, Evaluation, Kind, Name, Object, kind::Faults, kinds::WatchedKind,
    namespaces::Namespace,
};

/// A workload kind.
trait Workload: WatchedKind {
    /// True if the workload's own faults count missing replicas, which an unreachable node can cause.
    const HAS_REPLICAS: bool = false;

    /// Returns the faults of a workload that is expected to run.
    fn workload_faults(
        object: &Object<Self>,
        cluster_state: &ClusterState,
        now: WallTime,
    ) -> Faults;

    /// Returns the status message for a healthy workload.
    fn note(&self) -> String;

    /// Returns the workload's metrics.
    fn metrics(&self) -> Metrics {
        Metrics::default()
    }
}

/// Returns a workload's own faults; none while it is terminating or its controller has not observed it yet.
fn faults<K: Workload>(object: &Object<K>, cluster_state: &ClusterState, now: WallTime) -> Faults {
    if object.deleted.is_some() || K::is_status_stale(object) {
        return Faults::default();
    }
    K::workload_faults(object, cluster_state, now)
}

fn judge<K: Workload>(
    object: &Object<K>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Evaluation {
    let (own, recheck_after) = object.faults(cluster_state, now);
    let pod_faults = PodFaults::of(&object.name, cluster_state, now);
    let recheck_after = recheck_after.into_iter().chain(pod_faults.recheck_after).min();
    let faults = pod_faults.merge(own, K::HAS_REPLICAS);
    let note = if object.deleted.is_some() { "Terminating".to_owned() } else { object.note() };
    (SourceObservation { note, faults, metrics: object.metrics() }, recheck_after)
}

fn namespace<K: Kind>(object: &Object<K>) -> Option<Name> {
    Some(Name::of::<Namespace>(None, object.name.namespace()?))
}

/// Returns the workload that owns an object, such as a pod or a CronJob's Job. It need not exist.
pub(crate) fn workload_of<K: Kind>(object: &Object<K>) -> Option<Name> {
    let owner = object.owner.as_ref().filter(|owner| !owner.is_custom())?;
    let (prefix, name) = match &*owner.kind {
        // A Deployment has one ReplicaSet per pod template, named with the template hash as a suffix.
        "ReplicaSet" => {
            let hash = object.labels.get("pod-template-hash")?;
            (Deployment::PREFIX, owner.name.strip_suffix(&**hash)?.strip_suffix('-')?)
        }
        "StatefulSet" => (StatefulSet::PREFIX, &*owner.name),
        "DaemonSet" => (DaemonSet::PREFIX, &*owner.name),
        "Job" => (Job::PREFIX, &*owner.name),
        "CronJob" => (CronJob::PREFIX, &*owner.name),
        _ => return None,
    };
    Some(Name::new(prefix, object.name.namespace(), name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{now, object};

    /// Returns the workload of an object with this owner. A Job stands in for a pod, since only the metadata matters.
    fn owned(kind: &str, name: &str, hash: &str) -> Option<Name> {
        let owner = json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": "1", "controller": true});
        let labels = json!({"app": "shop", "pod-template-hash": hash});
        let metadata =
            json!({"namespace": "web", "name": "it", "labels": labels, "ownerReferences": [owner]});
        workload_of(&object::<Job>(&json!({"metadata": metadata})))
    }

    #[test]
    fn a_pod_belongs_to_the_deployment_of_its_replica_set() {
        let name = |prefix, name| Some(Name::new(prefix, Some("web"), name));
        assert_eq!(owned("ReplicaSet", "shop-7d9f5c", "7d9f5c"), name("deployment", "shop"));
        assert_eq!(owned("ReplicaSet", "by-hand", "7d9f5c"), None);
        assert_eq!(owned("StatefulSet", "db", ""), name("statefulset", "db"));
        assert_eq!(owned("DaemonSet", "log", ""), name("daemonset", "log"));
        assert_eq!(owned("Job", "backup-29441160", ""), name("job", "backup-29441160"));
        assert_eq!(owned("CronJob", "backup", ""), name("cronjob", "backup"));
        assert_eq!(owned("Node", "n1", ""), None);
    }

    #[test]
    fn previous_state_is_used_until_the_controller_observes_the_change() {
        let manifest = |generation, seen, desired| {
            let status = json!({"observedGeneration": seen, "availableReplicas": 0});
            let version = format!("{generation}.{seen}");
            let metadata = json!({"namespace": "web", "name": "shop", "generation": generation,
                "resourceVersion": version, "uid": "1"});
            json!({"metadata": metadata, "spec": {"replicas": desired}, "status": status})
        };
        let mut cluster_state = ClusterState::new("prod").with::<Deployment>(&manifest(1, 0, 3));
        let name = Name::new("deployment", Some("web"), "shop");
        assert_eq!(
            cluster_state.evaluated::<Deployment>(&name).0.faults,
            [],
            "the controller has not observed it yet"
        );
        for ((generation, seen, desired), note, faults) in [
            ((1, 1, 3), "0 of 3 available", 2),
            ((2, 1, 0), "0 of 3 available", 2),
            ((2, 2, 0), "scaled to 0", 0),
        ] {
            cluster_state = cluster_state.with::<Deployment>(&manifest(generation, seen, desired));
            let observation = cluster_state.evaluated::<Deployment>(&name).0;
            assert_eq!((&*observation.note, observation.faults.len()), (note, faults));
        }
    }

    #[test]
    fn terminating_workload_has_no_faults() {
        let manifest = json!({"metadata": {"namespace": "web", "name": "shop", "deletionTimestamp": "2026-12-22T11:59:00Z"},
            "spec": {"replicas": 3}, "status": {"availableReplicas": 0}});
        let (observation, _) =
            judge(&object::<Deployment>(&manifest), &ClusterState::new("prod"), now());
        assert_eq!(observation.faults, []);
        assert_eq!(observation.note, "Terminating");
    }
}
