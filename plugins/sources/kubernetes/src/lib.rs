//! The Kubernetes source: watches a cluster and reports the health of its objects.
//!
//! Each object kind has a module with a type that implements `Kind`, and an entry in `kinds.rs`.
//!
//! Invariant: health depends only on the objects and the time, so it is the same on whichever node the source runs.

mod access;
mod action;
mod annotated_checks;
#[cfg(test)]
mod annotation_tests;
mod api_client;
mod api_error;
mod clock;
mod cluster;
mod conditions;
mod cost;
mod declared;
mod degraded;
mod details;
mod findings;
mod kind;
mod kinds;
mod limits;
mod liveness;
mod metrics;
mod name;
mod object;
mod probe;
mod selection;
mod session;
mod source;
mod state;
#[cfg(test)]
mod testing;
mod times;
mod tolerant;
mod usage;
mod volumes;
mod watch;
mod watch_statuses;

mod autoscalers;
mod claims;
mod events;
mod ingresses;
mod namespaces;
mod nodes;
mod pods;
mod quotas;
mod services;
mod workloads;

use std::sync::Arc;

use kit::{CheckKind, Probe, Prober, Shared, SourceProbe};

pub use self::api_client::{ApiClient, RequestError};
pub use self::{access::find_kubeconfig, action::ACTION};
use self::{declared::Declaration, source::Cluster};
pub(crate) use self::{
    kind::{ApiResource, Evaluation, Kind, Scope},
    name::Name,
    object::Object,
    state::ClusterState,
};

/// The `kubernetes` source kind.
pub const KIND: CheckKind = CheckKind::of::<Kubernetes>();

/// Fuzz targets.
#[doc(hidden)]
pub mod fuzzing {
    pub use super::access::yaml::fuzz as kubeconfig;
}

/// Factory for Kubernetes sources.
struct Kubernetes(Arc<Shared>);

impl Prober for Kubernetes {
    type Check = Declaration;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(
        &self,
        check: Declaration,
        check_context: kit::CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let access = check.access(&self.0, check_context)?;
        let mut cluster =
            Cluster::new(&check_context.spec.name, access, check.settings(check_context)?);
        cluster.exporter = check.exporter(&self.0);
        cluster.series.clone_from(&self.0.series);
        let source = check_context.spec.id.clone();
        cluster.findings =
            self.0.findings.clone().map(|store| findings::Reporter { store, source });
        cluster.state.write().check_kinds = self.0.kinds;
        Ok(Arc::new(SourceProbe::new(Arc::new(cluster), probe::check_source)))
    }
}
