//! SEMANTICS 12: restoring a cluster from a backup.

use std::fs;

use super::*;
use crate::{
    node::{
        query::{Consistency, Packed},
        restore::{RestoreError, Restoring},
    },
    state::place_of,
    store::types::LEAP,
};

const SHARDS: u32 = 3;
const NOW: WallTime = WallTime(1_800_000_000_000);

/// Exports all shards, then `meta`.
async fn packed(shards: &Shards) -> Vec<Packed> {
    let mut all = Vec::new();
    for group in shards.shard_ids().map(Some).chain([None]) {
        all.push(shards.pack(group, Consistency::Linearizable).await.unwrap());
    }
    all
}

fn restore(path: &Path, of: &Shards, parts: &[Packed]) -> Result<u64, RestoreError> {
    let mut restoring = Restoring::begin(path, (of.cluster(), of.shard_count()), "n1", NOW)?;
    parts.iter().try_for_each(|part| restoring.take(part))?;
    Ok(restoring.finish()?.incarnation)
}

/// Returns all rows and events as text.
async fn told(shards: &Shards) -> Vec<String> {
    let mut told = Vec::new();
    for shard in shards.shard_ids() {
        let rows = shards.resources(shard);
        told.extend(rows.iter().map(|row| format!("{} {:?}", row.id(), row.state.health)));
        let events = shards.outbox(shard, model::Offset(0), 1_000).await.unwrap().events;
        told.extend(events.iter().map(|event| format!("{event:?}")));
    }
    told
}

#[tokio::test]
async fn semantics_12_a_restored_cluster_goes_on_in_a_new_life_behind_all_positions_of_the_former()
{
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path().join("data"), Arc::new(ManualClock::default()));
    let former =
        Shards::open(in_memory(SHARDS, Arc::new(MemoryDisk::new()), &clock)).await.unwrap();
    live(&former, &clock, 9).await;
    let (parts, before) = (packed(&former).await, told(&former).await);
    parts.iter().for_each(|part| part.verify().unwrap());
    assert_eq!(parts.iter().map(|part| part.contents.resources).sum::<u64>(), 9);
    let position = place_of(&former.resources(ShardId(0))[0]).index;
    live(&former, &clock, 9).await;
    let life = restore(&path, &former, &parts).unwrap();
    assert!(life > former.cluster().incarnation);
    former.close().await;

    let restored = Shards::open(on_disk(&path, SHARDS, &clock)).await.unwrap();
    assert_eq!(restored.cluster().incarnation, life);
    assert_eq!(told(&restored).await, before);
    live(&restored, &clock, 10).await;
    let after = place_of(&restored.resources(ShardId(0))[0]).index;
    assert!(after > position + LEAP / 2, "{after} follows {position}");
    let all = told(&restored).await;
    assert!(all.len() > before.len());
    restored.close().await;
    drop(restored);
    let restored = Shards::open(on_disk(&path, SHARDS, &clock)).await.unwrap();
    assert_eq!(told(&restored).await, all, "the state survives a restart");
    restored.close().await;
}

#[tokio::test]
async fn what_cannot_be_restored_leaves_nothing_behind() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path().join("data"), Arc::new(ManualClock::default()));
    let shards = Shards::open(in_memory(1, Arc::new(MemoryDisk::new()), &clock)).await.unwrap();
    live(&shards, &clock, 3).await;
    let parts = packed(&shards).await;
    let lacking = restore(&path, &shards, &parts[..1]).unwrap_err();
    assert!(matches!(lacking, RestoreError::Lacks(0)), "{lacking}");
    assert!(!path.exists());
    fs::create_dir(&path).unwrap();
    for at in [0, parts[0].bytes.len() / 2, parts[0].bytes.len() - 1] {
        let mut damaged = parts.clone();
        damaged[0].bytes[at] ^= 16;
        assert!(damaged[0].verify().is_err(), "byte {at}");
        let refused = restore(&path, &shards, &damaged).unwrap_err().to_string();
        assert!(refused.contains("shard 0 cannot be restored"), "{refused}");
        assert_eq!(fs::read_dir(&path).unwrap().count(), 0, "an existing directory is emptied, not removed");
    }
    fs::write(path.join("notes"), "").unwrap();
    let refused = restore(&path, &shards, &parts).unwrap_err().to_string();
    assert!(refused.contains("it contains notes"), "{refused}");
    assert_eq!(fs::read_dir(&path).unwrap().count(), 1);
    fs::remove_file(path.join("notes")).unwrap();

    let node = Shards::open(on_disk(&path, 1, &clock)).await.unwrap();
    let refused = restore(&path, &shards, &parts).unwrap_err();
    assert!(matches!(refused, RestoreError::Open(OpenError::InUse(_))), "{refused}");
    node.close().await;
}

#[tokio::test]
async fn a_node_does_not_start_on_a_restore_that_was_interrupted() {
    let directory = tempfile::tempdir().unwrap();
    let (path, clock) = (directory.path(), Arc::new(ManualClock::default()));
    fs::create_dir(path.join("raft")).unwrap();
    let refused = Shards::open(on_disk(path, 1, &clock)).await.err().unwrap();
    assert!(refused.to_string().contains("bellwether backup restore"), "{refused}");
}
