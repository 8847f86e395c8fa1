//! The share of each node that the pods of each namespace and owner request, for the cost statement.
//!
//! Invariant: a cache that is not synced gives no sample, because its nodes would look idle.

use std::collections::{BTreeMap, BTreeSet};

use model::cost::{Consumer, Requests, WHOLE_NODE};

use crate::{
    ClusterState, Name, Object, namespaces::Namespace, nodes::Node, pods::Pod, source::Cluster,
    usage::Amount,
};

/// Google Cloud bills an instance by a number, which is not part of its `providerID`.
pub(crate) const GKE_INSTANCE_ID: &str = "container.googleapis.com/instance_id";

pub(crate) fn sample(cluster: &Cluster, owner_labels: &BTreeSet<String>) -> Option<Requests> {
    let state = cluster.state.read();
    let is_synced =
        state.is_synced::<Node>() && state.is_synced::<Pod>() && state.is_synced::<Namespace>();
    let is_filtered = !cluster.settings.namespaces.is_empty() || cluster.settings.exclude.is_some();
    is_synced.then(|| Requests { is_filtered, ..requests(&state, owner_labels) })
}

fn requests(state: &ClusterState, owner_labels: &BTreeSet<String>) -> Requests {
    let mut requests = Requests::default();
    let mut indexes = BTreeMap::new();
    for node in state.all::<Node>() {
        let machine = requests.machines.entry(billing_id(node)).or_default();
        machine.capacity += WHOLE_NODE;
        let pods = state.referring::<Pod>(&node.name);
        for pod in pods.filter(|pod| pod.node.is_some() && !pod.is_terminal()) {
            let consumer = consumer(pod, state, owner_labels);
            let index = indexes.entry(consumer).or_insert_with_key(|new: &Consumer| {
                requests.consumers.push(new.clone());
                requests.consumers.len() - 1
            });
            let share = share(pod.common.requests, node.status.allocatable);
            *machine.shares.entry(*index).or_default() += share;
        }
    }
    requests
}

fn consumer(pod: &Object<Pod>, state: &ClusterState, owner_labels: &BTreeSet<String>) -> Consumer {
    let name = pod.name.namespace().unwrap_or_default();
    let namespace = state.get::<Namespace>(&Name::of::<Namespace>(None, name));
    let owners = owner_labels.iter().filter_map(|label| {
        let own = pod.labels.get(label).filter(|owner| !owner.is_empty());
        let owner = own.or_else(|| namespace?.labels.get(label))?;
        Some((label.clone(), owner.to_string()))
    });
    Consumer { namespace: name.to_owned(), owners: owners.collect() }
}

/// A bill has one price for an instance, so CPU and memory each stand for half of it.
fn share(requested: Amount, allocatable: Amount) -> u64 {
    let fraction = |part: Option<u64>, whole: Option<u64>| match (part, whole) {
        (Some(part), Some(whole @ 1..)) => part.min(whole) as f64 / whole as f64,
        _ => 0.0,
    };
    let cpu = fraction(requested.nanocores, allocatable.nanocores);
    let memory = fraction(requested.bytes, allocatable.bytes);
    (cpu.midpoint(memory) * WHOLE_NODE as f64).round() as u64
}

/// Returns the id of a node in billing exports, in the form of the cloud sources' `billed_as`.
fn billing_id(node: &Object<Node>) -> String {
    if let Some(number) = node.annotations.get(GKE_INSTANCE_ID) {
        return number.to_string();
    }
    let id = node.spec.provider_id.to_lowercase();
    if let Some(path) = id.strip_prefix("azure://") {
        let parent = path.split_once("/virtualmachines/").map(|(parent, _)| parent);
        let scale_set = parent.filter(|parent| parent.contains("/virtualmachinescalesets/"));
        return scale_set.unwrap_or(path).to_owned();
    }
    let instance = id.rsplit('/').next().filter(|last| !last.is_empty());
    instance.unwrap_or(node.name.short()).to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{named, object};

    #[test]
    fn running_pods_count_for_their_own_team_or_else_that_of_their_namespace() {
        let node = json!({"status": {"allocatable": {"cpu": "4", "memory": "8Gi"}}});
        let mut state = ClusterState::new("prod")
            .with::<Node>(&named(None, "n1", node))
            .with::<Namespace>(&json!({"metadata": {"name": "web", "labels": {"team": "shop"}}}));
        for (name, labels, phase) in [
            ("a", json!({}), "Running"),
            ("b", json!({}), "Pending"),
            ("c", json!({}), "Succeeded"),
            ("d", json!({"team": "ads"}), "Running"),
        ] {
            let container = json!({"resources": {"requests": {"cpu": "1", "memory": "1Gi"}}});
            state = state.with::<Pod>(&json!({
                "metadata": {"namespace": "web", "name": name, "labels": labels},
                "spec": {"nodeName": "n1", "containers": [container]},
                "status": {"phase": phase},
            }));
        }
        let sample = requests(&state, &["team".to_owned()].into());
        let shares = sample.machines["n1"].shares.iter();
        let by_team: BTreeMap<_, _> = shares
            .map(|(index, share)| (&sample.consumers[*index].owners["team"], share))
            .collect();
        assert_eq!(json!(by_team), json!({"shop": 375_000, "ads": 187_500}));
    }

    #[test]
    fn nodes_are_named_as_in_the_bill_of_their_cloud() {
        for (provider_id, annotations, expected) in [
            ("aws:///eu-west-1a/i-0a", json!({}), "i-0a"),
            ("gce://shop/europe-west1-b/n1", json!({GKE_INSTANCE_ID: "42"}), "42"),
            ("azure:///s/virtualMachines/A", json!({}), "/s/virtualmachines/a"),
            (
                "azure:///s/virtualMachineScaleSets/Pool/virtualMachines/3",
                json!({}),
                "/s/virtualmachinescalesets/pool",
            ),
        ] {
            let metadata = json!({"name": "n1", "annotations": annotations});
            let node = object(&json!({"metadata": metadata, "spec": {"providerID": provider_id}}));
            assert_eq!(billing_id(&node), expected);
        }
    }
}
