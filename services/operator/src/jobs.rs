//! Builds the scrape jobs of the stored monitors. Every node does this, because every node scrapes.
//!
//! Invariant: a job ends only when its record does. Ending it would mark its series stale and resolve their alerts.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use history::{History, KubernetesApi, MonitorJob};
use parking_lot::Mutex;
use store::Record;
use tokio::{sync::Semaphore, task::spawn_blocking, time::Instant};
use tracing::warn;

use crate::{
    cluster::Clusters,
    monitors::{self, credentials, discoveries},
    object::{Kind, OBJECTS, Object, describe},
    rejections::Rejections,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Jobs are built again after this long, to pick up rotated Secrets.
const REBUILD_INTERVAL: Duration = Duration::from_secs(30);
const MAX_CONCURRENT_BUILDS: usize = 4;

pub(crate) struct Jobs {
    pub(crate) clusters: Arc<Clusters>,
    pub(crate) rejections: Arc<Rejections>,
    history: History,
    /// By the name of the record.
    monitors: Mutex<BTreeMap<String, Monitor>>,
}

#[derive(Default)]
struct Monitor {
    /// The record and the time of the last attempt.
    built: Option<(Record<Object>, Instant)>,
    jobs: Vec<MonitorJob>,
    error: Option<String>,
}

impl Jobs {
    pub(crate) fn new(clusters: Arc<Clusters>, history: History) -> Self {
        Self { clusters, rejections: Arc::default(), history, monitors: Mutex::default() }
    }

    /// Returns why a stored monitor no longer works on this node, and true if its earlier jobs still run.
    pub(crate) fn error(&self, key: &str) -> Option<(String, bool)> {
        self.monitors
            .lock()
            .get(key)
            .and_then(|one| Some((one.error.clone()?, !one.jobs.is_empty())))
    }

    /// Returns the reason for each endpoint of a monitor that has no targets.
    pub(crate) fn without_targets(&self, object: &Object) -> Vec<String> {
        let all = self.monitors.lock();
        let jobs = all.get(&object.record_name()).into_iter().flat_map(|one| &one.jobs);
        let reasons = jobs.zip(monitors::endpoints(object).unwrap_or_default()).filter_map(
            |(job, (at, _))| {
                let reason = monitors::explain(object.kind, self.history.why_no_targets(job)?);
                Some(format!("{at}: {reason}"))
            },
        );
        reasons.collect()
    }

    /// Describes the first failing discovery of a monitor. The targets that it had found are still scraped.
    pub(crate) fn discovery_error(&self, key: &str) -> Option<String> {
        let all = self.monitors.lock();
        let error = all.get(key)?.jobs.iter().find_map(|job| self.history.discovery_error(job))?;
        Some(format!("its discovery fails: {error}"))
    }

    pub(crate) async fn run(&self) {
        let permits = Semaphore::new(MAX_CONCURRENT_BUILDS);
        loop {
            let of_kind = |kind| OBJECTS.records(&self.clusters.shards, &format!("{kind:?}/"));
            let records = Kind::MONITORS.into_iter().flat_map(of_kind);
            let stored: BTreeMap<_, _> =
                records.map(|record| (record.name().to_owned(), record)).collect();
            let removed =
                self.monitors.lock().extract_if(.., |key, _| !stored.contains_key(key)).count();
            let builds = FuturesUnordered::new();
            for (key, record) in stored {
                if !self.is_current(&key, &record) {
                    builds.push(self.rebuild(key, record, &permits));
                }
            }
            if builds.count().await + removed > 0 {
                let jobs = self.monitors.lock().values().flat_map(|one| one.jobs.clone()).collect();
                self.history.set_monitors(jobs);
            }
            raft::next_poll(POLL_INTERVAL).await;
        }
    }

    fn is_current(&self, key: &str, record: &Record<Object>) -> bool {
        let monitors = self.monitors.lock();
        let built = monitors.get(key).and_then(|one| one.built.as_ref());
        built.is_some_and(|(known, at)| known == record && at.elapsed() < REBUILD_INTERVAL)
    }

    async fn rebuild(&self, key: String, record: Record<Object>, permits: &Semaphore) {
        let _permit = permits.acquire().await;
        let jobs = match record.decode() {
            Ok(object) => self.build(&object).await,
            Err(error) => Err(error.to_string()),
        };
        let mut monitors = self.monitors.lock();
        let monitor = monitors.entry(key.clone()).or_default();
        let error = jobs.map(|jobs| monitor.jobs = jobs).err();
        if let Some(reason) = error.as_ref().filter(|_| error != monitor.error) {
            warn!(key, reason, "cannot update the scrape jobs of a monitor");
        }
        (monitor.built, monitor.error) = (Some((record, Instant::now())), error);
    }

    /// Returns one job for each endpoint.
    pub(crate) async fn build(&self, object: &Object) -> Result<Vec<MonitorJob>, String> {
        let cluster = self.clusters.get(&object.source)?;
        let (files, mut jobs) = (&self.history.settings().monitor_files, Vec::new());
        for (index, (at, endpoint)) in monitors::endpoints(object)?.into_iter().enumerate() {
            let mut config =
                monitors::scrape_config(object, (index, endpoint), &cluster.settings.namespaces)?;
            let located = |reason: String| format!("{at}{reason}");
            credentials::add_files(&mut config, (object, endpoint), files).map_err(located)?;
            credentials::add_secrets(&mut config, (object, endpoint), &cluster)
                .await
                .map_err(located)?;
            if object.kind == Kind::ScrapeConfig {
                for entry in discoveries::entries(&object.spec) {
                    let discovery = &mut config[entry.key][entry.index];
                    credentials::add_secrets(discovery, (object, entry.value), &cluster)
                        .await
                        .map_err(|reason| format!("{}{reason}", entry.at))?;
                }
            }
            let api: Arc<dyn KubernetesApi> = Arc::new(self.clusters.handle(&object.source));
            let (source, client) =
                (object.cluster.clone(), Arc::clone(&self.clusters.shared.client));
            let job = spawn_blocking(move || MonitorJob::decode(&config, (&source, &api), &client));
            let job = job.await.map_err(|error| error.to_string())?;
            jobs.push(
                job.map_err(|problems| describe(&format!("{at}: scrape_config"), &problems))?,
            );
        }
        Ok(jobs)
    }
}
