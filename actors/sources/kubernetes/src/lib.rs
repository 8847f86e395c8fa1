//! The Kubernetes source: watches a cluster and reports the health of its objects.
//!
//! Each object kind has a module with a type that implements `Kind`, and an entry in `kinds.rs`.
//!
//! Invariant: health depends only on the objects and the time, so it is the same on whichever node the source runs.

mod access;
mod annotations;
mod checked;
mod clock;
mod cluster;
mod conditions;
mod declared;
mod kind;
mod kinds;
mod lacks;
mod limits;
mod name;
mod object;
mod probe;
mod pulse;
mod reasons;
mod selection;
mod session;
mod sights;
mod source;
#[cfg(test)]
mod testing;
mod times;
mod usage;
mod volumes;
mod watch;
mod world;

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

use kit::{CheckKind, Probe, Prober, Shared};

use self::{declared::Declaration, probe::Overview, source::Cluster};
pub(crate) use self::{
    kind::{Judgement, Kind, Scope, Served},
    name::Name,
    object::Object,
    world::World,
};

/// The `kubernetes` source kind.
pub const KIND: CheckKind = CheckKind::of::<Kubernetes>();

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
        declared: kit::Declared<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let access = check.access(&self.0, declared)?;
        let cluster = Cluster::new(&declared.spec.name, access, check.settings(declared)?);
        cluster.world.write().check_kinds = self.0.kinds;
        Ok(Arc::new(Overview(Arc::new(cluster))))
    }
}
