//! The publishers of a shard: one task per sink, so that a dead sink does not slow down others.

use model::{Millis, Offset, Sequence, ShardId, ShardTime};
use raft::{Consistency, Shards};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::common::Common;
use crate::publisher::Publisher;

/// A shard counts as new for this long after its first event. The sinks of a new cluster start well within that time.
const NEW_SHARD_AGE: Millis = Millis::from_secs(60);

/// The running publishers. Dropping this stops them in the background.
pub(super) struct Publishers {
    running: JoinSet<()>,
    stop: CancellationToken,
}

impl Publishers {
    pub(super) async fn start(common: &Common, shard: ShardId) -> Self {
        // The sinks of a new shard start at its first event; a sink added later starts at the next event.
        let from_start = is_new(&common.shards, shard).await;
        let stop = CancellationToken::new();
        let mut running = JoinSet::new();
        for publisher in common.sinks.publishers(&common.shards, shard) {
            let publisher = Publisher { from_start, ..publisher };
            let publish = move |stop: CancellationToken| {
                let publisher = publisher.clone();
                async move {
                    // A publisher that always panics must end with its term, too.
                    if !stop.is_cancelled() {
                        publisher.run(stop).await;
                    }
                }
            };
            running.spawn(tasks::supervised("sink-publisher", stop.clone(), publish));
        }
        Self { running, stop }
    }

    /// Makes all publishers send no more events.
    pub(super) fn cancel(&self) {
        self.stop.cancel();
    }

    /// Stops all publishers and waits until their cursors are committed, which [`Publisher::run`] limits.
    pub(super) async fn stop(&mut self) {
        self.cancel();
        while self.running.join_next().await.is_some() {}
    }
}

impl Drop for Publishers {
    fn drop(&mut self) {
        self.cancel();
        self.running.detach_all();
    }
}

/// Returns true if a shard has only just started. The first sink of a cluster that has been running without one does
/// not get earlier events (SEMANTICS 9).
async fn is_new(shards: &Shards, shard: ShardId) -> bool {
    let status = shards.status().into_iter().find(|status| status.shard == shard);
    let Some(status) = status else { return false };
    match first_event_time(shards, shard).await {
        Some(at) => status.time.since(at) < NEW_SHARD_AGE,
        None => status.outbox_head == 0,
    }
}

/// Returns the shard time of the first event; `None` if there is none yet, or if it is no longer stored with an
/// existing resource.
async fn first_event_time(shards: &Shards, shard: ShardId) -> Option<ShardTime> {
    let first = shards.outbox(shard, Offset(0), 1).await.ok()?.events.pop()?;
    let events = shards.events(&first.resource_id, Sequence(0), 1, Consistency::Stale).await;
    let record = events.ok()?.value?.pop()?;
    (record.event.offset == Offset(1)).then_some(record.at)
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    };

    use model::{Owner, WallTime};
    use raft::{Clock, Command, Options, Precondition, Registration, SystemClock};

    use super::*;
    use crate::shard::testing::spec;

    const SHARD: ShardId = ShardId(0);

    /// The system clock, with an offset that the test adds to the boot clock.
    struct OffsetClock {
        clock: SystemClock,
        millis: AtomicU64,
    }

    impl Clock for OffsetClock {
        fn wall(&self) -> WallTime {
            self.clock.wall()
        }

        fn boot(&self) -> u64 {
            self.clock.boot()
        }

        fn boot_millis(&self) -> u64 {
            self.clock.boot_millis() + self.millis.load(Ordering::Relaxed)
        }
    }

    async fn declare(shards: &Shards, id: &str) {
        let (spec, owner) = (spec(id, "127.0.0.1:1"), Owner::Api);
        let registration = Registration { spec, owner, precondition: Precondition::None };
        shards.propose(SHARD, Command::Register(Box::new(registration))).await.unwrap();
    }

    #[tokio::test]
    async fn semantics_9_a_shard_is_new_to_sinks_for_a_minute_after_its_first_event() {
        let clock = Arc::new(OffsetClock { clock: SystemClock::new(), millis: AtomicU64::new(0) });
        let displayed = Arc::clone(&clock) as Arc<dyn Clock>;
        let options = Options { clock: displayed, ..Options::in_memory("t", 1) };
        let shards = Shards::open(options).await.unwrap();
        clock.millis.store(10 * NEW_SHARD_AGE.0, Ordering::Relaxed);
        assert!(is_new(&shards, SHARD).await, "the shard has no event yet");
        declare(&shards, "a").await;
        assert!(is_new(&shards, SHARD).await, "the first event is recent");
        clock.millis.store(11 * NEW_SHARD_AGE.0, Ordering::Relaxed);
        // Shard time advances only with committed commands.
        declare(&shards, "b").await;
        assert!(!is_new(&shards, SHARD).await, "the shard has been running without a sink");
        shards.close().await;
    }
}
