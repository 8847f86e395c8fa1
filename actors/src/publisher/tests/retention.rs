//! Tests of a sink's start position, and of sinks that fall behind retention.

use model::delivery::Change;
use raft::{Command, SinkChange};

use super::*;

/// A shard whose first events are older than retention.
async fn trimmed() -> Shards {
    let clock = Arc::new(ManualClock::default());
    let options =
        Options { clock: Arc::clone(&clock) as Arc<dyn Clock>, ..Options::in_memory("home", 1) };
    let shards = Shards::open(options).await.unwrap();
    declare(&shards, 0..10).await;
    clock.advance(8);
    declare(&shards, 10..12).await;
    declare(&shards, 12..14).await;
    shards
}

async fn floor(shards: &Shards) -> u64 {
    shards.outbox(SHARD, Offset(0), 0).await.unwrap().floor.0
}

#[tokio::test]
async fn semantics_9_sink_behind_retention_is_broken_then_gets_a_gap_event() {
    let shards = trimmed().await;
    let (floor, head) = (floor(&shards).await, head(&shards).await);
    assert!(floor > 4 && floor < head, "{floor} {head}");
    let sink = Arc::new(MemorySink::default());
    sink.batches.lock().push(kit::testing::batch(0, 1..=3));
    sink.set(Behavior::Failing);
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    running.until(|health| health.state == SinkState::Broken).await;
    sink.set(Behavior::Good);
    caught_up(&shards, "memory").await;
    let health = running.until(|health| health.state == SinkState::Ok).await;
    assert!(health.last_error.unwrap().contains("a gap event"));
    running.stop().await;
    assert_eq!(sink.gaps(), [(4, floor - 1)]);
    assert_eq!(sink.offsets(), (1..=3).chain(floor..=head).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_gap_in_the_file_counts_as_present() {
    let shards = trimmed().await;
    let floor = floor(&shards).await;
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("events.jsonl");
    for _ in 0..2 {
        let settings = sink_file::FileSettings::new("file", &path);
        let file = sink_file::FileSink::open(settings, shards.cluster().clone()).await.unwrap();
        kit::testing::append(&file, &kit::testing::batch(0, 1..=3)).await.unwrap();
        let file = Arc::new(file);
        let running = Running::start(publisher(&shards, Arc::clone(&file) as Arc<dyn EventSink>));
        caught_up(&shards, "file").await;
        running.stop().await;
        file.close().await;
    }
    let text = std::fs::read_to_string(&path).unwrap();
    let gaps: Vec<_> = text.lines().filter(|line| line.contains("gap.v1")).collect();
    assert_eq!(gaps.len(), 1, "{text}");
    assert!(gaps[0].contains(&format!("\"offset\":\"{}\"", floor - 1)), "{}", gaps[0]);
}

#[tokio::test]
async fn new_sink_starts_at_the_next_or_oldest_event_as_configured() {
    let shards = trimmed().await;
    let floor = floor(&shards).await;
    for (from_start, more) in [(true, 100), (false, 200)] {
        let first = if from_start { floor } else { head(&shards).await + 1 };
        let sink = Arc::new(Renamed(MemorySink::default(), format!("from-start-{from_start}")));
        let previous =
            Publisher { from_start, ..publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>) };
        let running = Running::start(previous);
        caught_up(&shards, sink.name()).await;
        running.kill().await;
        declare(&shards, more..more + 2).await;
        let latter = publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>);
        let running = Running::start(Publisher { from_start: false, ..latter });
        caught_up(&shards, sink.name()).await;
        running.stop().await;
        let all: Vec<_> = (first..=head(&shards).await).collect();
        assert_eq!((sink.0.offsets(), sink.0.gaps()), (all, Vec::new()));
    }
}

#[tokio::test]
async fn semantics_10_events_lost_by_the_sink_are_sent_again() {
    let shards = one_shard().await;
    let sink = Arc::new(MemorySink::default());
    for round in 0..2_u64 {
        let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
        declare(&shards, round * 10..round * 10 + 10).await;
        caught_up(&shards, "memory").await;
        running.stop().await;
    }
    let retained = sink.batches.lock()[0].last().unwrap().0;
    sink.truncate(retained);
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    declare(&shards, 20..30).await;
    caught_up(&shards, "memory").await;
    running.stop().await;
    assert_eq!(sink.offsets(), (1..=30).collect::<Vec<_>>());
}

#[tokio::test]
async fn sink_ahead_of_the_shard_is_broken() {
    let shards = one_shard().await;
    declare(&shards, 0..3).await;
    let sink = Arc::new(MemorySink::default());
    sink.batches.lock().push(kit::testing::batch(0, 1..=50));
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    let health = running.until(|health| health.state == SinkState::Broken).await;
    let error = health.last_error.unwrap();
    assert!(error.contains("up to offset 50") && error.contains("ends at 3"), "{error}");
    running.stop().await;
    let cursor = shards.sink_cursor(SHARD, "memory").expect("the shard is new");
    assert_eq!(cursor.offset, Offset(0), "the sink's offset is not stored in the cursor");
}

#[tokio::test]
async fn reset_does_not_hide_a_shard_rollback() {
    let shards = one_shard().await;
    declare(&shards, 0..3).await;
    let sink = Arc::new(MemorySink::default());
    sink.offset_before_reset.store(50, Ordering::SeqCst);
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    let health = running.until(|health| health.state == SinkState::Broken).await;
    running.stop().await;
    let error = health.last_error.unwrap();
    assert!(error.contains("up to offset 50") && error.contains("ends at 3"), "{error}");
    // The same holds after the shard has advanced further and the sink was reset to the latest offset.
    declare(&shards, 3..60).await;
    *sink.last.lock() = Some(EventStamp { id: uuid::Uuid::from_u128(1), time: WallTime(1) });
    let latest = Change::Reset { offset: Offset(60) };
    let change = SinkChange { sink: "memory".to_owned(), from: Offset(0), change: latest };
    shards.propose(SHARD, Command::ChangeSink(change)).await.unwrap();
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    let health = running.until(|health| health.state == SinkState::Broken).await;
    running.stop().await;
    let error = health.last_error.unwrap();
    assert!(error.contains("a different event at offset 50"), "{error}");
    assert_eq!(
        sink.offsets(),
        Vec::<u64>::new(),
        "consumers would discard the events as duplicates"
    );
}

#[tokio::test]
async fn rollback_is_detected_after_the_shard_reaches_the_same_offset() {
    let shards = one_shard().await;
    declare(&shards, 0..5).await;
    let sink = Arc::new(MemorySink::default());
    sink.batches.lock().push(kit::testing::batch(0, 1..=3));
    let third = shards.outbox(SHARD, Offset(2), 1).await.unwrap().events.remove(0);
    let own = EventStamp { id: third.id(shards.cluster()), time: third.time };
    // The n-th event of a resource has the same id before and after a rollback.
    *sink.last.lock() = Some(EventStamp { time: WallTime(third.time.0 - 1), ..own });
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    let health = running.until(|health| health.state == SinkState::Broken).await;
    let error = health.last_error.unwrap();
    assert!(error.contains("a different event at offset 3"), "{error}");
    running.stop().await;
    assert_eq!(sink.offsets(), [1, 2, 3], "no further events are sent");
    *sink.last.lock() = Some(own);
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    caught_up(&shards, "memory").await;
    running.stop().await;
    assert_eq!(sink.offsets(), [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn events_that_the_sink_once_had_are_not_reported_as_lost() {
    let shards = trimmed().await;
    let (floor, head) = (floor(&shards).await, head(&shards).await);
    let sink = Arc::new(MemorySink::default());
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    caught_up(&shards, "memory").await;
    running.stop().await;
    sink.batches.lock().clear();
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    running.until(|_| sink.offsets().last() == Some(&head)).await;
    caught_up(&shards, "memory").await;
    let health = running.until(|health| health.state == SinkState::Ok).await;
    running.stop().await;
    assert_eq!((sink.gaps(), health.last_error), (vec![(1, floor - 1)], None));
}

#[tokio::test]
async fn semantics_9_unresponsive_sink_of_a_new_shard_starts_at_its_first_event() {
    let shards = one_shard().await;
    let sink = Arc::new(MemorySink::default());
    sink.set(Behavior::Hanging);
    let running = Running::start(publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>));
    let begun = async {
        while shards.sink_cursor(SHARD, "memory").is_none() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(WAIT_TIMEOUT, begun).await.expect("the cursor is created");
    declare(&shards, 0..5).await;
    running.kill().await;
    // For the next leader, the shard is no longer new.
    sink.set(Behavior::Good);
    let publisher = publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>);
    let running = Running::start(Publisher { from_start: false, ..publisher });
    caught_up(&shards, "memory").await;
    running.stop().await;
    assert_eq!(sink.offsets(), (1..=5).collect::<Vec<_>>());
}

#[tokio::test]
async fn semantics_9_new_sink_gets_events_created_while_it_is_unreadable() {
    let shards = one_shard().await;
    declare(&shards, 0..3).await;
    let sink = Arc::new(MemorySink::default());
    sink.set(Behavior::Unreadable);
    let publisher = publisher(&shards, Arc::clone(&sink) as Arc<dyn EventSink>);
    let running = Running::start(Publisher { from_start: false, ..publisher });
    running.until(|health| health.last_error.is_some()).await;
    declare(&shards, 3..6).await;
    sink.set(Behavior::Good);
    caught_up(&shards, "memory").await;
    running.stop().await;
    assert_eq!(sink.offsets(), [4, 5, 6]);
}

/// A sink under another name.
struct Renamed(MemorySink, String);

impl EventSink for Renamed {
    fn name(&self) -> &str {
        &self.1
    }

    fn kind(&self) -> &'static str {
        self.0.kind()
    }

    fn connect(
        &self,
        shard: ShardId,
    ) -> BoxFuture<'_, Result<Box<dyn Connection + '_>, SinkError>> {
        self.0.connect(shard)
    }
}
