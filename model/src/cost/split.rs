//! The inputs for splitting the cost of Kubernetes nodes: the requests of pods, and a month's charges.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Day;

/// The share of pods that request all CPU and memory of one node. A millionth of a daily price is far below a cent.
pub const WHOLE_NODE: u64 = 1_000_000;

/// The requests in a cluster: one sample, or the sum of several. It is stored, so fields cannot change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requests {
    /// The consumers that the machines refer to by index.
    pub consumers: Vec<Consumer>,
    /// The machines, by their id in billing exports.
    pub machines: BTreeMap<String, Machine>,
    /// True if the source ignores some pods, so that the rest of a node is not known to be idle.
    pub is_filtered: bool,
}

/// The pods of a namespace that have the same owner.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Consumer {
    /// The namespace.
    pub namespace: String,
    /// The owner by label, because each bill has its own `owner_tag`.
    pub owners: BTreeMap<String, String>,
}

/// An instance, or a scale set that is billed in place of its instances.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// [`WHOLE_NODE`] for each node and sample.
    pub capacity: u64,
    /// The part of the capacity that each consumer requested.
    pub shares: BTreeMap<usize, u64>,
}

/// The charges of a month that have the same machine, owner, service and currency.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MonthlyCharge {
    /// The machine, if the query named it.
    pub machine: Option<String>,
    /// The value of the owner tag; empty if there is none.
    pub owner: String,
    /// The cloud service.
    pub service: String,
    /// The ISO 4217 currency code.
    pub currency: String,
    /// The amounts.
    pub days: BTreeMap<Day, Amounts>,
}

/// The two amounts of a charge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Amounts {
    /// The amortized cost.
    pub effective: f64,
    /// The invoiced cost.
    pub billed: f64,
}
