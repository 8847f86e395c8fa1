//! Relations between resources: discovered dependencies, the impact of an outage, and the root causes of current
//! problems.
//!
//! Invariant: everything is computed on request from this node's replicas and history. Nothing is stored.

pub mod dependencies;
mod graph;
pub mod impact;
pub mod situation;

pub use graph::{Topology, possible_workloads, workload};
