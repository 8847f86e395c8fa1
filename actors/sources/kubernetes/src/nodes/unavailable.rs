//! Identifies nodes that cannot be expected to run DaemonSet pods.

use super::{Node, rules::removal};
use crate::Object;

/// Labels of virtual nodes, where each pod gets its own machine and DaemonSets do not run.
const VIRTUAL: [(&str, &str); 2] =
    [("type", "virtual-kubelet"), ("eks.amazonaws.com/compute-type", "fargate")];

/// Returns true if a node is not ready, being removed or virtual.
pub(crate) fn is_unavailable(node: &Object<Node>) -> bool {
    let is =
        |(label, value): &(&str, &str)| node.labels.get(label).is_some_and(|own| **own == **value);
    let is_ready = node.status.conditions.get_true("Ready").is_some();
    !is_ready || removal(node).is_some() || VIRTUAL.iter().any(is)
}
