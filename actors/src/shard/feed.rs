//! Follows a shard's changes and forwards them to its supervisor.

use std::sync::Arc;

use model::{ShardId, cursor::Position};
use ractor::ActorRef;
use raft::{ChangeKind, Shards};
use tokio::sync::Mutex;

use super::message::ShardMessage;

const PAGE_SIZE: usize = 1_024;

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
        if !changes.is_empty() && supervisor.cast(ShardMessage::Changed(changes)).is_err() {
            return;
        }
        *position = page.upto;
        if !page.more && applied.changed().await.is_err() {
            return;
        }
    }
}
