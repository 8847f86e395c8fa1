//! Aggregates the faults of a workload's pods. The workload reports each fault once and is the cause of its pods'
//! faults, since it owns their template.
//!
//! Invariant: pods on an unreachable node have that node as their cause, and so does a workload that is missing only
//! such pods.

use std::{collections::BTreeMap, time::Duration};

use model::{ResourceId, WallTime, observation::Fault};

use super::{
    CronJob, CustomWorkload, DaemonSet, Deployment, Job, StatefulSet, Workload, cron_job_of,
    workload_of,
};
use crate::{ClusterState, Kind, Name, Object, pods::Pod};

/// The aggregated faults of a workload's pods.
#[derive(Default)]
pub(super) struct PodFaults {
    /// By fault name and container: the first occurrence and the number of affected pods. The pod is no part of the
    /// identity, because its replacement has the same fault.
    shared: BTreeMap<(Box<str>, Option<String>), (Fault, usize)>,
    /// The first unreachable node that has pods of the workload.
    unreachable_node: Option<ResourceId>,
    pods: usize,
    /// Delay after which the faults may change through time alone.
    pub(super) recheck_after: Option<Duration>,
}

impl PodFaults {
    pub(super) fn of(workload: &Name, cluster_state: &ClusterState, now: WallTime) -> Self {
        let mut pod_faults = Self::default();
        let jobs = cluster_state.referring::<Job>(workload).filter(|job| !job.is_finished());
        let of_jobs = jobs.flat_map(|job| cluster_state.referring::<Pod>(&job.name));
        for pod in cluster_state.referring::<Pod>(workload).chain(of_jobs) {
            pod_faults.pods += 1;
            let (faults, recheck_after) = pod.faults(cluster_state, now);
            pod_faults.recheck_after =
                pod_faults.recheck_after.into_iter().chain(recheck_after).min();
            faults.into_iter().for_each(|fault| pod_faults.add(fault));
        }
        pod_faults
    }

    fn add(&mut self, fault: Fault) {
        if let Some(cause) = fault.because {
            self.unreachable_node.get_or_insert(cause.resource);
            return;
        }
        let identity = (fault.name.clone(), fault.subject().map(str::to_owned));
        let (first, count) = self.shared.entry(identity).or_insert((fault.clone(), 0));
        first.lasted = first.lasted.max(fault.lasted);
        *count += 1;
    }

    /// Merges the pods' faults with the workload's own.
    pub(super) fn merge(self, own: Vec<Fault>, has_replicas: bool) -> Vec<Fault> {
        let Self { shared, unreachable_node, pods, .. } = self;
        let cause = unreachable_node.filter(|_| has_replicas && shared.is_empty());
        // A rollout's deadline may pass while the faults of its pods are pending, and so not in the reason yet.
        let is_pending = |fault: &Fault| fault.steps.iter().all(|step| fault.lasted < step.after);
        let pending = shared.values().map(|(fault, _)| fault).filter(|fault| is_pending(fault));
        let explanation = pending
            .min_by_key(|fault| fault.steps.first().map(|step| step.after))
            .map(|fault| fault.reason.clone());
        let own = own.into_iter().map(|fault| match (&cause, &explanation) {
            (Some(node), _) => fault.because(node.clone()),
            (_, Some(explanation)) if &*fault.name == "rollout" => {
                Fault { reason: format!("{}: {explanation}", fault.reason), ..fault }
            }
            _ => fault,
        });
        let shared = shared.into_values().map(|(fault, count)| {
            let name = format!("pods {}", fault.name).into();
            Fault { name, reason: format!("{count} of {pods} pods: {}", fault.reason), ..fault }
        });
        own.chain(shared).collect()
    }
}

/// Returns the workload that reports this pod's faults, if any.
pub(crate) fn reporting_workload(pod: &Object<Pod>, cluster_state: &ClusterState) -> Option<Name> {
    let Some(name) = workload_of(pod) else {
        return CustomWorkload::name_of(pod).filter(|_| cluster_state.is_synced::<Pod>());
    };
    let is_unfinished = cluster_state.get::<Job>(&name).is_some_and(|job| !job.is_finished());
    let name = cron_job_of(&name, cluster_state).filter(|_| is_unfinished).unwrap_or(name);
    let reports = match name.prefix() {
        CronJob::PREFIX => reports_pod_faults::<CronJob>(&name, cluster_state),
        Deployment::PREFIX => reports_pod_faults::<Deployment>(&name, cluster_state),
        StatefulSet::PREFIX => reports_pod_faults::<StatefulSet>(&name, cluster_state),
        DaemonSet::PREFIX => reports_pod_faults::<DaemonSet>(&name, cluster_state),
        Job::PREFIX => reports_pod_faults::<Job>(&name, cluster_state),
        _ => false,
    };
    reports.then_some(name)
}

fn reports_pod_faults<K: Workload>(name: &Name, cluster_state: &ClusterState) -> bool {
    let workload = cluster_state.get::<K>(name).filter(|workload| workload.unreadable.is_none());
    cluster_state.is_synced::<K>() && workload.is_some_and(K::is_resource)
}

#[cfg(test)]
mod tests {
    use kit::source::FeedState;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        nodes::Node,
        testing::{ago, now},
        times::minutes,
    };

    /// A pod of the StatefulSet `db` on a node, whose container is waiting for this reason.
    fn pod(name: &str, node: &str, waits: Option<&str>) -> Value {
        let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "controller": true});
        let state = match waits {
            Some(reason) => json!({"waiting": {"reason": reason}}),
            None => json!({"running": {"startedAt": ago(minutes(60))}}),
        };
        let container =
            json!({"name": "main", "image": "db:9", "ready": waits.is_none(), "state": state});
        json!({"metadata": {"namespace": "web", "name": name, "uid": name, "ownerReferences": [owner],
                "creationTimestamp": ago(minutes(60))},
            "spec": {"nodeName": node, "containers": [{"name": "main", "image": "db:9"}]},
            "status": {"phase": "Running", "containerStatuses": [container]}})
    }

    fn world(pods: &[Value]) -> ClusterState {
        let node = |name: &str, ready: &str| {
            let ready =
                json!({"type": "Ready", "status": ready, "lastTransitionTime": ago(minutes(3))});
            json!({"metadata": {"name": name}, "status": {"conditions": [ready]}})
        };
        let set = json!({"metadata": {"namespace": "web", "name": "db"}, "spec": {"replicas": 3},
            "status": {"readyReplicas": 2}});
        let mut cluster_state = ClusterState::new("prod")
            .with::<Node>(&node("n1", "True"))
            .with::<Node>(&node("n2", "Unknown"))
            .with::<StatefulSet>(&set);
        cluster_state.watches.set("statefulsets", None, FeedState::Synced);
        cluster_state.watches.set("nodes", None, FeedState::Synced);
        pods.iter().fold(cluster_state, |cluster_state, pod| cluster_state.with::<Pod>(pod))
    }

    fn causes(cluster_state: &ClusterState) -> Vec<(String, Option<String>)> {
        let set = Name::new("statefulset", Some("web"), "db");
        let (observation, _) = StatefulSet::evaluate(
            cluster_state.get::<StatefulSet>(&set).unwrap(),
            cluster_state,
            now(),
        );
        let cause = |fault: &Fault| Some(fault.because.as_ref()?.resource.to_string());
        observation.faults.iter().map(|fault| (fault.reason.clone(), cause(fault))).collect()
    }

    #[test]
    fn workload_reports_a_shared_pod_fault_once_and_is_its_cause() {
        let missing = || Some("ErrImagePull");
        let pods =
            [pod("db-0", "n1", missing()), pod("db-1", "n1", missing()), pod("db-2", "n1", None)];
        let cluster_state = world(&pods);
        let reported = causes(&cluster_state);
        assert_eq!(
            reported.last(),
            Some(&("2 of 3 pods: cannot pull image db:9".to_owned(), None))
        );
        let (observation, _) =
            cluster_state.evaluated::<Pod>(&Name::new("pod", Some("web"), "db-0"));
        let cause = observation.faults[0].because.as_ref().map(|cause| cause.resource.as_str());
        assert_eq!(cause, Some("statefulset:prod:web:db"));
    }

    #[test]
    fn replicas_lost_with_a_node_are_attributed_to_the_node() {
        let cluster_state = world(&[pod("db-0", "n1", None), pod("db-1", "n2", None)]);
        let node = Some("node:prod:n2".to_owned());
        assert_eq!(causes(&cluster_state), [("2 of 3 ready".to_owned(), node)]);
    }
}
