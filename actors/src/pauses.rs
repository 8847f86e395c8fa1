//! Ends the pauses of removed resources while this node leads `meta`. They would mute the next resource with that id.

use std::{error::Error, time::Duration};

use model::pause;
use raft::{Consistency, Leadership, Shards};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info};

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Runs for one term.
pub(crate) async fn lead(shards: Shards, _: Leadership, ended: CancellationToken) {
    while ended.run_until_cancelled(raft::next_poll(POLL_INTERVAL)).await.is_some() {
        if let Some(Err(error)) = ended.run_until_cancelled(end_orphans(&shards)).await {
            debug!(%error, "cannot end the pauses of removed resources; retrying");
        }
    }
}

/// Ends the pauses whose resources no longer exist.
pub(crate) async fn end_orphans(shards: &Shards) -> Result<(), Box<dyn Error + Send + Sync>> {
    // A linearizable read contacts other nodes, which an idle cluster should not.
    let local = shards.local_maintenance();
    let mut resources = local.iter().filter_map(|view| view.window.resource_ids.first());
    if resources.all(|id| shards.local_resource(id).is_some()) {
        return Ok(());
    }
    for view in shards.maintenance().await?.value {
        let Some(id) = view.window.resource_ids.first() else { continue };
        // The local replica may lag, so the shard's leader confirms the removal.
        if view.window.name == pause::window_name(id)
            && shards.local_resource(id).is_none()
            && shards.get(id, Consistency::Linearizable).await?.value.is_none()
            && shards.set_maintenance(&view.window.name, None, None).await?.is_ok()
        {
            info!(resource = %id, "ended the pause of a removed resource");
        }
    }
    Ok(())
}
