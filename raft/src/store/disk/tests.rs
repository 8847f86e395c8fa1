//! Tests which logged and applied writes survive a crash, on both disk implementations.

use std::{
    fs,
    path::Path,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use super::*;

fn put(space: Space, key: u8) -> Batch {
    let mut batch = Batch::default();
    batch.put(space, vec![key], vec![key]);
    batch
}

fn has(disk: &dyn Disk, space: Space, key: u8) -> bool {
    disk.get(space, &[key]).unwrap() == Some(vec![key])
}

/// A disk that can produce its state after a `kill -9`.
trait Killed {
    fn disk(&self) -> &dyn Disk;
    fn after_a_kill(&self) -> Box<dyn Disk>;
}

struct InMemory(MemoryDisk);

impl Killed for InMemory {
    fn disk(&self) -> &dyn Disk {
        &self.0
    }

    fn after_a_kill(&self) -> Box<dyn Disk> {
        self.0.crash();
        let copy = MemoryDisk::new();
        for space in [Space::Log, Space::State] {
            let mut copied = Batch::default();
            let mut visit = |key: &[u8], value: &[u8]| {
                copied.put(space, key.to_vec(), value.to_vec());
                ControlFlow::Continue(())
            };
            self.0.scan(space, &[0], &[255], &mut visit).unwrap();
            copy.write(&copied).unwrap();
        }
        Box::new(copy)
    }
}

struct OnRocks {
    disk: RocksDisk,
    directory: tempfile::TempDir,
}

impl OnRocks {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self { disk: RocksDisk::open(&directory.path().join("live")).unwrap(), directory }
    }
}

impl Killed for OnRocks {
    fn disk(&self) -> &dyn Disk {
        &self.disk
    }

    /// Copies the files while the database is open, so that in-memory data is missing.
    fn after_a_kill(&self) -> Box<dyn Disk> {
        let copy = self.directory.path().join("copy");
        let _ = fs::remove_dir_all(&copy);
        copy_files(&self.directory.path().join("live"), &copy);
        Box::new(RocksDisk::open(&copy).unwrap())
    }
}

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        if entry.file_name() != "LOCK" {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

fn crash_loses_applied_state_but_not_the_log(killed: &dyn Killed) {
    killed.disk().write(&put(Space::Log, 1)).unwrap();
    killed.disk().sync().unwrap();
    killed.disk().write_applied(&put(Space::State, 1)).unwrap();
    assert!(has(killed.disk(), Space::State, 1), "the write is readable immediately");
    let after = killed.after_a_kill();
    assert!(has(after.as_ref(), Space::Log, 1));
    assert!(!has(after.as_ref(), Space::State, 1));
}

fn flushed_state_survives_with_its_log(killed: &dyn Killed) {
    killed.disk().write(&put(Space::Log, 1)).unwrap();
    killed.disk().write_applied(&put(Space::State, 1)).unwrap();
    killed.disk().flush_applied().unwrap();
    killed.disk().write_applied(&put(Space::State, 2)).unwrap();
    let after = killed.after_a_kill();
    assert!(has(after.as_ref(), Space::State, 1));
    assert!(has(after.as_ref(), Space::Log, 1), "the flush also synced the log");
    assert!(!has(after.as_ref(), Space::State, 2));
}

/// Mimics a snapshot installation between two applied writes.
fn logged_state_survives_between_unlogged_writes(killed: &dyn Killed) {
    killed.disk().write_applied(&put(Space::State, 1)).unwrap();
    let mut replaced = put(Space::State, 2);
    replaced.0.insert(0, Write::DeleteRange(Space::State, vec![0], vec![255]));
    killed.disk().write(&replaced).unwrap();
    killed.disk().sync().unwrap();
    killed.disk().write_applied(&put(Space::State, 3)).unwrap();
    let after = killed.after_a_kill();
    assert_eq!([1, 2, 3].map(|key| has(after.as_ref(), Space::State, key)), [false, true, false]);
}

fn check_all(new: impl Fn() -> Box<dyn Killed>) {
    crash_loses_applied_state_but_not_the_log(new().as_ref());
    flushed_state_survives_with_its_log(new().as_ref());
    logged_state_survives_between_unlogged_writes(new().as_ref());
}

#[test]
fn memory_disk_is_recoverable_from_its_log_after_a_crash() {
    check_all(|| Box::new(InMemory(MemoryDisk::new())));
}

#[test]
fn rocksdb_is_recoverable_from_its_log_after_a_crash() {
    check_all(|| Box::new(OnRocks::new()));
}

#[test]
fn closing_the_store_flushes_applied_state() {
    let directory = tempfile::tempdir().unwrap();
    let disk = RocksDisk::open(directory.path()).unwrap();
    disk.write_applied(&put(Space::State, 1)).unwrap();
    drop(disk);
    let disk: Arc<dyn Disk> = Arc::new(RocksDisk::open(directory.path()).unwrap());
    assert!(has(disk.as_ref(), Space::State, 1));
}

#[test]
fn memory_usage_counts_memtables_and_reads_do_not_fill_their_share() {
    const MIB: u64 = 1 << 20;
    let directory = tempfile::tempdir().unwrap();
    let disk = RocksDisk::open(directory.path()).unwrap();
    // 14 MiB, which is less than one memtable and more than the share of blocks.
    for key in 0..224 {
        let mut batch = Batch::default();
        batch.put(Space::State, vec![key], vec![key; 64 << 10]);
        disk.write_applied(&batch).unwrap();
    }
    assert!(disk.memory_usage() >= 14 * MIB, "{}", disk.memory_usage());
    drop(disk);

    let disk = RocksDisk::open(directory.path()).unwrap();
    disk.write(&put(Space::Log, 1)).unwrap();
    assert!(disk.memory_usage() < 4 * MIB, "{}", disk.memory_usage());
    disk.scan(Space::State, &[0], &[u8::MAX], &mut |_, _| ControlFlow::Continue(())).unwrap();
    assert!((4 * MIB..12 * MIB).contains(&disk.memory_usage()), "{}", disk.memory_usage());
}

#[test]
fn a_flush_that_begins_during_another_finishes() {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(RocksDisk::open(directory.path()).unwrap());
    for round in 0..100 {
        let (done, finished) = mpsc::channel();
        let threads = [0, 1, 2].map(|key| {
            let (disk, done) = (Arc::clone(&disk), done.clone());
            thread::spawn(move || {
                // Varies how the flushes overlap.
                thread::sleep(Duration::from_micros(20 * round * u64::from(key)));
                disk.write(&put(Space::Log, key)).unwrap();
                disk.write_applied(&put(Space::State, key)).unwrap();
                done.send(disk.flush_applied()).unwrap();
            })
        });
        for _ in &threads {
            let flushed = finished.recv_timeout(Duration::from_secs(60));
            assert!(matches!(flushed, Ok(Ok(()))), "round {round}: {flushed:?}");
        }
        for thread in threads {
            thread.join().unwrap();
        }
    }
}
