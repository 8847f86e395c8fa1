//! Copies maintenance windows that a shard is missing from the `meta` group (SEMANTICS 18).
//!
//! A new window is proposed to every shard immediately; this catches up the shards that did not respond then.

use std::time::Duration;

use model::ShardId;
use raft::Shards;
use tokio::time::sleep;
use tracing::warn;

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Samples change `meta` many times per second, and each change would wake this task in every shard.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Catches up at the start of the term and whenever `meta` changes.
pub(super) async fn follow(shards: Shards, shard: ShardId) {
    let mut moved = shards.meta_applied();
    loop {
        moved.borrow_and_update();
        while let Err(error) = shards.catch_up_maintenance(shard).await {
            warn!(%shard, %error, "cannot copy the maintenance windows to this shard; retrying");
            sleep(RETRY_DELAY).await;
        }
        raft::next_poll(POLL_INTERVAL).await;
        if moved.changed().await.is_err() {
            return;
        }
    }
}
