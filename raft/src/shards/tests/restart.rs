//! Tests of restarts with a purged log.

use std::time::Duration;

use model::{Sequence, cursor::Position};
use openraft::{async_runtime::WatchReceiver as _, storage::RaftLogStorage};

use super::*;
use crate::{
    group::Group,
    groups::query::{ChangePage, Consistency, CoverageReport, ListQuery},
    store::{
        disk::{Batch, Space},
        keys::{Keys, Kind},
        record::encode,
        snapshot::install_batch,
        types::StoredVote,
    },
};

/// Snapshots a group and purges its whole log.
pub(super) async fn purge(group: &Group) {
    let within = Some(Duration::from_secs(10));
    let last = group.raft.metrics().borrow_watched().last_applied.unwrap();
    group.raft.trigger().snapshot().await.unwrap();
    group.raft.wait(within).snapshot(last, "the snapshot is built").await.unwrap();
    group.raft.trigger().purge_log(last.index).await.unwrap();
    group.raft.wait(within).purged(Some(last), "the log is purged").await.unwrap();
}

#[derive(Debug, PartialEq)]
struct Served {
    rows: Vec<Arc<model::Resource>>,
    changes: Vec<ChangePage>,
    events: Vec<crate::OutboxRecord>,
    coverage: CoverageReport,
}

async fn served(shards: &Shards) -> Served {
    let query = ListQuery { limit: 1_000, ..ListQuery::default() };
    let rows = shards.list(&query).await.unwrap().value.rows;
    let mut changes = Vec::new();
    for shard in shards.shard_ids() {
        let mut page = shards.changes(shard, Position::default(), 10_000).unwrap();
        assert!(!page.more);
        // The new term advances the revision and appears in each row, so ignore both.
        page.upto = Position::default();
        page.changes.iter_mut().for_each(|change| change.row.term = model::Term(0));
        changes.push(page);
    }
    let mut events = Vec::new();
    for row in &rows {
        let id = row.resource.id();
        let some = shards.events(id, Sequence(0), 1_000, Consistency::Linearizable).await.unwrap();
        events.extend(some.value.unwrap());
    }
    let coverage = shards.coverage(Millis::from_secs(3_600), None).await.unwrap().value.unwrap();
    let rows = rows.into_iter().map(|row| row.resource).collect();
    Served { rows, changes, events, coverage }
}

#[tokio::test]
async fn everything_is_served_after_a_snapshot_a_purge_and_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    let shards = Shards::open(on_disk(path, 2, &clock)).await.unwrap();
    populate(&shards, &clock, 40).await;
    for group in &shards.groups().all {
        purge(group).await;
    }
    let before = served(&shards).await;
    assert_eq!(before.rows.len(), 40);
    assert!(before.coverage.coverage.adds_up() && before.events.len() > 80);
    let cursor = shards.cursor();
    shards.close_and_unlock().await;
    for _ in 0..2 {
        let shards = Shards::open(on_disk(path, 2, &clock)).await.unwrap();
        for group in &shards.groups().all {
            let purged = group.log.clone().get_log_state().await.unwrap().last_purged_log_id;
            assert!(purged.is_some_and(|id| id.index >= 3), "{purged:?}");
        }
        assert_eq!(served(&shards).await, before);
        shards.check_cursor(&cursor).await.unwrap();
        shards.close_and_unlock().await;
    }
    let shards = Shards::open(on_disk(path, 2, &clock)).await.unwrap();
    clock.pass(1_000);
    observe(&shards, &"r0".parse().unwrap(), false).await.unwrap();
    let coverage = served(&shards).await.coverage.coverage;
    assert!(coverage.adds_up(), "{coverage:?}");
    shards.close().await;
}

/// Older versions accepted such a vote from any node, after which no election can succeed.
#[tokio::test]
async fn a_stored_vote_with_an_implausible_term_is_reset() {
    let (disk, clock) = (Arc::new(MemoryDisk::new()), Arc::new(ManualClock::default()));
    let open = || Shards::open(in_memory(1, Arc::<MemoryDisk>::clone(&disk), &clock));
    for (round, term) in [u64::MAX, u64::MAX - 1, 1 << 40].into_iter().enumerate() {
        let shards = open().await.unwrap();
        declare(&shards, &format!("r{round}")).await.unwrap();
        shards.close().await;
        for group in 0..2 {
            let key = Keys::new(group).single(Kind::Vote);
            let vote = StoredVote { term, node: 9, committed: round == 0 };
            let mut batch = Batch::default();
            batch.put(Space::Log, key.clone(), encode(&key, &vote));
            disk.write(&batch).unwrap();
        }
    }
    let shards = open().await.unwrap();
    declare(&shards, "last").await.unwrap();
    assert!(leadership(&shards, ShardId(0)).unwrap().term.0 < 1 << 32);
    shards.close().await;
}

/// Snapshots contain only metadata during startup, but never afterwards.
#[tokio::test]
async fn a_running_group_returns_complete_snapshots_after_a_fresh_start_and_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    for start in 0..3 {
        let shards = Shards::open(on_disk(path, 2, &clock)).await.unwrap();
        if start == 0 {
            populate(&shards, &clock, 10).await;
        }
        for group in &shards.groups().all {
            let snapshot = group.raft.get_snapshot().await.unwrap().expect("something is applied");
            let content = install_batch(group.replica.keys, &snapshot.snapshot).unwrap();
            assert!(content.0.len() > 1, "start {start}");
        }
        shards.close_and_unlock().await;
    }
}

#[tokio::test]
async fn a_directory_is_unlocked_only_once_no_task_has_the_database() {
    let directory = tempfile::tempdir().unwrap();
    let clock = Arc::new(ManualClock::default());
    let open = || Shards::open(on_disk(directory.path(), 1, &clock));
    let shards = open().await.unwrap();
    let disk = Arc::clone(shards.groups().meta().replica.store.disk());
    let released = shards.groups().lock.as_ref().unwrap().released.clone();
    shards.close().await;
    drop(shards);
    assert!(matches!(open().await.err(), Some(OpenError::InUse(_))));
    assert!(!released.is_cancelled());

    drop(disk);
    released.cancelled().await;
    open().await.unwrap().close().await;
}
