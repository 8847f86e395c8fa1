//! Implements [`Source`] for a Kubernetes cluster.

use std::{sync::Arc, time::Duration};

use futures_util::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use kit::{
    series::SeriesStore,
    source::{Feed, Listener, ResourceLookup, Source},
};
use model::{
    Labels, ResourceId,
    cost::{CostQuery, CostReport},
    details::Details,
    selector::Selector,
};
use parking_lot::RwLock;
use tokio::sync::{Semaphore, watch};

use crate::{
    ClusterState, Name,
    access::Access,
    annotated_checks, cluster, details, events,
    findings::Reporter,
    kinds::{self, WatchedKind},
    limits::Limits,
    liveness::LivenessMonitor,
    metrics::Exporter,
    session::{self, Session},
    volumes,
    watch::{MAX_CONCURRENT_LISTS, WatchContext},
    watch_statuses::WatchStatuses,
    workloads::{CustomWorkload, cron_job_of},
};

/// A watched cluster and its cached state.
pub(crate) struct Cluster {
    pub(crate) name: String,
    pub(crate) settings: Settings,
    pub(crate) access: Access,
    pub(crate) state: RwLock<ClusterState>,
    /// The current session; `None` while the API server is unreachable.
    pub(crate) sessions: watch::Sender<Option<Arc<Session>>>,
    /// Writes Prometheus metrics, if they are enabled.
    pub(crate) exporter: Option<Exporter>,
    /// The store for the counters of Events; `None` in a dry run, as is `findings`.
    pub(crate) series: Option<Arc<dyn SeriesStore>>,
    pub(crate) findings: Option<Reporter>,
    /// Divides all intervals and timeouts, to speed up tests.
    pub(crate) speedup: u32,
}

/// Selects what is watched.
#[derive(Debug, Default)]
pub(crate) struct Settings {
    /// Namespaces to watch; empty means all.
    pub(crate) namespaces: Vec<String>,
    /// Objects that match this selector are ignored.
    pub(crate) exclude: Option<Selector>,
    /// The source's check interval.
    pub(crate) interval: Duration,
    pub(crate) limits: Limits,
}

impl Settings {
    pub(crate) fn excludes(&self, labels: &Labels) -> bool {
        self.exclude.as_ref().is_some_and(|exclude| exclude.matches(labels))
    }
}

impl Cluster {
    pub(crate) fn new(name: &str, access: Access, settings: Settings) -> Self {
        let (mut cluster_state, (sessions, _)) = (ClusterState::new(name), watch::channel(None));
        cluster_state.limits.clone_from(&settings.limits);
        cluster_state.is_inside = matches!(access, Access::Inferred) && Access::is_in_pod();
        let cluster_state = RwLock::new(cluster_state);
        Self {
            name: name.to_owned(),
            settings,
            access,
            state: cluster_state,
            sessions,
            exporter: None,
            series: None,
            findings: None,
            speedup: 1,
        }
    }

    /// Notifies the listener of objects that may have changed.
    pub(crate) fn notify<'n>(
        &self,
        listener: &dyn Listener,
        changed: impl IntoIterator<Item = &'n Name>,
    ) {
        let mut has_cluster = false;
        let ids: Vec<ResourceId> = {
            let cluster_state = self.state.read();
            // A CronJob reports on the pods and Events of its Jobs.
            let with_dependents = |name: &Name| {
                let cron_job = cron_job_of(name, &cluster_state);
                [Some(name.clone()), annotated_checks::name_for(name), cron_job]
                    .into_iter()
                    .flatten()
            };
            changed
                .into_iter()
                .inspect(|name| has_cluster |= name.is_cluster())
                .flat_map(with_dependents)
                .map(|name| cluster_state.id(&name))
                .collect()
        };
        // The cluster resource has a feed of its own, whose state changes with it.
        if has_cluster {
            listener.feed_changed();
        }
        ids.into_iter().for_each(|id| listener.changed(id));
    }

    /// Notifies the listener of all objects of a kind, and of the kinds that require it.
    pub(crate) fn notify_all<K: WatchedKind>(&self, listener: &dyn Listener) {
        let cluster_state = self.state.read();
        let needing = kinds::needing(&cluster_state, K::API_RESOURCE.plural);
        let own = cluster_state.all::<K>().map(|object| object.name.clone());
        let referenced = cluster_state.all::<K>().flat_map(K::references);
        let custom = referenced.filter(|name| name.prefix() == CustomWorkload::PREFIX);
        let names: Vec<Name> = own.chain(needing).chain(custom).collect();
        drop(cluster_state);
        self.notify(listener, &names);
    }
}

impl Source for Cluster {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            // Objects cached by a previous run are retained, but are not synced.
            self.state.write().watches = WatchStatuses::default();
            // Another node may have counted Events since then.
            self.state.write().warnings = events::Warnings::default();
            self.sessions.send_replace(None);
            let list_permits = Semaphore::new(MAX_CONCURRENT_LISTS);
            let watch_context =
                WatchContext { cluster: self, listener, list_permits: &list_permits };
            let watches =
                events::follow(&watch_context).into_iter().chain(kinds::watch(&watch_context));
            let watches: FuturesUnordered<_> = watches.collect();
            let watches = async {
                // A new session wakes its waiters in any order, but the kinds must be listed in theirs.
                session::wait_reachable(&mut self.sessions.subscribe()).await;
                watches.collect::<()>().await;
            };
            // Unlike a join, this polls only the task that an event has woken.
            let tasks = FuturesUnordered::new();
            tasks.push(LivenessMonitor::new(self, listener).run().boxed());
            tasks.push(cluster::run(self, listener).boxed());
            tasks.push(volumes::follow(watch_context).boxed());
            tasks.push(watches.boxed());
            if let Some(exporter) = &self.exporter {
                tasks.push(exporter.run(watch_context).boxed());
            }
            if let Some(store) = &self.series {
                tasks.push(events::write_counters(self, &**store).boxed());
            }
            if let Some(reporter) = &self.findings {
                tasks.push(reporter.run(watch_context).boxed());
            }
            tasks.collect::<()>().await;
        })
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        let cluster_state = self.state.read();
        cluster_state.view_by_id(id, cluster_state.now())
    }

    fn object_details(&self, id: &ResourceId) -> Option<Details> {
        details::of(&self.state.read(), id)
    }

    fn cost(&self, query: &CostQuery) -> Option<CostReport> {
        let CostQuery::Requests { owner_labels } = query else { return None };
        Some(CostReport {
            requests: crate::cost::sample(self, owner_labels),
            ..CostReport::default()
        })
    }

    fn feeds(&self) -> Vec<Feed> {
        let cluster_state = self.state.read();
        std::iter::once(cluster::feed(&cluster_state))
            .chain(cluster_state.watches.feeds())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use serde_json::json;

    use super::*;
    use crate::{
        services::{EndpointSlice, Service},
        testing::object,
    };

    #[derive(Default)]
    struct Recorder(Mutex<Vec<ResourceId>>);

    impl Listener for Recorder {
        fn changed(&self, id: ResourceId) {
            self.0.lock().push(id);
        }

        fn feed_changed(&self) {}
    }

    #[test]
    fn dependent_objects_are_reevaluated_when_a_required_kind_syncs() {
        let cluster = Cluster::new("prod", Access::Inferred, Settings::default());
        let service = json!({"metadata": {"name": "shop", "namespace": "web"}});
        cluster.state.write().put(object::<Service>(&service));
        let recorder = Recorder::default();
        cluster.notify_all::<EndpointSlice>(&recorder);
        let ids = ["service:prod:web:shop", "service-check:prod:web:shop"];
        assert_eq!(recorder.0.into_inner(), ids.map(|id| id.parse::<ResourceId>().unwrap()));
    }
}
