//! Runs the controller as part of a `kubernetes` source, which then also declares the resources of `Check` objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, join};
use kit::{
    Probe, ProbeResult,
    source::{Feed, Listener, ResourceLookup, Source},
};
use model::{
    Resource, ResourceId, ResourceSpec,
    cost::{CostQuery, CostReport},
    details::Details,
};
use parking_lot::Mutex;
use tokio::{
    task::yield_now,
    time::{Instant, sleep},
};
use tracing::warn;

use crate::{
    checks,
    cluster::Settings,
    controller::Controller,
    jobs::Jobs,
    object::{Kind, Object},
    report::Report,
    status, windows,
};

const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

type Checks = BTreeMap<ResourceId, Arc<(Object, ResourceLookup)>>;

pub(crate) struct ExtendedProbe(Arc<dyn Probe>, Arc<ExtendedSource>);

struct ExtendedSource {
    inner: Arc<dyn Source>,
    spec: ResourceSpec,
    settings: Settings,
    jobs: Arc<Jobs>,
    /// `None` until this run has read the records.
    checks: Mutex<Option<Checks>>,
    /// The checks of earlier runs, whose objects may be gone.
    inherited: Mutex<BTreeSet<ResourceId>>,
    report: Mutex<Option<Report>>,
}

impl ExtendedProbe {
    /// Also wraps a source without custom resources, which has to remove those that it read before.
    pub(crate) fn wrap(
        spec: &ResourceSpec,
        probe: Arc<dyn Probe>,
        jobs: &Arc<Jobs>,
    ) -> Arc<dyn Probe> {
        let Some(inner) = probe.source() else { return probe };
        let source = ExtendedSource {
            inner,
            spec: spec.clone(),
            settings: Settings::of(spec),
            jobs: Arc::clone(jobs),
            checks: Mutex::default(),
            inherited: Mutex::default(),
            report: Mutex::default(),
        };
        Arc::new(Self(probe, Arc::new(source)))
    }
}

impl Probe for ExtendedProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let result = self.0.run(deadline).await;
            match (result, &*self.1.report.lock()) {
                (ProbeResult::Concluded { outcome, metrics }, Some(report)) => {
                    ProbeResult::Concluded { outcome: report.amend(outcome).sanitized(), metrics }
                }
                (result, _) => result,
            }
        })
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        Some(Arc::clone(&self.1) as _)
    }

    fn details(&self) -> Option<Arc<Details>> {
        self.1.report.lock().as_ref().map(|report| Arc::new(report.details()))
    }
}

impl Source for ExtendedSource {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        *self.checks.lock() = None;
        Box::pin(async move {
            join(self.inner.watch(listener), Box::pin(self.reconcile(listener))).await;
        })
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        let mut found = if checks::is_check(id) { self.check(id) } else { self.inner.lookup(id) };
        match &mut found {
            _ if !self.settings.custom_resources => {}
            ResourceLookup::Present(resource) => {
                windows::label(&mut resource.spec, &self.spec.name);
            }
            ResourceLookup::Checked(spec) => windows::label(spec, &self.spec.name),
            ResourceLookup::Gone | ResourceLookup::Unknown => {}
        }
        found
    }

    fn feeds(&self) -> Vec<Feed> {
        self.inner.feeds()
    }

    fn object_details(&self, id: &ResourceId) -> Option<Details> {
        self.inner.object_details(id)
    }

    fn cost(&self, query: &CostQuery) -> Option<CostReport> {
        self.inner.cost(query)
    }

    fn inherit(&self, rows: &[Arc<Resource>]) {
        let ids = rows.iter().map(|row| row.id()).filter(|id| checks::is_check(id));
        self.inherited.lock().extend(ids.cloned());
        self.inner.inherit(rows);
    }
}

impl ExtendedSource {
    fn check(&self, id: &ResourceId) -> ResourceLookup {
        match &*self.checks.lock() {
            Some(all) => all.get(id).map_or(ResourceLookup::Gone, |check| check.1.clone()),
            None => ResourceLookup::Unknown,
        }
    }

    async fn reconcile(&self, listener: &dyn Listener) {
        let mut controller = Controller::new(&self.spec, &self.settings, &self.jobs);
        loop {
            let mut report = Report::default();
            let outcome = self.pass(&mut controller, listener, &mut report).await;
            report.problems.extend(outcome.err());
            if self.settings.is_enabled() {
                self.publish(report);
            } else if report.problems.is_empty() {
                return;
            }
            sleep(self.spec.interval.as_duration().clamp(MIN_INTERVAL, MAX_INTERVAL)).await;
        }
    }

    async fn pass(
        &self,
        controller: &mut Controller<'_>,
        listener: &dyn Listener,
        report: &mut Report,
    ) -> Result<(), String> {
        let (shards, id) = (&self.jobs.clusters.shards, &self.spec.id);
        let unavailable = |error| format!("cannot read the stored custom resources: {error}");
        shards.meta_barrier().await.map_err(unavailable)?;
        let mut own = Vec::new();
        for kind in Kind::all() {
            match controller.sync(kind, report).await {
                Ok(all) if kind.is_own() => own.extend(all.into_iter().map(|one| (kind, one))),
                Ok(_) => {}
                Err(problem) => report.problems.push(problem),
            }
        }
        shards.meta_barrier().await.map_err(unavailable)?;
        let stored = Kind::MaintenanceWindow.stored(shards, id);
        let windows = windows::reconcile(shards, id, &stored).await;
        self.update_checks(listener).await;
        if self.settings.write_status {
            let written = status::write(&self.jobs.clusters, &self.spec, &own, report).await;
            report.problems.extend(written.err());
        }
        windows
    }

    async fn update_checks(&self, listener: &dyn Listener) {
        let clusters = &self.jobs.clusters;
        let mut previous = self.checks.lock().clone().unwrap_or_default();
        let mut changed = std::mem::take(&mut *self.inherited.lock());
        let mut all = Checks::new();
        for object in Kind::Check.stored(&clusters.shards, &self.spec.id) {
            let id = checks::id(&object);
            let check =
                previous.remove(&id).filter(|known| known.0 == object).unwrap_or_else(|| {
                    changed.insert(id.clone());
                    // A newer node may have accepted a key that this one does not know.
                    let spec = checks::decode(&object, clusters.shared.kinds).map(Box::new);
                    Arc::new((
                        object,
                        spec.map_or(ResourceLookup::Unknown, ResourceLookup::Checked),
                    ))
                });
            all.insert(id, check);
            yield_now().await;
        }
        *self.checks.lock() = Some(all);
        changed.into_iter().chain(previous.into_keys()).for_each(|id| listener.changed(id));
    }

    fn publish(&self, mut report: Report) {
        report.at = self.jobs.clusters.shards.now();
        report.problems.dedup();
        let mut published = self.report.lock();
        let previous = published.take().unwrap_or_default().ignored;
        for (_, new) in report.ignored.iter().filter(|(key, one)| previous.get(*key) != Some(one)) {
            let (source, object, reason) = (&self.spec.name, &new.object, &new.reason);
            warn!(source, kind = ?new.kind, object, reason, "a custom resource is ignored");
        }
        *published = Some(report);
    }
}
