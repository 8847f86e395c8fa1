//! Writes the resources that a source discovers to the shards, while this node leads the source's own shard.
//!
//! Each shard has a lane with one batch in flight, so a shard that is down delays only its own resources. A batch
//! contains only differences from the shard's state, so a restart that finds nothing new writes nothing.
//!
//! Invariant: once a lane of a later run has started on a shard, the shard rejects batches from earlier runs.

mod lane;
mod limit;
mod missing;
pub(crate) mod orphans;
mod pacer;
mod pending;
mod recheck;
mod run;
mod staged;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use kit::source::Source;
use model::ResourceId;
use raft::Shards;
use tokio::{task::JoinSet, time::sleep};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::{Instrument, debug, error, warn};

use lane::Lane;
use limit::Limit;
use pending::Pending;
use run::Run;

/// Delay before restarting a source that has ended, which only an error can cause.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// Starts feeding. Stops when the returned guard is dropped.
pub fn start(shards: Shards, id: ResourceId, source: Arc<dyn Source>) -> DropGuard {
    let stop = CancellationToken::new();
    tasks::spawn_supervised(
        "source-feeder",
        &stop,
        (shards, id, source),
        |(shards, id, source)| async move {
            loop {
                feed(&shards, &id, &source).await;
                sleep(RESTART_DELAY).await;
            }
        },
    );
    stop.drop_guard()
}

/// Runs a source once: until a later run, on any node, replaces it, or until it crashes.
pub async fn feed(shards: &Shards, id: &ResourceId, source: &Arc<dyn Source>) {
    let epoch = match shards.start_source(id.clone()).await {
        Ok(epoch) => epoch,
        Err(error) => return warn!(source = %id, %error, "cannot start the source yet; retrying"),
    };
    debug!(source = %id, epoch, "starting a run of the source");
    let pending = Arc::new(Pending::new(shards.clone()));
    let limit = Limit::of(shards, id).map(Arc::new);
    // Dropping the set aborts all tasks.
    let mut parts = JoinSet::new();
    for shard in shards.shard_ids() {
        let mut lane = Lane::new(shards.clone(), (id.clone(), epoch), shard, Arc::clone(source));
        lane.limit.clone_from(&limit);
        let pending = Arc::clone(&pending);
        parts.spawn(async move { lane.run(&pending).await }.in_current_span());
    }
    let source = Arc::clone(source);
    let run = Run::new(shards.clone(), (id.clone(), epoch), pending);
    parts.spawn(async move { source.watch(&run).await }.in_current_span());
    if let Some(Err(crash)) = parts.join_next().await {
        error!(source = %id, %crash, "source crashed; restarting it");
    }
}
