//! Removes the resources of sources that have been deleted. Each shard's leader does this for its shard, so a source
//! needs no shutdown step.

use std::time::Duration;

use model::{ResourceId, ShardId};
use raft::{Consistency, ProposeError, Shards};
use tracing::{info, warn};

use super::run::CHECKPOINTS;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Removes orphans from a shard until dropped.
pub(crate) async fn remove(shards: Shards, shard: ShardId) {
    loop {
        raft::next_poll(POLL_INTERVAL).await;
        for source in shards.local_sources(shard) {
            if shards.local_resource(&source).is_none() && is_gone(&shards, &source).await {
                match drop_source(&shards, shard, &source).await {
                    Ok(()) => info!(%shard, %source, "removed the resources of a deleted source"),
                    Err(error) => {
                        warn!(%shard, %source, %error, "cannot remove the resources of a deleted source; retrying");
                    }
                }
            }
        }
    }
}

/// The checkpoint goes first, because nothing is retried once the shard has dropped the source.
async fn drop_source(
    shards: &Shards,
    shard: ShardId,
    source: &ResourceId,
) -> Result<(), ProposeError> {
    if let Some(checkpoint) = CHECKPOINTS.record(shards, source.as_str()) {
        CHECKPOINTS.swap(shards, source.as_str(), Some(&checkpoint), None).await?;
    }
    shards.drop_source(shard, source.clone()).await
}

/// Uses a linearizable read, because the local replica may lag.
async fn is_gone(shards: &Shards, source: &ResourceId) -> bool {
    let read = shards.get(source, Consistency::Linearizable).await;
    read.is_ok_and(|read| read.value.is_none())
}
