//! Writes to the store of `history.external`.
//!
//! | samples | path |
//! |---|---|
//! | scrapes, and the series of checks, sources and agents | this node's disk queue |
//! | remote write and cumulative OTLP | relayed while the sender waits |
//! | [local metrics](is_local_metric), rule results, pushed groups and OTLP deltas | Raft, then forwarded |
//!
//! Invariant: during an [`ExternalPeriod`] the store gets every series, and only a relayed write waits for it.

mod losses;
mod periods;
mod queue;
mod quotas;
mod read_back;
mod recent;
mod relay;
mod reports;
mod send;
mod split;
mod status;
mod watermark;

use std::{path::PathBuf, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{External, History, Shared, failover::Route, settings::RemoteWriteTarget};
pub(crate) use losses::Loss;
pub use periods::ExternalPeriod;
pub use split::is_local_metric;
pub use status::ExternalStatus;
pub(crate) use watermark::{Watermark, journal_watermark};

pub(crate) struct State {
    /// The way to the write endpoint, so that a relayed write benefits from the failover of the queue.
    pub(crate) route: Arc<Route>,
    pub(crate) recent: Mutex<recent::RecentRequests>,
    pub(crate) losses: Mutex<losses::Losses>,
    queue: queue::Queue,
    queued: Notify,
    metadata: Mutex<split::KnownMetadata>,
    confirmation: tokio::sync::Mutex<Option<watermark::Confirmation>>,
    observed: Mutex<status::Observed>,
    peer_reports: Mutex<Vec<reports::Report>>,
}

impl State {
    /// `memory` is the limit of the whole history.
    pub(crate) fn new(queue_directory: PathBuf, memory: usize) -> Self {
        Self {
            route: Arc::default(),
            recent: Mutex::new(recent::RecentRequests::new(memory)),
            losses: Mutex::default(),
            queue: queue::Queue::new(queue_directory),
            queued: Notify::new(),
            metadata: Mutex::default(),
            confirmation: tokio::sync::Mutex::default(),
            observed: Mutex::default(),
            peer_reports: Mutex::default(),
        }
    }
}

impl History {
    /// Returns the external store, once the cluster has switched to it.
    #[must_use]
    pub fn external(&self) -> Option<Arc<External>> {
        self.0.external()
    }
}

impl Shared {
    pub(crate) fn external(&self) -> Option<Arc<External>> {
        self.current_settings().external.clone().filter(|_| !self.external_periods().is_empty())
    }

    /// Returns the start of the current period, if new samples go to the external store.
    pub(crate) fn external_since(&self) -> Option<i64> {
        self.current_settings().external_receiver()?;
        self.external_periods().pop().filter(|last| last.until.is_none()).map(|last| last.from)
    }

    pub(crate) async fn wait_for_switch(&self) {
        while self.external_since().is_none() {
            raft::next_poll(periods::POLL_INTERVAL).await;
        }
    }
}

pub(crate) fn register(shared: &Arc<Shared>) {
    quotas::register(shared);
    reports::register(shared);
}

pub(crate) fn start(shared: &Arc<Shared>) {
    let threads = &shared.threads;
    threads.supervise("history-external", Arc::clone(shared), run);
    threads.spawn(shared.shards.while_leader(
        "history-switch",
        &threads.stop,
        Arc::clone(shared),
        periods::lead,
    ));
}

/// Runs this node's tasks, and restarts them when the section changes.
async fn run(shared: Arc<Shared>) {
    let definition = |receiver: Option<&RemoteWriteTarget>| receiver.map(|one| one.definition);
    let mut changes = shared.reloaded.subscribe();
    loop {
        let settings = shared.current_settings();
        let receiver = settings.external_receiver();
        let work = async {
            let Some(receiver) = receiver else { return send::store_locally(&shared).await };
            shared.wait_for_switch().await;
            let receiver = Arc::new(receiver.clone());
            tokio::join!(
                send::run(&shared, &receiver),
                watermark::monitor(&shared),
                read_back::run(&shared),
                quotas::run(&shared),
                reports::run(&shared)
            );
        };
        tokio::select! {
            () = Box::pin(work) => {}
            _ = changes.wait_for(|new| definition(new.external_receiver()) != definition(receiver)) => {}
        }
    }
}
