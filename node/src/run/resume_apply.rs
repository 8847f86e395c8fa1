//! Completes a `config apply` whose node stopped partway, so that every shard gets the active configuration.

use std::{sync::Arc, time::Duration};

use raft::{ConfigApplyParams, NewConfig, Shards};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::reload::Reloader;
use crate::config::cluster_wide;

/// The polling interval. A normal apply finishes within this time.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Polls for an interrupted apply until `stop` is cancelled.
pub(super) async fn finish(shards: Shards, reloader: Arc<Reloader>, stop: CancellationToken) {
    tasks::supervised("config-resume", (), |()| poll(&shards, &reloader, &stop)).await;
}

async fn poll(shards: &Shards, reloader: &Reloader, stop: &CancellationToken) {
    let mut was_incomplete = false;
    while stop.run_until_cancelled(sleep(POLL_INTERVAL)).await.is_some() {
        let is_incomplete = shards.has_unfinished_config();
        if is_incomplete && was_incomplete {
            match reapply(shards, reloader).await {
                Ok(version) => info!(version, "every shard has the configuration now"),
                Err(error) => {
                    warn!("some shards do not have the configuration yet; retrying: {error}");
                }
            }
        }
        was_incomplete = is_incomplete;
    }
}

async fn reapply(shards: &Shards, reloader: &Reloader) -> Result<u64, String> {
    let present = shards.config().await.map_err(|error| error.to_string())?.value;
    let Some(by) = &present.applied_by else { return Ok(present.version) };
    let document = serde_json::from_str(&present.document).map_err(|error| error.to_string())?;
    let read = cluster_wide::read(&document, &reloader.declarations().secrets);
    let read = read.map_err(|problems| match problems.first() {
        Some(first) => format!("{}: {}", first.pointer, first.detail),
        None => "it cannot be read".to_owned(),
    })?;
    // Use the stored digest, even if this version would compute a different one for the document.
    let new = NewConfig {
        digest: &present.digest,
        document: &present.document,
        file: &present.origin,
        resources: &read.resources,
    };
    let applied = ConfigApplyParams { by, replaces: present.version };
    let result = shards.apply_config(new, applied).await.map_err(|error| error.to_string())?;
    Ok(result.map_or_else(|newer| newer, |outcome| outcome.version))
}
