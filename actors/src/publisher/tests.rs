//! Tests of publishers on a real shard, with misbehaving sinks.

mod delegated;
mod failing;
mod restarts;
mod retention;
mod steps;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, FutureExt, join_all, pending, ready};
use kit::sink::{Batch, Connection, EventStamp, SinkError, SinkPosition, SinkProgress, Tail};
use model::{
    Kinds, Offset, Owner, ShardId, WallTime,
    decode::Problems,
    kind::Kind,
    spec::{Defaults, Origin, SpecDecoder},
};
use parking_lot::Mutex;
use raft::{Clock, Options, Precondition, Registration, Shards, SinkCursor, SinkHealth};
use serde_json::json;
use tokio::{task::JoinHandle, time::timeout};
use tokio_util::sync::CancellationToken;

use super::*;

/// Timeout for waiting; long enough for anything on one host.
const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
const SHARD: ShardId = ShardId(0);

async fn one_shard() -> Shards {
    Shards::open(Options::in_memory("home", 1)).await.unwrap()
}

/// Registers resources, which creates one event each.
async fn declare(shards: &Shards, numbers: std::ops::Range<u64>) {
    let all = numbers.map(|n| async move {
        shards.declare(registration(n), None).await.unwrap();
    });
    join_all(all).await;
}

const KINDS: Kinds = Kinds::new(&[Kind::of::<checks::push::PushCheck>()]);

fn registration(number: u64) -> Registration {
    let declaration = json!({
        "type": "ENDPOINT", "name": format!("r{number}"), "check": {"push": {"ttl": "1h"}},
    });
    let decoder = SpecDecoder {
        kinds: KINDS,
        defaults: &Defaults::default(),
        origin: Origin::Config,
        node: "n1",
        region: None,
        secrets: &std::collections::BTreeSet::new(),
    };
    let spec = decoder.decode(&declaration, "", None, &Problems::default()).unwrap();
    Registration { spec, owner: Owner::Config, precondition: Precondition::None }
}

async fn head(shards: &Shards) -> u64 {
    shards.outbox(SHARD, Offset(0), 0).await.unwrap().head.0
}

/// Returns once the sink's cursor is at the outbox's head.
async fn caught_up(shards: &Shards, sink: &str) {
    let mut applied = shards.applied(SHARD);
    let reached = async {
        loop {
            applied.borrow_and_update();
            let cursor = shards.sink_cursor(SHARD, sink).map(|cursor| cursor.offset.0);
            if cursor == Some(head(shards).await) {
                return;
            }
            applied.changed().await.unwrap();
        }
    };
    timeout(WAIT_TIMEOUT, reached).await.expect("the sink catches up");
}

fn publisher(shards: &Shards, sink: Arc<dyn EventSink>) -> Publisher {
    Publisher {
        shards: shards.clone(),
        shard: SHARD,
        monitor: Arc::new(SinkMonitor::new(sink.as_ref())),
        sink,
        metrics: PublishMetrics::default(),
        from_start: true,
    }
}

/// A running publisher.
struct Running {
    monitor: Arc<SinkMonitor>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Running {
    fn start(publisher: Publisher) -> Self {
        let (monitor, stop) = (Arc::clone(&publisher.monitor), CancellationToken::new());
        let task = tokio::spawn(publisher.run(stop.clone()));
        Self { monitor, stop, task }
    }

    async fn stop(self) {
        self.stop.cancel();
        timeout(WAIT_TIMEOUT, self.task).await.expect("the publisher stops").unwrap();
    }

    /// Aborts the publisher as if the process were killed.
    async fn kill(self) {
        self.task.abort();
        assert!(self.task.await.unwrap_err().is_cancelled());
    }

    /// Waits until the sink's health satisfies the predicate.
    async fn until(&self, wanted: impl Fn(&SinkHealth) -> bool) -> SinkHealth {
        let reached = async {
            loop {
                let health = self.monitor.health();
                if wanted(&health) {
                    return health;
                }
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        timeout(WAIT_TIMEOUT, reached).await.expect("the expected health is reached")
    }
}

/// The behaviour of the next call to a [`MemorySink`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Behavior {
    #[default]
    Good,
    /// Fails without storing anything.
    Failing,
    /// Stores everything, but fails anyway.
    LosesReceipts,
    /// Stores half of the batch and then fails.
    TakesHalf,
    /// Never responds.
    Hanging,
    /// Fails to report its position.
    Unreadable,
}

/// An in-memory sink with configurable failures that records its calls.
#[derive(Default)]
struct MemorySink {
    behavior: Mutex<Behavior>,
    batches: Mutex<Vec<Batch>>,
    tails: AtomicU64,
    /// The event that the sink reports as its last.
    last: Mutex<Option<EventStamp>>,
    /// The highest offset that it received before a reset.
    offset_before_reset: AtomicU64,
}

impl MemorySink {
    fn set(&self, behavior: Behavior) {
        *self.behavior.lock() = behavior;
    }

    /// The offsets of all events, in the order of their arrival.
    fn offsets(&self) -> Vec<u64> {
        let batches = self.batches.lock();
        batches.iter().flat_map(|batch| &batch.events).map(|event| event.offset.0).collect()
    }

    fn gaps(&self) -> Vec<(u64, u64)> {
        let batches = self.batches.lock();
        batches.iter().filter_map(|batch| batch.gap).map(|gap| (gap.from.0, gap.to.0)).collect()
    }

    /// Drops the events after an offset.
    fn truncate(&self, to: u64) {
        self.batches.lock().retain(|batch| batch.last().is_some_and(|last| last.0 <= to));
    }

    fn held(&self) -> Option<SinkPosition> {
        let last = self.batches.lock().last().and_then(Batch::last);
        last.map(|offset| SinkPosition { offset, position: Some(format!("m{offset}")) })
    }

    fn take(&self, batch: &Batch) -> Result<SinkPosition, SinkError> {
        let behavior = *self.behavior.lock();
        let mut taken = batch.clone();
        if behavior == Behavior::TakesHalf {
            taken.events.truncate(batch.events.len().div_ceil(2));
        }
        if behavior != Behavior::Failing {
            self.batches.lock().push(taken);
        }
        match behavior {
            Behavior::Failing | Behavior::LosesReceipts | Behavior::TakesHalf => Err(unavailable()),
            Behavior::Good | Behavior::Hanging | Behavior::Unreadable => {
                Ok(self.held().expect("the sink has the batch"))
            }
        }
    }
}

fn unavailable() -> SinkError {
    SinkError::Unavailable {
        location: "memory".to_owned(),
        problem: "injected failure".to_owned(),
        remedy: "disable the injection",
    }
}

impl EventSink for MemorySink {
    fn name(&self) -> &str {
        "memory"
    }

    fn kind(&self) -> &'static str {
        "memory"
    }

    fn connect(&self, _: ShardId) -> BoxFuture<'_, Result<Box<dyn Connection + '_>, SinkError>> {
        let connection: Box<dyn Connection + '_> = Box::new(MemoryConnection::to(self));
        ready(Ok(connection)).boxed()
    }
}

/// A connection to a [`MemorySink`].
struct MemoryConnection<'a> {
    sink: &'a MemorySink,
    receipts: VecDeque<Result<SinkPosition, SinkError>>,
}

impl<'a> MemoryConnection<'a> {
    fn to(sink: &'a MemorySink) -> Self {
        Self { sink, receipts: VecDeque::new() }
    }
}

impl Connection for MemoryConnection<'_> {
    fn read<'a>(
        &'a mut self,
        cursor: &'a SinkCursor,
    ) -> BoxFuture<'a, Result<SinkProgress, SinkError>> {
        self.sink.tails.fetch_add(1, Ordering::SeqCst);
        if *self.sink.behavior.lock() == Behavior::Unreadable {
            return ready(Err(unavailable())).boxed();
        }
        let sink_position = self.sink.held();
        let lost = cursor.position.is_some()
            && sink_position
                .as_ref()
                .is_none_or(|sink_position| sink_position.offset < cursor.offset);
        let from_cursor = SinkPosition { offset: cursor.offset, position: cursor.position.clone() };
        let sink_position = match sink_position {
            Some(sink_position) => sink_position,
            None if lost => SinkPosition::default(),
            None => from_cursor,
        };
        let formerly = Offset(self.sink.offset_before_reset.load(Ordering::SeqCst));
        let offset = if formerly == Offset(0) { sink_position.offset } else { formerly };
        let tail = Some(Tail { offset, stamp: *self.sink.last.lock() });
        ready(Ok(SinkProgress { held: sink_position, lost, tail })).boxed()
    }

    fn send<'a>(&'a mut self, batch: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        if *self.sink.behavior.lock() != Behavior::Hanging {
            self.receipts.push_back(self.sink.take(batch));
        }
        ready(Ok(())).boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<SinkPosition, SinkError>> {
        async move {
            match self.receipts.pop_front() {
                Some(receipt) => receipt,
                None => pending().await,
            }
        }
        .boxed()
    }
}

/// A boot clock that the test advances.
#[derive(Default)]
struct ManualClock {
    millis: AtomicU64,
}

impl ManualClock {
    fn advance(&self, days: u64) {
        self.millis.fetch_add(days * 86_400_000, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn wall(&self) -> WallTime {
        WallTime(1_700_000_000_000)
    }

    fn boot(&self) -> u64 {
        1
    }

    fn boot_millis(&self) -> u64 {
        self.millis.load(Ordering::SeqCst)
    }
}
