//! Reports to a shard which parents of its resources are down; the parents may be in any shard (SEMANTICS 5).

use std::time::Duration;

use model::ShardId;
use raft::{ParentTracker, Shards};
use tracing::debug;

/// Interval between checks of the parents in the local replicas.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Updates a shard's parent states until dropped.
pub(crate) async fn follow(shards: Shards, shard: ShardId) {
    let mut tracker = ParentTracker::default();
    let mut applied = shards.applied(shard);
    loop {
        applied.mark_unchanged();
        if !shards.has_local_parents(shard) && applied.changed().await.is_err() {
            return;
        }
        let (parents, known) = shards.local_parents(shard);
        let changes = tracker.changes(parents, known, &|id| shards.local_resource(id));
        if !changes.is_empty()
            && let Err(error) = shards.report_parents(shard, changes).await
        {
            debug!(%shard, %error, "cannot update the parent states; retrying");
        }
        raft::next_poll(POLL_INTERVAL).await;
    }
}
