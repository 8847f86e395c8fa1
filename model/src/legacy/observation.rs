//! The encodings of metrics and faults up to version 0.4.0. They are still written while the new fields are empty.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Metrics, Millis, Pairs,
    observation::{Cause, Fault, Step},
    schema_evolution::Legacy,
};

/// The encoding of an `Option<f64>`, with a third tag.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) enum FirstMetric {
    None,
    Some(f64),
    Mark,
}

#[derive(Deserialize)]
pub(crate) struct MetricsRest {
    memory_usage_percent: Option<f64>,
    disk_usage_percent: Option<f64>,
    network_io_bytes_per_sec: Option<f64>,
    pod_count: Option<u64>,
    ready_replicas: Option<u64>,
    extra: Arc<Pairs<f64>>,
}

impl Legacy for Metrics {
    type First = FirstMetric;
    type Rest = MetricsRest;

    fn mark() -> FirstMetric {
        FirstMetric::Mark
    }

    fn from_legacy(first: FirstMetric, rest: MetricsRest) -> Option<Self> {
        let cpu_usage_percent = match first {
            FirstMetric::None => None,
            FirstMetric::Some(value) => Some(value),
            FirstMetric::Mark => return None,
        };
        Some(Self {
            cpu_usage_percent,
            memory_usage_percent: rest.memory_usage_percent,
            disk_usage_percent: rest.disk_usage_percent,
            network_io_bytes_per_sec: rest.network_io_bytes_per_sec,
            pod_count: rest.pod_count,
            ready_replicas: rest.ready_replicas,
            extra: rest.extra,
            facts: None,
        })
    }

    fn fits_legacy(&self) -> bool {
        self.facts.is_none()
    }
}

/// No source gives a fault this name.
const FAULT_MARK: &str = "\0\0";

#[derive(Deserialize)]
pub(crate) struct FaultRest {
    reason: String,
    steps: Vec<Step>,
    lasted: Millis,
    because: Option<Cause>,
}

impl Legacy for Fault {
    type First = Box<str>;
    type Rest = FaultRest;

    fn mark() -> Box<str> {
        FAULT_MARK.into()
    }

    fn from_legacy(name: Box<str>, rest: FaultRest) -> Option<Self> {
        let FaultRest { reason, steps, lasted, because } = rest;
        Some(Self { name, reason, steps, lasted, because, detail: None })
    }

    fn fits_legacy(&self) -> bool {
        self.detail.is_none() && &*self.name != FAULT_MARK
    }
}
