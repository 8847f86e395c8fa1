//! Follows a shard's changes and forwards them to its supervisor.

use std::{sync::Arc, time::Duration};

use model::{ShardId, cursor::Position};
use ractor::ActorRef;
use raft::{ChangeKind, Shards};
use tokio::sync::Mutex;

use super::message::ShardMessage;

const PAGE_SIZE: usize = 1_024;
/// A shard whose health changes thousands of times per second is read only this often. It is too short to notice
/// in the first check of a new resource.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Resumes from `position` after a restart, so that no change is skipped.
pub(super) async fn follow(
    shards: Shards,
    shard: ShardId,
    position: Arc<Mutex<Position>>,
    supervisor: ActorRef<ShardMessage>,
) {
    let mut position = position.lock().await;
    let mut applied = shards.applied(shard);
    loop {
        applied.borrow_and_update();
        let Ok(page) = shards.declarations(shard, *position, PAGE_SIZE) else {
            // Should not happen while this node applies the shard. If it does, reload from the stored rows.
            let _ = supervisor.cast(ShardMessage::Reload);
            return;
        };
        let mut changes = page.changes;
        changes.retain(|change| change.kind != ChangeKind::Updated);
        let transitions = changes.iter().filter(|change| change.kind == ChangeKind::Transition);
        let is_busy = transitions.count() > 1;
        if !changes.is_empty() && supervisor.cast(ShardMessage::Changed(changes)).is_err() {
            return;
        }
        *position = page.upto;
        if is_busy && !page.more {
            raft::next_poll(BUSY_POLL_INTERVAL).await;
        }
        if !page.more && applied.changed().await.is_err() {
            return;
        }
    }
}
