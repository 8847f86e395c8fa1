//! Runs queries on the store, with limited concurrency and a memory budget for each.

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

/// Maximum duration of a query, including time in the queue.
pub const QUERY_TIME: Duration = Duration::from_secs(120);
/// Timeout of the read barrier. Dashboards must keep working when there is no leader.
const LEADER: Duration = Duration::from_millis(500);
/// Time to wait for the store to ingest the committed samples.
const FEEDING: Duration = Duration::from_secs(3);
const LOOKBACK: i64 = 300_000;

/// Context passed to a query.
#[derive(Debug)]
pub struct Asking<'a> {
    /// The time series store.
    pub store: &'a Store,
    /// Resource limits of the query.
    pub bounds: Bounds,
    /// Reasons why acknowledged samples may be missing.
    pub warnings: Vec<String>,
}

/// Cancels a query when its caller is dropped.
struct Cancel(Arc<AtomicBool>);

impl Drop for Cancel {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl History {
    /// Runs a query on a blocking thread. The query sees all previously acknowledged samples, or else gets a warning.
    ///
    /// # Errors
    ///
    /// Fails if the store is not open, or the query timed out in the queue.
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
            (is_led, "this node cannot reach a leader: the newest samples may be missing"),
            (
                self.catch_up(FEEDING).await,
                "this node is behind: the newest samples may be missing",
            ),
            (
                self.lacks_since().is_none(),
                "this node was offline and is copying samples from a peer: some are missing",
            ),
        ];
        doubts
            .into_iter()
            .filter(|(is_well, _)| !is_well)
            .map(|(_, doubt)| doubt.to_owned())
            .collect()
    }
}
