//! Runs the scrape jobs and remote write of the latest settings.
//!
//! Invariant: a reload does not interrupt a job or a receiver whose entry is unchanged.

use std::{collections::HashMap, sync::Arc};

use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::debug;

use crate::{History, MonitorJob, Settings, Shared, forward, scrape};

/// The keys that [`History::configure`] applies. The others require a restart.
pub const RELOADABLE_KEYS: &[&str] =
    &["scrape_configs", "remote_write", "external", "log_stores", "otlp", "prometheus_config_file"];

impl History {
    /// Applies the [`RELOADABLE_KEYS`] of new settings.
    pub fn configure(&self, settings: Settings) {
        self.0.reloaded.send_replace(Arc::new(settings));
    }

    /// Replaces the jobs of all monitors.
    pub fn set_monitors(&self, jobs: Vec<MonitorJob>) {
        *self.0.monitors.lock() = jobs;
        self.0.reloaded.send_modify(|_| ());
    }
}

impl Shared {
    pub(crate) fn current_settings(&self) -> Arc<Settings> {
        Arc::clone(&self.reloaded.borrow())
    }
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let (mut changes, mut running) = (shared.reloaded.subscribe(), Running::default());
    loop {
        let settings = Arc::clone(&changes.borrow_and_update());
        running.update_jobs(&shared, &settings);
        running.update_receivers(&shared, &settings);
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Dropping an entry stops its task.
#[derive(Default)]
struct Running {
    /// By name.
    jobs: HashMap<String, watch::Sender<Arc<scrape::Job>>>,
    /// By definition. A changed receiver resumes at the position that is stored under its name.
    receivers: HashMap<u128, DropGuard>,
}

impl Running {
    fn update_jobs(&mut self, shared: &Arc<Shared>, settings: &Settings) {
        let mut previous = std::mem::take(&mut self.jobs);
        let monitors = shared.monitors.lock();
        for job in settings.scrape_configs.iter().chain(monitors.iter().map(|job| &job.0)) {
            let sender = previous.remove(&job.name).unwrap_or_else(|| {
                debug!(job = job.name, "starting a scrape job");
                let (sender, jobs) = watch::channel(Arc::new(job.clone()));
                let state = (Arc::clone(shared), jobs);
                shared.threads.supervise("history-scrape-job", state, |(shared, jobs)| {
                    scrape::run(shared, jobs)
                });
                sender
            });
            if sender.borrow().definition != job.definition {
                debug!(job = job.name, "a scrape job has changed");
                sender.send_replace(Arc::new(job.clone()));
            }
            self.jobs.insert(job.name.clone(), sender);
        }
    }

    fn update_receivers(&mut self, shared: &Arc<Shared>, settings: &Settings) {
        let wanted = Vec::from_iter(settings.receivers());
        self.receivers.retain(|known, _| wanted.iter().any(|one| one.definition == *known));
        for receiver in wanted {
            self.receivers.entry(receiver.definition).or_insert_with(|| {
                let removed = CancellationToken::new();
                let state = (Arc::clone(shared), Arc::new(receiver.clone()));
                let task = shared.shards.while_leader(
                    "history-remote-write",
                    &removed,
                    state,
                    forward::lead,
                );
                shared.threads.spawn(task);
                removed.drop_guard()
            });
        }
    }
}
