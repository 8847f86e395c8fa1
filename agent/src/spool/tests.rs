//! Tests of the spool on a real file system.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use link::{
    protocol::{Record, SeriesReport, Status},
    spool::{MAX_MEMORY_BYTES, MAX_READ_ATTEMPTS, block},
};
use model::{Metrics, Outcome, ResourceId, WallTime, agent::LateResult};
use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};

use super::{Batch, Spool};

pub(crate) fn result(id: i64, has_passed: bool) -> Record {
    Record::Result(LateResult {
        resource: ResourceId::from_natural("host:a"),
        at: WallTime(id),
        outcome: if has_passed { Outcome::passed() } else { Outcome::critical("refused") },
        metrics: Metrics::default(),
    })
}

/// Returns a report of `bytes` hexadecimal digits, which compress to half of that.
pub(crate) fn series(id: i64, bytes: usize) -> Record {
    let mut random = StdRng::seed_from_u64(id as u64);
    let line: String =
        (0..bytes.min(1 << 16) / 16).map(|_| format!("{:016x}", random.next_u64())).collect();
    let report = SeriesReport::Up(line.repeat(bytes.div_ceil(1 << 16)));
    Record::Series { target: Vec::new(), at: WallTime(id), report }
}

pub(crate) fn ids(records: &[Record]) -> Vec<i64> {
    records.iter().map(|record| record.at().0).collect()
}

pub(crate) fn seeded() -> StdRng {
    let seed = mutate::seed();
    writeln!(io::stderr(), "BELLWETHER_SEED={seed}").unwrap();
    StdRng::seed_from_u64(seed)
}

/// Prefers a memory file system, because the tests sync often.
pub(crate) fn directory() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

pub(crate) fn files(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.collect::<BTreeSet<_>>().into_iter().collect()
}

fn drain(spool: &mut Spool) -> Vec<i64> {
    let mut found = Vec::new();
    while let Some(batch) = spool.read() {
        found.extend(ids(&batch.records));
        spool.acknowledge(batch.end);
    }
    found
}

#[test]
fn records_survive_a_restart_and_are_deleted_once_acknowledged() {
    let directory = directory();
    let records = [result(0, true), series(1, 100), result(2, false)];
    Spool::open(directory.path().into(), 1 << 20).append(&records);
    let mut spool = Spool::open(directory.path().into(), 1 << 20);
    assert!(spool.status().spool_bytes > 0);
    assert_eq!(spool.read().unwrap().records, records);
    assert_eq!(drain(&mut spool), [0, 1, 2]);
    assert_eq!((spool.status(), files(directory.path())), (Status::default(), vec![]));
}

#[test]
fn damage_at_any_offset_loses_only_its_block() {
    let directory = directory();
    let mut spool = Spool::open(directory.path().into(), 1 << 20);
    let ends = [0, 1, 2].map(|id| {
        spool.append(&[series(id, 16)]);
        spool.status().spool_bytes as usize
    });
    let path = files(directory.path()).remove(0);
    let intact = fs::read(&path).unwrap();
    let recover = |bytes: &[u8]| {
        fs::write(&path, bytes).unwrap();
        let mut spool = Spool::open(directory.path().into(), 1 << 20);
        (drain(&mut spool), spool.status().dropped_records)
    };
    for offset in 1..intact.len() {
        let block = ends.iter().filter(|end| **end <= offset).count() as i64;
        let mut flipped = intact.clone();
        flipped[offset] ^= 0x10;
        assert_eq!(recover(&flipped), ((0..3).filter(|id| *id != block).collect(), 1));
        let is_torn = !ends.contains(&offset);
        assert_eq!(recover(&intact[..offset]), ((0..block).collect(), is_torn.into()));
    }
}

#[test]
fn a_full_spool_drops_old_series_then_repeated_results_and_counts_them() {
    let directory = directory();
    let mut spool = Spool::open(directory.path().into(), 256 << 10);
    for n in 0..200 {
        spool.append(&[result(2 * n, n != 11), series(2 * n + 1, 4000)]);
        let sizes = files(directory.path()).into_iter().map(|f| f.metadata().unwrap().len());
        assert!(sizes.sum::<u64>() <= 256 << 10);
    }
    let found = drain(&mut spool);
    assert_eq!(found.len() as u64 + spool.status().dropped_records, 400);
    assert!(found.is_sorted() && found.ends_with(&(340..400).collect::<Vec<_>>()), "{found:?}");
    assert!((0..200).all(|n| found.contains(&(2 * n))), "no result is dropped yet: {found:?}");

    for n in 0..330 {
        spool.append(&[result(2 * n, n != 11), series(2 * n + 1, 4000)]);
    }
    let found = drain(&mut spool);
    assert!(found.contains(&22) && found.contains(&24), "the changes remain: {found:?}");
    assert!(!found.contains(&2), "a repeated result is dropped: {found:?}");
}

#[test]
fn an_unwritable_directory_is_reported_bounds_memory_and_recovers() {
    let parent = directory();
    let path = parent.path().join("spool");
    fs::write(&path, "not a directory").unwrap();
    let mut spool = Spool::open(path.clone(), 128 << 20);
    assert!(spool.status().spool_error.unwrap().starts_with("cannot write to"));
    for n in 0..90 {
        spool.append(&[result(2 * n, true), series(2 * n + 1, 1 << 16)]);
        assert!(spool.status().spool_bytes <= MAX_MEMORY_BYTES);
    }
    assert_eq!(ids(&spool.read().unwrap().records)[..2], [0, 2], "memory is readable");
    fs::remove_file(&path).unwrap();
    spool.retry();
    assert_eq!(spool.status().spool_error, None);
    let found = drain(&mut Spool::open(path, 128 << 20));
    assert_eq!(found.len() as u64 + spool.status().dropped_records, 180);
    assert!((0..90).all(|n| found.contains(&(2 * n))) && found.contains(&179), "{found:?}");
}

#[cfg(target_os = "linux")]
#[test]
fn a_full_disk_is_reported_and_loses_nothing_that_fits_in_memory() {
    let directory = directory();
    let mut spool = Spool::open(directory.path().into(), 1 << 20);
    std::os::unix::fs::symlink("/dev/full", directory.path().join("0000000000.0.spool")).unwrap();
    spool.append(&[result(0, true)]);
    assert!(spool.status().spool_error.unwrap().contains("No space left on device"));
    assert_eq!(drain(&mut spool), [0]);
    spool.retry();
    assert_eq!(spool.status(), Status::default());
}

#[test]
fn an_unreadable_segment_is_retried_and_then_skipped() {
    let directory = directory();
    let unreadable = directory.path().join("0000000000.0.spool");
    fs::create_dir_all(unreadable.join("entry")).unwrap();
    let mut spool = Spool::open(directory.path().into(), 1 << 20);
    spool.append(&[result(1, true)]);
    for _ in 1..MAX_READ_ATTEMPTS {
        assert!(spool.read().is_none());
        assert!(spool.status().spool_error.unwrap().starts_with("cannot read"));
        spool.retry();
    }
    assert_eq!((drain(&mut spool), spool.status().dropped_records), (vec![1], 1));
}

#[test]
fn a_crash_during_compaction_retains_the_original() {
    let directory = directory();
    Spool::open(directory.path().into(), 1 << 20).append(&[result(0, true), series(1, 16)]);
    fs::write(directory.path().join("0000000000.1.spool"), b"BWS1").unwrap();
    let mut spool = Spool::open(directory.path().into(), 1 << 20);
    assert_eq!(drain(&mut spool), [0, 1]);
    assert_eq!((spool.status(), files(directory.path())), (Status::default(), vec![]));
}

#[test]
fn a_record_that_fits_in_no_message_is_dropped() {
    let directory = directory();
    let mut spool = Spool::open(directory.path().into(), 128 << 20);
    spool.append(&[series(0, block::MAX_RECORD_BYTES), result(1, true)]);
    assert_eq!((drain(&mut spool), spool.status().dropped_records), (vec![1], 1));
}

/// Appends the start of a block to the newest segment, as a crash during a write does.
fn tear(directory: &Path, random: &mut StdRng) {
    let block = block::encode(&[series(-1, 500)]).0.concat();
    if let Some(newest) = files(directory).pop() {
        let mut file = fs::File::options().append(true).open(newest).unwrap();
        file.write_all(&block[..random.random_range(0..block.len())]).unwrap();
    }
}

#[test]
fn random_histories_with_crashes_deliver_in_order_and_count_every_loss() {
    let mut random = seeded();
    for history in 0..20 {
        let (directory, is_small) = (directory(), history % 2 == 0);
        let max_bytes = if is_small { 64 << 10 } else { 8 << 20 };
        let open = || Spool::open(directory.path().into(), max_bytes);
        let (mut spool, mut in_flight) = (open(), None);
        let (mut next, mut dropped, mut stored) = (0, 0, Vec::new());
        for _ in 0..120 {
            match random.random_range(0..20) {
                0..12 => {
                    let size = random.random_range(0..24_000);
                    spool.append(&[result(next, random.random_bool(0.8)), series(next + 1, size)]);
                    next += 2;
                }
                12..16 => in_flight = spool.read(),
                16..19 => {
                    let Some(Batch { records, end }) = in_flight.take() else { continue };
                    stored.extend(ids(&records));
                    spool.acknowledge(end);
                }
                _ => {
                    dropped += spool.status().dropped_records;
                    tear(directory.path(), &mut random);
                    (spool, in_flight) = (open(), None);
                }
            }
            assert!(spool.status().spool_bytes <= max_bytes);
        }
        stored.extend(drain(&mut spool));
        let mut seen = BTreeSet::new();
        stored.retain(|id| seen.insert(*id));
        assert!(stored.is_sorted() && stored.iter().all(|id| (0..next).contains(id)));
        let lost = next as u64 - stored.len() as u64;
        assert!(lost <= dropped + spool.status().dropped_records, "history {history}");
        assert!(is_small || lost == 0, "history {history} lost {lost} records");
        assert!(files(directory.path()).is_empty());
    }
}
