//! DaemonSets.

use std::time::Duration;

use model::{Labels, Metrics, ResourceType, WallTime, observation::Fault};
use serde::Deserialize;

use super::{Faults, Workload, replicas::Replicas, template::Metadata};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope,
    nodes::{Node, is_unavailable},
    object::nullable,
    pods::Pod,
    selection::PodTemplate,
    times::minutes,
};

/// Re-evaluation interval while pods are unavailable, because node changes do not trigger one.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of nodes named in the reason.
const MAX_NAMED_NODES: usize = 3;
/// Prefix of the taints that every DaemonSet tolerates.
const TOLERATED: &str = "node.kubernetes.io/";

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
    template: Template,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Template {
    metadata: Metadata,
    spec: PodSpec,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PodSpec {
    #[serde(deserialize_with = "nullable")]
    node_selector: Labels,
    #[serde(deserialize_with = "nullable")]
    tolerations: Box<[Toleration]>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Toleration {
    /// An empty key tolerates all taints.
    key: Box<str>,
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

    fn pod_template(set: &Object<Self>) -> Option<PodTemplate<'_>> {
        set.spec.template.metadata.pods(set.status.desired_number_scheduled)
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

    /// Returns true if the node selector and tolerations allow a pod on this node.
    fn is_eligible(&self, node: &Object<Node>) -> bool {
        let PodSpec { node_selector, tolerations } = &self.spec.template.spec;
        let tolerates = |taint: &str| {
            let mut keys = tolerations.iter().map(|toleration| &*toleration.key);
            taint.starts_with(TOLERATED) || keys.any(|key| key.is_empty() || key == taint)
        };
        node_selector.iter().all(|(label, value)| node.labels.get(label) == Some(value))
            && node.spec.taints.iter().all(|taint| tolerates(&taint.key))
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
    // A scan is cheaper than an index: there are few DaemonSets, and this runs only while pods are unavailable.
    let away = cluster_state
        .all::<Node>()
        .filter(|node| is_unavailable(node) && set.is_eligible(node))
        .count();
    let missing = number_unavailable - i32::try_from(away).unwrap_or(i32::MAX);
    if missing <= 0 {
        return None;
    }
    let is_rolling = updated + number_unavailable < desired;
    let name =
        if is_rolling { format!("missing after {updated} updates") } else { "missing".to_owned() };
    let reason =
        format!("pod unavailable on {missing} of {desired} nodes{}", named(set, cluster_state));
    Some(Fault::new(&name, reason).warning(minutes(15)))
}

/// Names the first few nodes on which the DaemonSet has a pod that is not ready.
fn named(set: &Object<DaemonSet>, cluster_state: &ClusterState) -> String {
    let affected = cluster_state.referring::<Pod>(&set.name).filter_map(Object::is_missing_on);
    let is_there = |name: &&str| {
        cluster_state
            .get::<Node>(&Name::of::<Node>(None, name))
            .is_some_and(|node| !is_unavailable(node))
    };
    let names: Vec<&str> = affected.filter(is_there).take(MAX_NAMED_NODES).collect();
    if names.is_empty() { String::new() } else { format!(", such as {}", names.join(", ")) }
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
}
