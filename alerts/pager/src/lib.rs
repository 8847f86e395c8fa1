//! Alerting as a node runs it. The leader of `meta` keeps the [`alerts::Desk`], stores each decision in the log, and
//! only then sends. Every node answers questions from its replica, and leaves notes for the leader.
//!
//! Invariants:
//! - only one node sends, and a deposed one can store no attempt;
//! - all work runs on threads of its own, so that a flood of alerts delays no check.

mod ask;
mod forward;
mod health;
mod heartbeat;
mod lead;
mod metrics;
mod rules;
mod settings;
mod uptime;
mod watchman;

use std::{io, sync::Arc, time::Duration};

use alerts::Desk;
pub use ask::Trouble;
pub use health::HEALTH;
use history::History;
use model::{Revision, WallTime};
use parking_lot::Mutex;
use raft::Shards;
pub use rules::Evaluations;
pub use settings::{Alertmanager, Reading, Settings, files, schema};
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::{Semaphore, watch},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;
pub use uptime::{Outage, Standing, Summary};

/// How long a stop waits for messages that are under way, so that the next leader need not send them again.
const LAST_WORK: Duration = Duration::from_secs(4);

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
            counts: metrics::Counts::default(),
        });
        let leading = runtime.spawn(lead::run(Arc::clone(&shared)));
        *shared.running.lock() = Some((runtime, Some(leading)));
        Ok(Self(shared))
    }

    /// Goes by other settings from now on. No alert and no timer is lost by that.
    pub fn configure(&self, settings: Settings) {
        self.0.settings.send_replace(Arc::new(settings));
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
