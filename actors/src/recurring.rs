//! Moves recurring maintenance windows to their next occurrence while this node leads `meta`.

use std::time::Duration;

use raft::{Leadership, Shards};
use tokio_util::sync::CancellationToken;
use tracing::debug;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs for one term.
pub(crate) async fn lead(shards: Shards, _: Leadership, ended: CancellationToken) {
    ended.run_until_cancelled(advance(&shards)).await;
}

async fn advance(shards: &Shards) {
    loop {
        if let Err(error) = shards.advance_maintenance().await {
            debug!(%error, "cannot advance the recurring maintenance windows; retrying");
        }
        raft::next_poll(POLL_INTERVAL).await;
    }
}
