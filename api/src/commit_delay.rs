//! Aligns concurrent batches of observations, so that they share log entries, fsyncs and messages to sinks.
//!
//! A batch spreads over all shards, and the entry in each costs more than its one or two observations.
//!
//! Invariant: a batch waits only if another is in progress, as with PostgreSQL's `commit_delay` and `commit_siblings`.

use std::{ops::Range, sync::Arc, time::Duration};

/// The longest wait. At 5,000 observations per second, each of 16 shards gets about five per entry.
const MAX_DELAY: Duration = Duration::from_millis(15);
/// A smaller batch causes few entries, and a larger one fills its entries alone.
const DELAYED_SIZES: Range<usize> = 8..128;

/// Counts the batches in progress, as references.
#[derive(Default)]
pub(crate) struct CommitDelay(Arc<()>);

impl CommitDelay {
    /// Waits until a batch of this size may start. The batch is in progress until the result is dropped.
    pub(crate) async fn enter(&self, observations: usize) -> Option<Arc<()>> {
        let has_siblings = Arc::strong_count(&self.0) > 1;
        let in_progress = DELAYED_SIZES.contains(&observations).then(|| Arc::clone(&self.0))?;
        if has_siblings {
            raft::next_poll(MAX_DELAY).await;
        }
        Some(in_progress)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_medium_batch_waits_and_only_beside_another() {
        let delay = CommitDelay::default();
        let waits = |size| delay.enter(size).now_or_never().is_none();
        let other = delay.enter(25).await;
        assert_eq!([1, 25, 256].map(waits), [false, true, false]);
        drop(other);
        assert!(!waits(25));
    }
}
