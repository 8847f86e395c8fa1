//! SEMANTICS 12: restoring a cluster from a backup.

use std::fs;

use super::*;
use crate::{
    groups::{
        query::{Consistency, GroupBackup},
        restore::{BackupRestorer, RestoreError},
    },
    state::last_change_position,
    store::types::MAX_TERM_JUMP,
};

const SHARDS: u32 = 3;
const NOW: WallTime = WallTime(1_800_000_000_000);

/// Exports all shards, then `meta`.
async fn packed(shards: &Shards) -> Vec<GroupBackup> {
    let mut all = Vec::new();
    for group in shards.shard_ids().map(Some).chain([None]) {
        all.push(shards.export_group(group, Consistency::Linearizable).await.unwrap());
    }
    all
}

fn restore(path: &Path, of: &Shards, parts: &[GroupBackup]) -> Result<u64, RestoreError> {
    let mut backup_restorer =
        BackupRestorer::begin(path, (of.cluster(), of.shard_count()), "n1", NOW)?;
    parts.iter().try_for_each(|part| backup_restorer.add_group(part))?;
    Ok(backup_restorer.finish()?.incarnation)
}

/// Returns all rows and events as text.
async fn dump(shards: &Shards) -> Vec<String> {
    let mut lines = Vec::new();
    for shard in shards.shard_ids() {
        let rows = shards.resources(shard);
        lines.extend(rows.iter().map(|row| format!("{} {:?}", row.id(), row.state.health)));
        let events = shards.outbox(shard, model::Offset(0), 1_000).await.unwrap().events;
        lines.extend(events.iter().map(|event| format!("{event:?}")));
    }
    lines
}

#[tokio::test]
async fn semantics_12_a_restored_cluster_has_a_new_incarnation_and_reuses_no_log_index() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path().join("data"), Arc::new(ManualClock::default()));
    let previous =
        Shards::open(in_memory(SHARDS, Arc::new(MemoryDisk::new()), &clock)).await.unwrap();
    populate(&previous, &clock, 9).await;
    let (parts, before) = (packed(&previous).await, dump(&previous).await);
    parts.iter().for_each(|part| part.verify().unwrap());
    assert_eq!(parts.iter().map(|part| part.contents.resources).sum::<u64>(), 9);
    let position = last_change_position(&previous.resources(ShardId(0))[0]).index;
    populate(&previous, &clock, 9).await;
    let incarnation = restore(&path, &previous, &parts).unwrap();
    assert!(incarnation > previous.cluster().incarnation);
    previous.close().await;

    let restored = Shards::open(on_disk(&path, SHARDS, &clock)).await.unwrap();
    assert_eq!(restored.cluster().incarnation, incarnation);
    assert_eq!(dump(&restored).await, before);
    populate(&restored, &clock, 10).await;
    let after = last_change_position(&restored.resources(ShardId(0))[0]).index;
    assert!(after > position + MAX_TERM_JUMP / 2, "{after} follows {position}");
    let all = dump(&restored).await;
    assert!(all.len() > before.len());
    restored.close_and_unlock().await;
    let restored = Shards::open(on_disk(&path, SHARDS, &clock)).await.unwrap();
    assert_eq!(dump(&restored).await, all, "the state survives a restart");
    restored.close().await;
}

#[tokio::test]
async fn a_failed_restore_leaves_nothing_behind() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path().join("data"), Arc::new(ManualClock::default()));
    let shards = Shards::open(in_memory(1, Arc::new(MemoryDisk::new()), &clock)).await.unwrap();
    populate(&shards, &clock, 3).await;
    let parts = packed(&shards).await;
    let incomplete = restore(&path, &shards, &parts[..1]).unwrap_err();
    assert!(matches!(incomplete, RestoreError::MissingGroup(0)), "{incomplete}");
    assert!(!path.exists());
    fs::create_dir(&path).unwrap();
    for at in [0, parts[0].bytes.len() / 2, parts[0].bytes.len() - 1] {
        let mut damaged = parts.clone();
        damaged[0].bytes[at] ^= 16;
        assert!(damaged[0].verify().is_err(), "byte {at}");
        let rejected = restore(&path, &shards, &damaged).unwrap_err().to_string();
        assert!(rejected.contains("shard 0 cannot be restored"), "{rejected}");
        assert_eq!(
            fs::read_dir(&path).unwrap().count(),
            0,
            "an existing directory is emptied, not removed"
        );
    }
    fs::write(path.join("notes"), "").unwrap();
    let rejected = restore(&path, &shards, &parts).unwrap_err().to_string();
    assert!(rejected.contains("it contains notes"), "{rejected}");
    assert_eq!(fs::read_dir(&path).unwrap().count(), 1);
    fs::remove_file(path.join("notes")).unwrap();

    let node = Shards::open(on_disk(&path, 1, &clock)).await.unwrap();
    let rejected = restore(&path, &shards, &parts).unwrap_err();
    assert!(matches!(rejected, RestoreError::Open(OpenError::InUse(_))), "{rejected}");
    node.close().await;
}

#[tokio::test]
async fn a_node_does_not_start_on_a_restore_that_was_interrupted() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    fs::create_dir(path.join("raft")).unwrap();
    let rejected = Shards::open(on_disk(path, 1, &clock)).await.err().unwrap();
    assert!(rejected.to_string().contains("bellwether backup restore"), "{rejected}");
}
