//! Purges the logs periodically. [`super::PurgePolicy`] counts entries, so with it alone a log of large batches
//! would grow to gigabytes, and a quiet one for days.

use std::time::Duration;

use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::{Group, Shared};

const INTERVAL: Duration = Duration::from_secs(600);

/// Starts the task, which runs until the handle is dropped.
pub(crate) fn start(groups: &[Group], shared: &Shared) -> AbortOnDropHandle<()> {
    let groups: Vec<_> = groups.iter().map(|group| group.raft.clone()).collect();
    let space = shared.disk_space.clone();
    let task =
        tasks::supervised("raft-checkpoints", (groups, space), |(groups, space)| async move {
            loop {
                sleep(INTERVAL).await;
                // A purge begins with a flush, which would stop the database if it did not fit.
                if space.as_ref().is_some_and(|space| space.is_full()) {
                    continue;
                }
                for group in &groups {
                    // A snapshot only records the applied index. This fails if consensus has stopped.
                    let _ = group.trigger().snapshot().await;
                }
            }
        });
    AbortOnDropHandle::new(tokio::spawn(task))
}
