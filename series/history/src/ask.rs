//! Questions to the store: a few at a time, each with its share of the memory.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use promql::Bounds;
use series::Store;
use tokio::time::timeout;

use crate::{History, Shared, Unavailable};

/// The longest that a query may take, waiting included.
pub const QUERY_TIME: Duration = Duration::from_secs(120);
/// How long a question waits for the leader to say what is committed. Dashboards must work without one.
const LEADER: Duration = Duration::from_millis(500);
/// How long it waits for the store to have that.
const FEEDING: Duration = Duration::from_secs(3);
const LOOKBACK: i64 = 300_000;

/// What a question works with.
#[derive(Debug)]
pub struct Asking<'a> {
    /// The samples.
    pub store: &'a Store,
    /// What it may take.
    pub bounds: Bounds,
    /// Why samples that were acknowledged may be missing.
    pub warnings: Vec<String>,
}

/// Ends a query when its caller goes away.
struct Cancel(Arc<AtomicBool>);

impl Drop for Cancel {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl History {
    /// Runs a question on a thread that may block. It sees all that was acknowledged before, or is told that it may not.
    ///
    /// # Errors
    /// The store is not open, or other questions kept it from its turn.
    pub async fn ask<T: Send + 'static>(
        &self,
        patience: Duration,
        question: impl FnOnce(Asking<'_>) -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        self.0.ask(patience, question).await
    }
}

impl Shared {
    pub(crate) async fn ask<T: Send + 'static>(
        self: &Arc<Self>,
        patience: Duration,
        question: impl FnOnce(Asking<'_>) -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        let (patience, cancel) = (patience.min(QUERY_TIME), Cancel(Arc::default()));
        let bytes = self.memory / 2 / self.threads.width;
        let bounds = Bounds {
            bytes,
            deadline: Instant::now() + patience,
            cancelled: Arc::clone(&cancel.0),
            lookback: LOOKBACK,
        };
        let warnings = self.level().await;
        let turn = timeout(patience, Arc::clone(&self.threads.queries).acquire_owned()).await;
        let turn = turn.map_err(|_| Unavailable("query timed out in query queue".to_owned()))?;
        self.blocking(move |shared| {
            let _turn = turn;
            Ok(question(Asking { store: shared.store()?, bounds, warnings }))
        })
        .await?
    }

    async fn level(&self) -> Vec<String> {
        let is_led = matches!(timeout(LEADER, self.shards.meta_barrier()).await, Ok(Ok(())));
        let doubts = [
            (is_led, "this node has no word of a leader: the newest samples may be missing"),
            (
                self.catch_up(FEEDING).await,
                "this node is behind: the newest samples may be missing",
            ),
            (
                self.lacks_since().is_none(),
                "this node was away and is copying samples from another: some are missing",
            ),
        ];
        doubts
            .into_iter()
            .filter(|(is_well, _)| !is_well)
            .map(|(_, doubt)| doubt.to_owned())
            .collect()
    }
}
