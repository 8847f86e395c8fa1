//! Alerting as a node runs it. The leader of `meta` keeps the [`alerts::Desk`], stores each decision in the log, and
//! only then sends. Every node answers questions from its replica, and leaves notes for the leader.
//!
//! Invariants:
//! - only one node sends stored alerts, and a deposed one can store no attempt;
//! - all work runs on threads of its own, so that a flood of alerts delays no check.

mod ask;
mod forward;
mod health;
mod heartbeat;
mod lead;
mod leader_state;
mod metrics;
mod rules;
mod send;
mod settings;
mod unstored;
mod uptime;
mod watchman;

use std::{io, sync::Arc, time::Duration};

use alerts::Desk;
pub use ask::Trouble;
use history::History;
use model::{Revision, WallTime};
use parking_lot::Mutex;
use raft::Shards;
pub use rules::Evaluations;
pub use settings::{ALERTMANAGER_KEYS, Alertmanager, KEYS, Reading, Settings, files};
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::{Semaphore, watch},
    task::JoinHandle,
    time::Instant,
};
use tokio_util::sync::CancellationToken;
pub use uptime::{Outage, Standing, Summary};

/// How long a stop waits for messages that are under way, so that the next leader need not send them again.
const LAST_WORK: Duration = Duration::from_secs(4);
/// A leader that has stored nothing for so long cannot alert.
const STALL: Duration = Duration::from_secs(30);

/// The alerting of this node. A cheap clone.
#[derive(Clone)]
pub struct Pager(Arc<Shared>);

/// A desk, and the book and settings that it was made of.
type View = (Revision, Arc<Settings>, Arc<Desk>);

struct Shared {
    shards: Shards,
    history: History,
    settings: watch::Sender<Arc<Settings>>,
    handle: Handle,
    running: Mutex<Option<(Runtime, Option<JoinHandle<()>>)>>,
    stop: CancellationToken,
    started: WallTime,
    /// What questions were last answered from.
    view: tokio::sync::Mutex<Option<View>>,
    /// Questions that read much, at once.
    readers: Arc<Semaphore>,
    /// Those of this node, while it leads.
    evaluations: Mutex<Option<Evaluations>>,
    /// When all that was decided was last stored, while this node leads.
    stored: Mutex<Option<Instant>>,
    /// The pages of this node's alerts that cannot be stored.
    unstored: Mutex<Vec<(String, Arc<[u8]>)>>,
    counts: metrics::Counts,
}

impl Pager {
    /// Starts it.
    ///
    /// # Errors
    /// The system has no thread for it.
    pub fn start(shards: Shards, history: History, settings: Settings) -> io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        builder
            .enable_all()
            .thread_name("pager")
            .worker_threads(2)
            .max_blocking_threads(16)
            .thread_stack_size(promql::STACK);
        let runtime = builder.build()?;
        let shared = Arc::new(Shared {
            started: shards.now(),
            shards,
            history,
            settings: watch::Sender::new(Arc::new(settings)),
            handle: runtime.handle().clone(),
            running: Mutex::default(),
            stop: CancellationToken::new(),
            view: tokio::sync::Mutex::default(),
            readers: Arc::new(Semaphore::new(2)),
            evaluations: Mutex::default(),
            stored: Mutex::default(),
            unstored: Mutex::default(),
            counts: metrics::Counts::default(),
        });
        runtime.spawn(
            shared.stop.clone().run_until_cancelled_owned(unstored::run(Arc::clone(&shared))),
        );
        let leading = runtime.spawn(lead::run(Arc::clone(&shared)));
        *shared.running.lock() = Some((runtime, Some(leading)));
        Ok(Self(shared))
    }

    /// Goes by other settings from now on. No alert and no timer is lost by that.
    pub fn configure(&self, mut settings: Settings) {
        self.0.settings.send_modify(|current| {
            settings.retain_removed_channels(current);
            *current = Arc::new(settings);
        });
    }

    /// Alerts while `shortage` describes a lack of memory on this node.
    pub fn watch_memory(&self, shortage: impl Fn() -> Option<String> + Send + 'static) {
        let report = unstored::report_memory(Arc::clone(&self.0), shortage);
        self.0.handle.spawn(self.0.stop.clone().run_until_cancelled_owned(report));
    }

    /// What it goes by.
    #[must_use]
    pub fn settings(&self) -> Arc<Settings> {
        self.0.settings()
    }

    /// When it was started.
    #[must_use]
    pub fn started(&self) -> WallTime {
        self.0.started
    }

    /// Sends nothing more, and waits for what is under way. Questions are still answered.
    pub async fn stop_sending(&self) {
        self.0.stop.cancel();
        let leading = self.0.running.lock().as_mut().and_then(|(_, leading)| leading.take());
        if let Some(leading) = leading {
            // What is left has an unknown outcome.
            let _ = tokio::time::timeout(LAST_WORK, leading).await;
        }
    }

    /// Ends its work, before the groups close.
    pub async fn stop(&self) {
        self.stop_sending().await;
        if let Some((runtime, _)) = self.0.running.lock().take() {
            runtime.shutdown_background();
        }
    }
}

impl Shared {
    fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings.borrow())
    }

    /// True if this node leads, and cannot store what it has decided.
    fn is_stalled(&self) -> bool {
        self.stored.lock().is_some_and(|stored| stored.elapsed() >= STALL)
    }

    fn node_name(&self) -> String {
        let (id, nodes) = (self.shards.node_id(), self.shards.nodes());
        let record = nodes.iter().find(|(other, _)| *other == id);
        record.map_or_else(|| id.to_string(), |(_, record)| record.facts.name.clone())
    }

    /// Does what reads much of the book or of the shards.
    async fn reading<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Trouble> {
        let (turn, shared) = (Arc::clone(&self.readers).acquire_owned().await, Arc::clone(self));
        let done = self.handle.spawn_blocking(move || {
            let _turn = turn;
            work(&shared)
        });
        done.await
            .map_err(io::Error::other)
            .flatten()
            .map_err(|why| Trouble::Unavailable(why.to_string()))
    }
}
