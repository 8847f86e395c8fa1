//! DaemonSets.

use std::time::Duration;

use model::{Labels, Metrics, ResourceType, WallTime, sighting::Fault};
use serde::Deserialize;

use super::{Faults, Workload, replicas::Replicas, template::Metadata};
use crate::{
    Judgement, Kind, Name, Object, Scope, Served, World,
    nodes::{Node, is_away},
    object::nullable,
    pods::Pod,
    selection::Pods,
    times::minutes,
};

/// Re-evaluation interval while pods are unavailable, because node changes do not trigger one.
const AGAIN: Duration = Duration::from_secs(60);
/// Maximum number of nodes named in the reason.
const MOST_NAMED: usize = 3;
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
    const SERVED: Served = Served {
        group: "apps",
        version: "v1",
        kind: "DaemonSet",
        plural: "daemonsets",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "daemonset";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn lags(set: &Object<Self>) -> bool {
        set.status.observed_generation < set.generation
    }

    fn refers(set: &Object<Self>) -> Vec<Name> {
        super::namespace(set).into_iter().collect()
    }

    /// A DaemonSet changes with each of its possibly many pods, and does not affect them.
    fn stirs(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    fn makes(set: &Object<Self>) -> Option<Pods<'_>> {
        set.spec.template.metadata.pods(set.status.desired_number_scheduled)
    }

    fn faults(set: &Object<Self>, world: &World, now: WallTime) -> Faults {
        super::faults(set, world, now)
    }

    fn judge(set: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        super::judge(set, world, now)
    }
}

impl Workload for DaemonSet {
    fn troubles(set: &Object<Self>, world: &World, _now: WallTime) -> Faults {
        if set.status.number_unavailable <= 0 {
            return Faults::default();
        }
        (missing(set, world).into_iter().collect(), Some(AGAIN))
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
            wanted: self.status.desired_number_scheduled,
            ready: self.status.number_ready,
            available: Some(self.status.number_available),
        }
    }

    /// Returns true if the node selector and tolerations allow a pod on this node.
    fn wants(&self, node: &Object<Node>) -> bool {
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
fn missing(set: &Object<DaemonSet>, world: &World) -> Option<Fault> {
    let Status {
        desired_number_scheduled: wanted,
        number_unavailable,
        updated_number_scheduled: updated,
        ..
    } = set.status;
    // A scan is cheaper than an index: there are few DaemonSets, and this runs only while pods are unavailable.
    let away = world.all::<Node>().filter(|node| is_away(node) && set.wants(node)).count();
    let missing = number_unavailable - i32::try_from(away).unwrap_or(i32::MAX);
    if missing <= 0 {
        return None;
    }
    let is_rolling = updated + number_unavailable < wanted;
    let name =
        if is_rolling { format!("missing after {updated} updates") } else { "missing".to_owned() };
    let reason = format!("pod unavailable on {missing} of {wanted} nodes{}", named(set, world));
    Some(Fault::new(&name, reason).warning(minutes(15)))
}

/// Names the first few nodes on which the DaemonSet has a pod that is not ready.
fn named(set: &Object<DaemonSet>, world: &World) -> String {
    let lacking = world.referring::<Pod>(&set.name).filter_map(Object::is_missing_on);
    let is_there = |name: &&str| {
        world.get::<Node>(&Name::of::<Node>(None, name)).is_some_and(|node| !is_away(node))
    };
    let names: Vec<&str> = lacking.filter(is_there).take(MOST_NAMED).collect();
    if names.is_empty() { String::new() } else { format!(", such as {}", names.join(", ")) }
}

#[cfg(test)]
mod tests {
    use model::sighting::Sighting;
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{ago, judged};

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
    fn among_nodes(sent: &Value) -> Sighting {
        let unreachable = json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]);
        let fargate = json!([{"key": "eks.amazonaws.com/compute-type", "value": "fargate", "effect": "NoSchedule"}]);
        let compute = json!({"eks.amazonaws.com/compute-type": "fargate"});
        let world = World::new("prod")
            .with::<Node>(&node("n1", "True", &json!({}), &json!([])))
            .with::<Node>(&node("n2", "Unknown", &json!({}), &unreachable))
            .with::<Node>(&node("fargate-1", "True", &compute, &fargate))
            .with::<DaemonSet>(sent);
        world.judged::<DaemonSet>(&Name::new("daemonset", Some("kube-system"), "log")).0
    }

    #[test]
    fn missing_pods_are_a_warning_after_a_while() {
        let (sighting, again) = judged::<DaemonSet>(&set(2, &json!([])));
        let expected = Fault::new("missing", "pod unavailable on 2 of 10 nodes").warning(minutes(15));
        assert_eq!((sighting.faults, again), (vec![expected], Some(AGAIN)));
        let (well, again) = judged::<DaemonSet>(&set(0, &json!([])));
        assert_eq!((&*well.note, &*well.faults, again), ("10 of 10 available", &[][..], None));
    }

    #[test]
    fn nodes_that_are_away_lack_nothing_if_they_are_wanted() {
        let all = json!([{"operator": "Exists"}]);
        assert_eq!(among_nodes(&set(2, &all)).faults, [], "the unreachable node and the virtual one");
        assert_eq!(among_nodes(&set(3, &all)).faults[0].reason, "pod unavailable on 1 of 10 nodes");
        assert_eq!(among_nodes(&set(1, &json!([]))).faults, [], "the unreachable node");
        let own = among_nodes(&set(2, &json!([])));
        assert_eq!(
            own.faults[0].reason, "pod unavailable on 1 of 10 nodes",
            "the virtual node is not eligible"
        );
    }

    #[test]
    fn a_rollout_may_take_long_if_it_gets_on() {
        let name = |updated| {
            let mut sent = set(1, &json!([]));
            sent["status"]["updatedNumberScheduled"] = json!(updated);
            judged::<DaemonSet>(&sent).0.faults.remove(0).name
        };
        assert_ne!(name(3), name(4));
        assert_eq!(&*name(10), "missing");
        assert_eq!(&*name(9), "missing", "only the missing one is not updated");
    }

    #[test]
    fn a_set_that_no_node_wants_is_well() {
        let sent = json!({"metadata": {"namespace": "gpu", "name": "driver"}, "status": {"desiredNumberScheduled": 0}});
        let (sighting, _) = judged::<DaemonSet>(&sent);
        assert_eq!((&*sighting.note, sighting.faults.is_empty()), ("no eligible nodes", true));
    }
}
