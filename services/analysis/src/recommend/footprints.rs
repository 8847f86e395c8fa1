//! The part of its cluster that a workload's requests reserve, from which a change of them is priced.

use std::collections::BTreeMap;

use analysis::{DAY, rightsizing::Workload};
use model::ResourceId;
use serde::{Deserialize, Serialize};

use super::{QuantityChange, Scan, finite, workloads::Observed};
use crate::reader::Interrupted;

/// Several times the nodes that Kubernetes supports in a cluster.
const MAX_NODES: usize = 50_000;

/// A workload's current pods, and the size of their cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Footprint {
    /// The cluster's name.
    pub cluster: String,
    pods: usize,
    capacity: Capacity,
    /// These end before the others start, so their requests are not added to the pod's.
    init_containers: Vec<String>,
}

/// The allocatable amounts of a cluster, averaged over the last day.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Capacity {
    millicores: f64,
    bytes: f64,
}

/// The allocatable CPU or memory of one node, and the period in which it existed.
#[derive(Clone, Copy)]
struct Allocatable {
    amount: f64,
    first_seen: i64,
    last_seen: i64,
}

impl Footprint {
    /// Returns the fraction of the cluster's cost that a change frees; negative for an increase. The amounts are in
    /// millicores or bytes. As in the cost statement, CPU and memory each stand for half of the cost.
    #[must_use]
    pub fn freed(&self, container: &str, field: &str, from: Option<u64>, to: u64) -> f64 {
        if self.init_containers.iter().any(|name| name == container) {
            return 0.0;
        }
        let capacity = match field {
            "requests.cpu" => self.capacity.millicores,
            "requests.memory" => self.capacity.bytes,
            _ => return 0.0,
        };
        // A container without a request reserves nothing.
        let per_pod = from.unwrap_or(0) as f64 - to as f64;
        per_pod * self.pods as f64 / capacity / 2.0
    }

    pub(super) fn freed_by(&self, changes: &[QuantityChange]) -> f64 {
        changes.iter().map(|one| self.freed(&one.container, &one.field, one.from, one.to)).sum()
    }
}

/// Returns the footprints by resource. CronJobs have none, because their pods reserve nothing between runs.
pub(super) fn read(
    scan: &Scan<'_>,
    workloads: &[Observed],
) -> Result<BTreeMap<ResourceId, Footprint>, Interrupted> {
    let capacities = capacities(scan)?;
    let footprint = |observed: &Observed| {
        let Workload { cluster, namespace, kind, name } = &observed.workload;
        let id = scan.existing(&format!("{kind}:{cluster}:{namespace}:{name}"))?;
        let init = observed.containers.iter().filter(|(_, container)| container.is_init);
        let footprint = Footprint {
            cluster: cluster.clone(),
            pods: observed.current_pods.len(),
            capacity: *capacities.get(cluster)?,
            init_containers: init.map(|(name, _)| name.clone()).collect(),
        };
        Some((id, footprint))
    };
    let lasting = workloads.iter().filter(|one| one.is_complete && one.workload.kind != "cronjob");
    Ok(lasting.filter_map(footprint).collect())
}

fn capacities(scan: &Scan<'_>) -> Result<BTreeMap<String, Capacity>, Interrupted> {
    let cores = mean_totals(scan, "cpu")?;
    let memory = mean_totals(scan, "memory")?;
    let both = cores.into_iter().filter_map(|(cluster, cores)| {
        let bytes = *memory.get(&cluster)?;
        Some((cluster, Capacity { millicores: cores * 1_000.0, bytes }))
    });
    Ok(both.collect())
}

/// Returns the mean allocatable amount of `cpu` or `memory`, by cluster.
fn mean_totals(scan: &Scan<'_>, resource: &str) -> Result<BTreeMap<String, f64>, Interrupted> {
    // By name, because a source and kube-state-metrics can both report a node.
    let mut clusters = BTreeMap::<String, BTreeMap<String, Allocatable>>::new();
    let mut count = 0;
    scan.read(
        "kube_node_status_allocatable",
        &[("resource", resource)],
        DAY,
        |labels, samples| {
            count += 1;
            if count <= MAX_NODES
                && let Some((first_seen, _)) = finite(samples).next()
                && let Some((last_seen, amount)) = finite(samples).next_back()
            {
                let nodes = clusters.entry(labels.get("cluster").to_owned()).or_default();
                let found = Allocatable { amount, first_seen, last_seen };
                let node = nodes.entry(labels.get("node").to_owned()).or_insert(found);
                node.first_seen = node.first_seen.min(first_seen);
                node.last_seen = node.last_seen.max(last_seen);
            }
        },
    )?;
    if count > MAX_NODES {
        // A part of the nodes would give too high a price.
        return Ok(BTreeMap::new());
    }
    let totals =
        clusters.into_iter().filter_map(|(cluster, nodes)| Some((cluster, mean_total(&nodes)?)));
    Ok(totals.collect())
}

/// Weights each node by the time for which it existed, because autoscalers replace them.
fn mean_total(nodes: &BTreeMap<String, Allocatable>) -> Option<f64> {
    let start = nodes.values().map(|node| node.first_seen).min()?;
    let end = nodes.values().map(|node| node.last_seen).max()?;
    let area: f64 =
        nodes.values().map(|node| node.amount * (node.last_seen - node.first_seen) as f64).sum();
    (area > 0.0).then(|| area / (end - start) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_requests_of_lasting_containers_free_a_part_of_the_cluster() {
        let footprint = Footprint {
            cluster: "prod".to_owned(),
            pods: 4,
            capacity: Capacity { millicores: 8_000.0, bytes: 1_024.0 },
            init_containers: vec!["seed".to_owned()],
        };
        assert_eq!(footprint.freed("app", "requests.cpu", Some(1_500), 500), 0.25);
        assert_eq!(footprint.freed("app", "requests.memory", None, 64), -0.125);
        assert_eq!(footprint.freed("app", "limits.memory", Some(128), 64), 0.0);
        assert_eq!(footprint.freed("seed", "requests.cpu", Some(1_500), 500), 0.0);
    }

    #[test]
    fn a_node_counts_for_the_time_in_which_it_existed() {
        let node = |name: &str, last_seen| {
            (name.to_owned(), Allocatable { amount: 4.0, first_seen: 0, last_seen })
        };
        assert_eq!(mean_total(&[node("a", 100), node("b", 25)].into()), Some(5.0));
        assert_eq!(mean_total(&[node("a", 0)].into()), None);
    }
}
