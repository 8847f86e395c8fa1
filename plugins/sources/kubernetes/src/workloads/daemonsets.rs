//! DaemonSets.

use std::{collections::BTreeSet, time::Duration};

use model::{Metrics, ResourceType, WallTime, change::Runtime, observation::Fault};
use serde::Deserialize;

use super::{Faults, Workload, placement::Placement, replicas::Replicas, template::Template};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope, nodes::Node, pods::Pod,
    selection::PodTemplate, times::minutes,
};

/// Re-evaluation interval while pods are unavailable, because node changes do not trigger one.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of nodes named in the reason.
const MAX_NAMED_NODES: usize = 3;

/// The fields of a DaemonSet that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct DaemonSet {
    spec: Spec,
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Spec {
    template: Template<Placement>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    observed_generation: i64,
    desired_number_scheduled: i32,
    number_ready: i32,
    number_available: i32,
    number_unavailable: i32,
    updated_number_scheduled: i32,
}

impl Kind for DaemonSet {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "apps",
        version: "v1",
        kind: "DaemonSet",
        plural: "daemonsets",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "daemonset";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn is_status_stale(set: &Object<Self>) -> bool {
        set.status.observed_generation < set.generation
    }

    fn references(set: &Object<Self>) -> Vec<Name> {
        super::namespace(set).into_iter().collect()
    }

    /// A DaemonSet changes with each of its possibly many pods, and does not affect them.
    fn affects_referrers(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    fn runtime(&self) -> Option<Box<Runtime>> {
        self.spec.template.runtime.clone()
    }

    fn template_pod(&self) -> Option<&Object<Pod>> {
        self.spec.template.pod.as_deref()
    }

    fn pod_template(set: &Object<Self>) -> Option<PodTemplate<'_>> {
        set.spec.template.pods(set.status.desired_number_scheduled)
    }

    fn faults(set: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        super::faults(set, cluster_state, now)
    }

    fn evaluate(set: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Evaluation {
        super::judge(set, cluster_state, now)
    }
}

impl Workload for DaemonSet {
    fn workload_faults(set: &Object<Self>, cluster_state: &ClusterState, _now: WallTime) -> Faults {
        if set.status.number_unavailable <= 0 {
            return Faults::default();
        }
        (missing(set, cluster_state).into_iter().collect(), Some(RECHECK_INTERVAL))
    }

    fn note(&self) -> String {
        match self.status.desired_number_scheduled {
            0 => "no eligible nodes".to_owned(),
            _ => self.replicas().to_string(),
        }
    }

    fn metrics(&self) -> Metrics {
        self.replicas().metrics()
    }
}

impl DaemonSet {
    fn replicas(&self) -> Replicas {
        Replicas {
            desired: self.status.desired_number_scheduled,
            ready: self.status.number_ready,
            available: Some(self.status.number_available),
        }
    }
}

/// Pods are unavailable on nodes that should run them. Nodes that are down, being removed or virtual count as desired,
/// too, but are subtracted because nothing can be done there. Each step of a rollout has its own timer.
fn missing(set: &Object<DaemonSet>, cluster_state: &ClusterState) -> Option<Fault> {
    let Status {
        desired_number_scheduled: desired,
        number_unavailable,
        updated_number_scheduled: updated,
        ..
    } = set.status;
    let affected = affected_nodes(set, cluster_state);
    let seen = i32::try_from(affected.len()).unwrap_or(i32::MAX).min(number_unavailable);
    let missing = seen.max(number_unavailable - excused(set, cluster_state));
    if missing <= 0 {
        return None;
    }
    let is_rolling = updated + number_unavailable < desired;
    let name =
        if is_rolling { format!("missing after {updated} updates") } else { "missing".to_owned() };
    let names: Vec<&str> = affected.iter().take(MAX_NAMED_NODES).map(Name::short).collect();
    let names =
        if names.is_empty() { String::new() } else { format!(", such as {}", names.join(", ")) };
    let reason = format!("pod unavailable on {missing} of {desired} nodes{names}");
    Some(Fault::new(&name, reason).warning(minutes(15)))
}

/// Counts the unavailable nodes among those that the status reports as missing a pod.
fn excused(set: &Object<DaemonSet>, cluster_state: &ClusterState) -> i32 {
    let ready = cluster_state.referring::<Pod>(&set.name).filter(|pod| pod.is_ready());
    let served: BTreeSet<Name> = ready.filter_map(Object::assigned).collect();
    let (mut working, mut away) = (0, 0);
    // A scan is cheaper than an index: there are few DaemonSets, and this runs only while pods are unavailable.
    for node in cluster_state.all::<Node>().filter(|node| set.spec.template.spec.targets(node)) {
        if !node.is_unavailable() || node.is_ready() && served.contains(&node.name) {
            working += 1;
        } else {
            away += 1;
        }
    }
    // The controller stops counting a node that is down, unless the pods tolerate its `NoSchedule` taint.
    (set.status.desired_number_scheduled - working).clamp(0, away)
}

/// Returns the working nodes on which the DaemonSet has a pod that is not ready.
fn affected_nodes(set: &Object<DaemonSet>, cluster_state: &ClusterState) -> BTreeSet<Name> {
    let is_working =
        |node: &Object<Node>| !node.is_unavailable() && set.spec.template.spec.targets(node);
    let pods = cluster_state.referring::<Pod>(&set.name);
    let nodes =
        pods.filter(|pod| !pod.is_ready() && pod.unreadable.is_none()).filter_map(Object::assigned);
    nodes.filter(|name| cluster_state.get::<Node>(name).is_some_and(is_working)).collect()
}

#[cfg(test)]
mod tests {
    use model::observation::SourceObservation;
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{ago, evaluated};

    /// A DaemonSet with `unavailable` of ten pods and these tolerations.
    fn set(unavailable: i32, tolerations: &Value) -> Value {
        let available = 10 - unavailable;
        json!({"apiVersion": "apps/v1", "kind": "DaemonSet",
            "metadata": {"namespace": "kube-system", "name": "log", "generation": 1, "resourceVersion": "1"},
            "spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/os": "linux"}, "tolerations": tolerations}}},
            "status": {"observedGeneration": 1, "desiredNumberScheduled": 10, "currentNumberScheduled": 10,
                "numberMisscheduled": 3, "numberReady": available, "numberAvailable": available,
                "numberUnavailable": unavailable, "updatedNumberScheduled": 10}})
    }

    fn node(name: &str, ready: &str, labels: &Value, taints: &Value) -> Value {
        let mut labels = labels.clone();
        labels["kubernetes.io/os"] = json!("linux");
        let condition =
            json!({"type": "Ready", "status": ready, "lastTransitionTime": ago(minutes(60))});
        json!({"metadata": {"name": name, "labels": labels, "resourceVersion": "1"}, "spec": {"taints": taints},
            "status": {"conditions": [condition]}})
    }

    /// Evaluates the DaemonSet in a cluster with a ready, an unreachable and a virtual node.
    fn among_nodes(manifest: &Value) -> SourceObservation {
        let unreachable = json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]);
        let fargate = json!([{"key": "eks.amazonaws.com/compute-type", "value": "fargate", "effect": "NoSchedule"}]);
        let compute = json!({"eks.amazonaws.com/compute-type": "fargate"});
        let cluster_state = ClusterState::new("prod")
            .with::<Node>(&node("n1", "True", &json!({}), &json!([])))
            .with::<Node>(&node("n2", "Unknown", &json!({}), &unreachable))
            .with::<Node>(&node("fargate-1", "True", &compute, &fargate))
            .with::<DaemonSet>(manifest);
        cluster_state.evaluated::<DaemonSet>(&Name::new("daemonset", Some("kube-system"), "log")).0
    }

    #[test]
    fn missing_pods_are_a_warning_after_a_while() {
        let (observation, recheck_after) = evaluated::<DaemonSet>(&set(2, &json!([])));
        let expected =
            Fault::new("missing", "pod unavailable on 2 of 10 nodes").warning(minutes(15));
        assert_eq!((observation.faults, recheck_after), (vec![expected], Some(RECHECK_INTERVAL)));
        let (well, recheck_after) = evaluated::<DaemonSet>(&set(0, &json!([])));
        assert_eq!(
            (&*well.note, &*well.faults, recheck_after),
            ("10 of 10 available", &[][..], None)
        );
    }

    #[test]
    fn unavailable_eligible_nodes_are_not_counted() {
        let all = json!([{"operator": "Exists"}]);
        assert_eq!(
            among_nodes(&set(2, &all)).faults,
            [],
            "the unreachable node and the virtual one"
        );
        assert_eq!(among_nodes(&set(3, &all)).faults[0].reason, "pod unavailable on 1 of 10 nodes");
        assert_eq!(among_nodes(&set(1, &json!([]))).faults, [], "the unreachable node");
        let own = among_nodes(&set(2, &json!([])));
        assert_eq!(
            own.faults[0].reason, "pod unavailable on 1 of 10 nodes",
            "the virtual node is not eligible"
        );
    }

    #[test]
    fn progressing_rollout_restarts_the_timer() {
        let name = |updated| {
            let mut manifest = set(1, &json!([]));
            manifest["status"]["updatedNumberScheduled"] = json!(updated);
            evaluated::<DaemonSet>(&manifest).0.faults.remove(0).name
        };
        assert_ne!(name(3), name(4));
        assert_eq!(&*name(10), "missing");
        assert_eq!(&*name(9), "missing", "only the missing one is not updated");
    }

    #[test]
    fn daemon_set_without_eligible_nodes_is_healthy() {
        let manifest = json!({"metadata": {"namespace": "gpu", "name": "driver"}, "status": {"desiredNumberScheduled": 0}});
        let (observation, _) = evaluated::<DaemonSet>(&manifest);
        assert_eq!(
            (&*observation.note, observation.faults.is_empty()),
            ("no eligible nodes", true)
        );
    }

    #[test]
    fn node_that_the_controller_does_not_count_excuses_nothing() {
        let mut manifest = set(1, &json!([]));
        manifest["status"]["desiredNumberScheduled"] = json!(1);
        assert_eq!(among_nodes(&manifest).faults[0].reason, "pod unavailable on 1 of 1 nodes");
    }

    #[test]
    fn pod_for_a_virtual_node_is_not_a_fault() {
        let owner = json!({"kind": "DaemonSet", "name": "log", "controller": true});
        let pod = json!({"metadata": {"namespace": "kube-system", "name": "log-a", "ownerReferences": [owner]},
            "spec": {"nodeName": "n1", "containers": [{"name": "main"}]}});
        let found = |labels: &Value| {
            let cluster_state = ClusterState::new("prod")
                .with::<Node>(&node("n1", "True", labels, &json!([])))
                .with::<DaemonSet>(&set(1, &json!([])))
                .with::<Pod>(&pod);
            cluster_state
                .evaluated::<DaemonSet>(&Name::new("daemonset", Some("kube-system"), "log"))
                .0
                .faults
        };
        assert_eq!(found(&json!({"type": "virtual-kubelet"})), []);
        assert_eq!(found(&json!({}))[0].reason, "pod unavailable on 1 of 10 nodes, such as n1");
    }
}
