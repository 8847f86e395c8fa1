//! The history of a node: what feeds its store, mends it, asks it, and sends its samples on.
//!
//! Samples come through the Raft logs: those of resources with their observations, all others as batches in `meta`.
//! Apply writes them into a journal, and each node reads its journal into its own [`series::Store`].
//!
//! Invariants:
//! - a sample is acknowledged once a majority has it in its log;
//! - the journal keeps a sample until the store has sealed it and every receiver has taken it;
//! - all work runs on threads of its own, below the priority of those that decide health.

mod ask;
mod endpoint;
mod feed;
mod forward;
mod keep;
mod mend;
mod metrics;
mod peers;
mod progress;
mod resources;
mod scrape;
mod settings;
mod threads;
mod write;

use std::{
    io,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use raft::Shards;
use series::{Gate, Store};
use tokio::sync::{Notify, watch};
use tracing::error;

pub use ask::{Asking, QUERY_TIME};
pub use endpoint::Endpoint;
pub use resources::{ITEM, PREFIX, label_name};
pub use scrape::TargetState;
pub use settings::{KEYS, Reading, Settings};
use threads::Threads;

/// Why the history cannot do something now. It may a moment later.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unavailable(pub String);

/// Why nothing of a write is known to be stored.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// Sending it again is of no use.
    #[error(transparent)]
    Unreadable(#[from] wire::Fault),
    /// Sending it again does no harm.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// The history of this node. A cheap clone.
#[derive(Clone)]
pub struct History(Arc<Shared>);

/// What the parts of the history share.
struct Shared {
    shards: Shards,
    settings: Settings,
    /// The most bytes of series, head and queries together.
    memory: usize,
    store: OnceLock<Result<Store, String>>,
    gate: Gate,
    threads: Threads,
    /// Up to which index the store has the journal of each group.
    fed: watch::Sender<Vec<u64>>,
    /// Somebody waits for `fed`.
    hurry: Notify,
    counts: metrics::Counts,
    progress: progress::ProgressFile,
    leases: peers::Leases,
    targets: scrape::States,
}

impl History {
    /// Starts it. The store in `directory` is opened in the background, and questions wait for that.
    /// `node_memory` is what the whole node may take.
    ///
    /// # Errors
    /// The system has no thread for it.
    pub fn start(
        shards: Shards,
        settings: Settings,
        directory: PathBuf,
        node_memory: u64,
    ) -> io::Result<Self> {
        let memory = settings.memory.unwrap_or((node_memory / 4).max(settings::LEAST_MEMORY));
        let memory = usize::try_from(memory).unwrap_or(usize::MAX);
        let (applied, me) = (shards.applied_indexes(), shards.node_id());
        let was_member =
            shards.takes_samples() && shards.nodes().iter().any(|(node, _)| *node != me);
        let progress = progress::ProgressFile::read(&directory, &applied, was_member);
        // If this fails, opening the store says why, or the next seal makes up for it.
        let _ = raft::make_private(&directory).and_then(|()| progress.change(|_| ()));
        let sealed = progress.get().sealed.clone();
        let shared = Arc::new(Shared {
            gate: Gate::new(settings.limits(memory / 8 * 3)),
            threads: Threads::start()?,
            fed: watch::Sender::new(sealed),
            store: OnceLock::new(),
            hurry: Notify::new(),
            counts: metrics::Counts::default(),
            progress,
            leases: peers::Leases::default(),
            targets: scrape::States::default(),
            shards,
            settings,
            memory,
        });
        shared.threads.spawn(Arc::clone(&shared).open(directory));
        Ok(Self(shared))
    }

    /// Ends its work, before the groups close. What is not sealed is read from the journal at the next start.
    pub async fn stop(&self) {
        if let Ok(store) = self.0.store() {
            store.close();
        }
        self.0.threads.stop().await;
    }

    /// What it was started with.
    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// Makes one file of each day, which is as small as the history gets.
    ///
    /// # Errors
    /// What the device says.
    pub async fn compact(&self) -> Result<(), Unavailable> {
        self.0.catch_up(QUERY_TIME).await;
        self.0
            .with_store(|shared, store| {
                keep::seal_now(shared, store)?;
                while store.tidy(shared.now(), &shared.policy(store), true)? {}
                Ok(())
            })
            .await
    }
}

impl Shared {
    async fn open(self: Arc<Self>, directory: PathBuf) {
        let open = move |_: &Self| {
            let opened = raft::make_private(&directory).and_then(|()| Store::open(&directory));

            opened.map_err(|error| format!("the history in {} cannot be opened: {error}; mend or delete it, and restart the node", directory.display()))
        };
        let opened = self.blocking(open).await.unwrap_or_else(|why| Err(why.0));
        if let Err(why) = self.store.get_or_init(|| opened) {
            error!("{why}");
        }
        let shared = || Arc::clone(&self);
        self.threads.spawn(feed::run(shared()));
        self.threads.spawn(keep::seal(shared()));
        self.threads.spawn(keep::tidy(shared()));
        self.threads.spawn(keep::tick(shared()));
        self.threads.spawn(mend::run(shared()));
        (0..self.settings.remote_write.len())
            .for_each(|number| self.threads.spawn(forward::run(shared(), number)));
        (0..self.settings.scrape_configs.len())
            .for_each(|number| self.threads.spawn(scrape::run(shared(), number)));
    }

    fn now(&self) -> i64 {
        self.shards.now().0
    }

    fn store(&self) -> Result<&Store, Unavailable> {
        match self.store.get() {
            Some(opened) => opened.as_ref().map_err(|why| Unavailable(why.clone())),
            None => Err(Unavailable("this node is loading its history; try again".to_owned())),
        }
    }

    /// Does what blocks, on a thread for that.
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        let shared = Arc::clone(self);
        self.threads.blocking(move || work(&shared)).await
    }

    async fn with_store<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self, &Store) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Unavailable> {
        self.blocking(|shared| {
            work(shared, shared.store()?).map_err(|error| Unavailable(error.to_string()))
        })
        .await?
    }
}
