//! SEMANTICS 26: a database that was rolled back behind acknowledged writes.

use std::{collections::BTreeMap, fs};

use openraft::{BasicNode, Membership};

use super::*;
use crate::store::{
    disk::{Batch, Disk, RocksDisk, Space, View},
    identity::Identity,
    keys::{Keys, Kind},
    record::{decode, encode},
    types::{LogEntry, Payload, StoredLogId},
};

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}

/// Prepares a directory whose database is missing the declaration of `b`.
async fn went_back(path: &Path, clock: &Arc<ManualClock>) {
    let shards = Shards::open(on_disk(path, 1, clock)).await.unwrap();
    declare(&shards, "a").await.unwrap();
    shards.close_and_unlock().await;
    copy(&path.join("raft"), &path.join("older"));
    let shards = Shards::open(on_disk(path, 1, clock)).await.unwrap();
    declare(&shards, "b").await.unwrap();
    shards.close_and_unlock().await;
    fs::remove_dir_all(path.join("raft")).unwrap();
    fs::rename(path.join("older"), path.join("raft")).unwrap();
}

fn holds(shards: &Shards, id: &str) -> bool {
    let shard = ShardId(0);
    shards.resources(shard).iter().any(|resource| resource.id().as_str() == id)
}

#[tokio::test]
async fn semantics_26_a_rolled_back_log_is_rejected_until_the_loss_is_accepted() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    went_back(path, &clock).await;
    // A failed start must not write, so the second attempt fails the same way.
    for _ in 0..2 {
        let rejected = Shards::open(on_disk(path, 1, &clock)).await.err().unwrap();
        assert!(matches!(rejected, OpenError::LogWentBackwards { .. }), "{rejected}");
        let text = rejected.to_string();
        assert!(text.contains("lost acknowledged entries"), "{text}");
        assert!(text.contains("--accept-data-loss"), "{text}");
    }
    let accepting = Options { accept_data_loss: true, ..on_disk(path, 1, &clock) };
    let shards = Shards::open(accepting).await.unwrap();
    assert!(holds(&shards, "a") && !holds(&shards, "b"));
    let incarnation = shards.cluster().incarnation;
    assert!(incarnation > 1, "ids of lost events are not used again");
    declare(&shards, "c").await.unwrap();
    shards.close_and_unlock().await;
    let shards = Shards::open(on_disk(path, 1, &clock)).await.unwrap();
    assert!(holds(&shards, "a") && holds(&shards, "c"));
    assert_eq!(shards.cluster().incarnation, incarnation, "the incarnation is stable");
    shards.close().await;
}

#[tokio::test]
async fn semantics_26_an_emptied_database_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    went_back(path, &clock).await;
    fs::remove_dir_all(path.join("raft")).unwrap();
    let rejected = Shards::open(on_disk(path, 1, &clock)).await.err().unwrap();
    assert!(matches!(rejected, OpenError::LogWentBackwards { found: 0, .. }), "{rejected}");
}

/// This happens after a crash between installing a snapshot and purging the log, or before writing an entry that others
/// had committed.
#[tokio::test]
async fn semantics_26_state_ahead_of_its_log_is_not_data_loss() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    let shards = Shards::open(on_disk(path, 1, &clock)).await.unwrap();
    declare(&shards, "a").await.unwrap();
    shards.close_and_unlock().await;
    let disk = RocksDisk::open(&path.join("raft")).unwrap();
    let mut batch = Batch::default();
    for group in 0..=1 {
        let (from, to) = Keys::new(group).all(Kind::Entry);
        batch.delete_range(Space::Log, from, to);
    }
    disk.write(&batch).unwrap();
    disk.sync().unwrap();
    drop(disk);
    let shards = Shards::open(on_disk(path, 1, &clock)).await.unwrap();
    assert!(holds(&shards, "a"));
    declare(&shards, "b").await.unwrap();
    shards.close_and_unlock().await;
    let shards = Shards::open(on_disk(path, 1, &clock)).await.unwrap();
    assert!(holds(&shards, "a") && holds(&shards, "b"));
    shards.close().await;
}

#[tokio::test]
async fn data_loss_cannot_be_accepted_if_there_are_other_voters() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    went_back(path, &clock).await;
    let disk = RocksDisk::open(&path.join("raft")).unwrap();
    let keys = Keys::new(1);
    let (from, to) = keys.all(Kind::Entry);
    let (key, bytes) = disk.last(Space::Log, &from, &to).unwrap().unwrap();
    let StoredLogId { term, index } = decode::<LogEntry>(&key, &bytes).unwrap().id;
    let nodes = BTreeMap::from([1, 2].map(|id| (id, BasicNode::default())));
    let members = Membership::new(vec![[1, 2].into()], nodes).unwrap();
    let id = StoredLogId { term, index: index + 1 };
    let entry = LogEntry { id, payload: Payload::Members((&members).into()) };
    let (mut batch, key) = (Batch::default(), keys.number(Kind::Entry, id.index));
    let bytes = encode(&key, &entry);
    batch.put(Space::Log, key, bytes);
    disk.write(&batch).unwrap();
    disk.sync().unwrap();
    drop(disk);
    let accepting = Options { accept_data_loss: true, ..on_disk(path, 1, &clock) };
    let rejected = Shards::open(accepting).await.err().unwrap();
    assert!(matches!(rejected, OpenError::NotSoleVoter { other: NodeId(2), .. }), "{rejected}");
    assert_eq!(
        Identity::read(path).unwrap().unwrap().cluster_incarnation,
        1,
        "nothing has changed"
    );
}
