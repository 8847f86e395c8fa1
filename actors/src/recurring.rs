//! Moves recurring maintenance windows to their next occurrence while this node leads `meta`.

use std::time::Duration;

use raft::{Role, Shards};
use tracing::debug;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until dropped.
pub(crate) async fn follow(shards: Shards) {
    let mut role = shards.meta_role();
    while role.wait_for(|role| matches!(role, Role::Leader(_))).await.is_ok() {
        if let Err(error) = shards.advance_maintenance().await {
            debug!(%error, "cannot advance the recurring maintenance windows; retrying");
        }
        raft::next_poll(POLL_INTERVAL).await;
    }
}
