//! Logs health changes as they happen, so that a new user can see the node working.

use std::time::Duration;

use futures_util::future::join_all;
use model::{HealthStatus, Millis, ShardId, WallTime};
use raft::{Change, ChangeKind, ReadError, Shards};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::info;

/// The maximum number of log lines per shard and second. Further changes are only counted.
const MAX_LINES_PER_SECOND: u32 = 20;
const PAGE_SIZE: usize = 256;
/// While changes are only counted, they are read this often instead of after every log entry.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Older changes are not logged. A node sees them late while it catches up.
const MAX_CHANGE_AGE: Millis = Millis::from_secs(60);

/// Logs health transitions until `stop` is cancelled.
pub(super) async fn transitions(shards: Shards, stop: CancellationToken) {
    let followed = shards.shard_ids().map(|shard| {
        let following =
            tasks::supervised("health-log", &shards, move |shards| follow(shards, shard));
        stop.run_until_cancelled(following)
    });
    join_all(followed).await;
}

async fn follow(shards: &Shards, shard: ShardId) {
    let mut position = shards.cursor().shards.get(&shard).copied().unwrap_or_default();
    let mut applied = shards.applied(shard);
    let mut limiter = LogRateLimiter { second: Instant::now(), lines: 0, suppressed: 0 };
    loop {
        applied.borrow_and_update();
        let page = match shards.declarations(shard, position, PAGE_SIZE) {
            Ok(page) => page,
            // The changes have expired and are too old to log; skip to the current position.
            Err(ReadError::Gone) => {
                position = shards.cursor().shards.get(&shard).copied().unwrap_or_default();
                match applied.changed().await {
                    Ok(()) => continue,
                    Err(_) => return,
                }
            }
            Err(_) => return,
        };
        position = page.upto;
        let news = page.changes.iter().filter(|change| change.kind == ChangeKind::Transition);
        for change in news.filter(|change| is_recent(change, shards.now())) {
            limiter.log(change);
        }
        if limiter.suppressed > 0 && !page.more && !page.changes.is_empty() {
            raft::next_poll(BUSY_POLL_INTERVAL).await;
        }
        if !page.more && applied.changed().await.is_err() {
            return;
        }
    }
}

fn is_recent(change: &Change, now: WallTime) -> bool {
    now.since(change.row.resource.state.health_since) < MAX_CHANGE_AGE
}

struct LogRateLimiter {
    second: Instant,
    lines: u32,
    suppressed: u32,
}

impl LogRateLimiter {
    fn log(&mut self, change: &Change) {
        if self.second.elapsed() >= Duration::from_secs(1) {
            if self.suppressed > 0 {
                info!(
                    changes = self.suppressed,
                    "further health changes were not logged because of the rate limit"
                );
            }
            *self = Self { second: Instant::now(), lines: 0, suppressed: 0 };
        }
        if self.lines >= MAX_LINES_PER_SECOND {
            self.suppressed += 1;
            return;
        }
        self.lines += 1;
        let resource = &change.row.resource;
        let from = change.previous.unwrap_or(HealthStatus::Unknown);
        let (to, reason) = (resource.status(), resource.state.health.reason());
        let separator = if reason.is_empty() { "" } else { ": " };
        info!(shard = %change.row.shard, "{} {from} → {to}{separator}{reason}", resource.id());
    }
}
