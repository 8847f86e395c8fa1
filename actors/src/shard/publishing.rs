//! The publishers of a shard: one actor per sink, so that a dead sink does not slow down others.

use std::{sync::Arc, time::Duration};

use model::{Millis, Offset, Sequence, ShardId, ShardTime};
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef, SpawnErr};
use raft::{Consistency, Shards};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{common::Common, message::ShardMessage};
use crate::{publisher::Publisher, sinks::SinkHandle};

/// How long a publisher may take to commit its cursor when its term ends.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// A shard counts as new for this long after its first event. The sinks of a new cluster start well within that time.
const NEW_SHARD_AGE: Millis = Millis::from_secs(60);

/// The publisher actors, in the order of the sinks.
pub(super) struct Publishers {
    actors: Vec<ActorRef<Ended>>,
    from_start: bool,
}

impl Publishers {
    pub(super) async fn start(
        myself: &ActorRef<ShardMessage>,
        common: &Common,
        shard: ShardId,
    ) -> Result<Self, SpawnErr> {
        // The sinks of a new shard start at its first event; a sink added later starts at the next event.
        let from_start = is_new(&common.shards, shard).await;
        let mut actors = Vec::new();
        for sink in common.sinks.iter() {
            actors.push(spawn(myself, common, shard, sink, from_start).await?);
        }
        Ok(Self { actors, from_start })
    }

    pub(super) fn number_of(&self, failed_actor: &ActorCell) -> Option<usize> {
        self.actors.iter().position(|actor| actor.get_id() == failed_actor.get_id())
    }

    pub(super) async fn restart(
        &mut self,
        myself: &ActorRef<ShardMessage>,
        common: &Common,
        shard: ShardId,
        number: usize,
    ) -> Result<(), SpawnErr> {
        if let (Some(actor), Some(sink)) = (self.actors.get_mut(number), common.sinks.get(number)) {
            *actor = spawn(myself, common, shard, sink, self.from_start).await?;
        }
        Ok(())
    }

    /// Stops all publishers and waits until their cursors are committed.
    pub(super) async fn stop(&self) {
        let stopping =
            self.actors.iter().map(|actor| actor.stop_and_wait(None, Some(STOP_TIMEOUT)));
        futures_util::future::join_all(stopping).await;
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

async fn spawn(
    myself: &ActorRef<ShardMessage>,
    common: &Common,
    shard: ShardId,
    handle: &SinkHandle,
    from_start: bool,
) -> Result<ActorRef<Ended>, SpawnErr> {
    let publisher = Publisher {
        shards: common.shards.clone(),
        shard,
        sink: Arc::clone(&handle.sink),
        monitor: Arc::clone(&handle.monitor),
        metrics: common.sinks.metrics().clone(),
        from_start,
    };
    let spawned = Actor::spawn_linked(None, PublisherActor, publisher, myself.get_cell()).await?;
    Ok(spawned.0)
}

/// The publisher's task has ended, which is expected only on a stop.
struct Ended;

struct PublisherActor;

struct Running {
    stop: CancellationToken,
    /// Cancels the task if the actor is killed without `post_stop`, as when its supervisor fails.
    _stopped: DropGuard,
    task: Option<JoinHandle<()>>,
}

impl Actor for PublisherActor {
    type Msg = Ended;
    type State = Running;
    type Arguments = Publisher;

    async fn pre_start(
        &self,
        myself: ActorRef<Ended>,
        publisher: Publisher,
    ) -> Result<Running, ActorProcessingErr> {
        let stop = CancellationToken::new();
        let (stopped, watched) = (stop.clone(), stop.clone());
        let publishing = tokio::spawn(publisher.run(stopped));
        let task = tokio::spawn(async move {
            let _ = publishing.await;
            if !watched.is_cancelled() {
                let _ = myself.cast(Ended);
            }
        });
        let _stopped = stop.clone().drop_guard();
        Ok(Running { stop, _stopped, task: Some(task) })
    }

    async fn handle(
        &self,
        _myself: ActorRef<Ended>,
        _ended: Ended,
        _state: &mut Running,
    ) -> Result<(), ActorProcessingErr> {
        Err("the publisher has crashed".into())
    }

    async fn post_stop(
        &self,
        _myself: ActorRef<Ended>,
        state: &mut Running,
    ) -> Result<(), ActorProcessingErr> {
        state.stop.cancel();
        if let Some(task) = state.task.take() {
            let _ = task.await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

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
