//! Kubernetes custom resources: `Check` and `MaintenanceWindow`, and the objects of the Prometheus Operator.
//!
//! The node that runs a `kubernetes` source lists the objects, and stores the last valid version of each in `meta`.
//! Checks, windows, scrape jobs and rules all derive from those records.
//!
//! Invariant: a failed list, an invalid edit, a restart or a new leader removes no record.

mod checks;
mod cluster;
mod controller;
mod definitions;
mod jobs;
mod monitors;
mod object;
mod orphans;
mod rejections;
mod report;
mod secrets;
mod source;
mod status;
mod unused;
mod windows;

use std::{collections::HashMap, sync::Arc};

use client::secrets::Secrets;
use history::History;
use kit::{CheckKind, Idle, Probe, Probes, Shared};
use model::{Miss, Owner, ResourceId, ResourceSpec, spec::Origin};
use parking_lot::Mutex;
use raft::Shards;
use tokio_util::sync::CancellationToken;

pub use definitions::definitions;

use crate::{cluster::Clusters, jobs::Jobs, secrets::NamespaceSecrets, source::ExtendedProbe};

const MAX_CACHED_NAMESPACES: usize = 1_000;

/// A node's support for custom resources.
pub struct Operator {
    clusters: Arc<Clusters>,
    jobs: Arc<Jobs>,
    kinds: &'static [CheckKind],
    /// The probe factories that have the Secrets of one namespace, by source and namespace.
    probes: Mutex<HashMap<(ResourceId, String), Probes>>,
}

impl Operator {
    /// Opens no socket and reads no file.
    #[must_use]
    pub fn new(
        shards: Shards,
        history: History,
        shared: Shared,
        kinds: &'static [CheckKind],
    ) -> Self {
        let clusters = Arc::new(Clusters::new(shards, shared));
        let jobs = Arc::new(Jobs::new(Arc::clone(&clusters), history));
        Self { clusters, jobs, kinds, probes: Mutex::default() }
    }

    /// Adds the objects that this node's sources reject to the list of things that are not in force.
    pub fn report_to(&self, pager: &pager::Pager) {
        let rejections = Arc::clone(&self.jobs.rejections);
        pager.watch_not_in_force(move || rejections.list());
    }

    /// Runs the tasks that every node has, until it is dropped.
    pub async fn run(self: Arc<Self>) {
        let shards = &self.clusters.shards;
        let never = CancellationToken::new();
        let jobs = tasks::supervised("operator-jobs", &*self.jobs, Jobs::run);
        let orphans =
            shards.while_leader("operator-orphans", &never, shards.clone(), orphans::lead);
        tokio::join!(jobs, orphans);
    }

    /// Adds custom resources to a `kubernetes` source, and the Secrets of its namespace to a `Check`. Other probes are
    /// returned unchanged.
    pub fn extend(&self, spec: &ResourceSpec, probe: Arc<dyn Probe>) -> Arc<dyn Probe> {
        if spec.check.kind() == cluster::SOURCE_KIND {
            return ExtendedProbe::wrap(spec, probe, &self.jobs);
        }
        if !checks::may_use_secrets(spec) {
            return probe;
        }
        // An API user can choose the id, the labels and the namespace of a resource, but not its owner.
        let row = self.clusters.shards.local_resource(&spec.id);
        let row = row.filter(|row| row.spec.namespace == spec.namespace);
        let own = match row.as_ref().map(|row| &row.identity.owner) {
            Some(Owner::Source(owner)) => self.with_namespace_secrets(spec, owner),
            Some(_) => return probe,
            None => None,
        };
        // `probe` is no fallback, because it has the node's secrets.
        let detail = "the Secrets of this namespace are unavailable".to_owned();
        own.unwrap_or_else(|| Arc::new(Idle { reason: Miss::Secret, detail }))
    }

    fn with_namespace_secrets(&self, spec: &ResourceSpec, source: &str) -> Option<Arc<dyn Probe>> {
        let shared = &self.clusters.shared;
        let key: (ResourceId, String) = (source.parse().ok()?, spec.namespace.clone()?);
        let mut all = self.probes.lock();
        if !all.contains_key(&key) {
            if all.len() >= MAX_CACHED_NAMESPACES {
                all.clear();
            }
            let store = NamespaceSecrets(self.clusters.handle(&key.0), key.1.clone());
            let client = shared.client.with_secrets(Secrets::of_store(Arc::new(store))).ok()?;
            let (series, diagnoses) = (shared.series.clone(), shared.diagnoses.clone());
            let findings = shared.findings.clone();
            let shared = Shared { series, diagnoses, findings, ..Shared::new(client) };
            all.insert(key.clone(), Probes::new(shared, self.kinds));
        }
        Some(all[&key].build(spec, Origin::Api))
    }
}
