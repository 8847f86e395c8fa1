//! RocksDB, configured to detect corruption instead of serving it.

use std::{io, ops::ControlFlow, path::Path, sync::Arc};

use rocksdb::{
    BlockBasedOptions, ColumnFamily, ColumnFamilyDescriptor, DB, DBCompressionType,
    DBRawIteratorWithThreadMode, DBRecoveryMode, DEFAULT_COLUMN_FAMILY_NAME, Direction,
    IteratorMode, Options, ReadOptions, SnapshotWithThreadMode, WriteBatch, WriteOptions,
    properties,
};

use super::{
    Batch, Disk, Space, View, Visit, Write,
    budget::{MemoryBudget, WRITE_BUFFER},
    cause::Cause,
    current, torn,
};
use crate::{bug, failpoint, store::identity::DirectoryLock};

const LOG: &str = "log";
const STATE: &str = "state";
/// Every flush spans the keys of all groups, so compacting level 0 rewrites the whole next level. With RocksDB's 256 MiB
/// in files of 64 MiB, that level is the entire database of most nodes. These sizes leave unchanged records alone.
const BASE_LEVEL_BYTES: u64 = 32 << 20;
const BASE_FILE_BYTES: u64 = 4 << 20;
/// Twice RocksDB's default, because most flushes are small.
const LEVEL_0_FILES: i32 = 8;

/// The RocksDB store. Only [`Disk::sync`] flushes the write-ahead log.
pub struct RocksDisk {
    db: DB,
    budget: MemoryBudget,
    cause: Cause,
    /// Declared last, so that the directory stays locked until the database is closed.
    _lock: Option<Arc<DirectoryLock>>,
}

impl RocksDisk {
    /// Opens or creates the database at `path`.
    ///
    /// # Errors
    /// The database is locked or corrupt, the disk is full, or access is denied.
    pub fn open(path: &Path) -> io::Result<Self> {
        let budget = MemoryBudget::new();
        // The default family is unused, but its options would determine the preallocation.
        let families = [DEFAULT_COLUMN_FAMILY_NAME, LOG, STATE]
            .map(|name| ColumnFamilyDescriptor::new(name, family_options(&budget)));
        current::check(path)?;
        torn::repair(path)?;
        let options = database_options(&budget);
        let db = DB::open_cf_descriptors(&options, path, families).map_err(to_io_error)?;
        Ok(Self { db, budget, cause: Cause::default(), _lock: None })
    }

    /// Keeps the data directory locked for as long as the database is open.
    pub(crate) fn holding(self, lock: Option<Arc<DirectoryLock>>) -> Self {
        Self { _lock: lock, ..self }
    }

    fn family(&self, space: Space) -> &ColumnFamily {
        let name = match space {
            Space::Log => LOG,
            Space::State => STATE,
        };
        self.db.cf_handle(name).expect("both families are opened with the database")
    }

    fn write_with(&self, batch: &Batch, options: &WriteOptions) -> io::Result<()> {
        let mut writes = WriteBatch::default();
        for write in &batch.0 {
            match write {
                Write::Put(space, key, value) => writes.put_cf(self.family(*space), key, value),
                Write::Delete(space, key) => writes.delete_cf(self.family(*space), key),
                Write::DeleteRange(space, from, to) => {
                    writes.delete_range_cf(self.family(*space), from, to);
                }
            }
        }
        let written = self.db.write_opt(writes, options);
        self.budget.resize();
        written.map_err(|error| self.cause.explain(to_io_error(error)))
    }
}

/// Disables the write-ahead log. RocksDB syncs the log for the other column families before it finishes a flush, so
/// applied state never becomes durable before its log entries.
fn unlogged() -> WriteOptions {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options
}

fn database_options(budget: &MemoryBudget) -> Options {
    let mut options = Options::default();
    budget.charge_memtables(&mut options);
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    options.set_paranoid_checks(true);
    options.set_manual_wal_flush(true);
    // A crash leaves a torn tail. Any corruption before the tail is an error.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    options.set_max_background_jobs(2);
    options.set_max_total_wal_size(256 << 20);
    options.set_manifest_preallocation_size(256 << 10);
    options.set_max_manifest_file_size(1 << 20);
    // The info log would otherwise grow without a limit.
    options.set_stats_dump_period_sec(0);
    options.set_max_log_file_size(256 << 10);
    options.set_keep_log_file_num(4);
    options
}

fn family_options(budget: &MemoryBudget) -> Options {
    let mut blocks = BlockBasedOptions::default();
    budget.charge_blocks(&mut blocks);
    blocks.set_bloom_filter(10.0, false);
    let mut options = Options::default();
    options.set_block_based_table_factory(&blocks);
    options.set_write_buffer_size(WRITE_BUFFER);
    // Keep `min_write_buffer_number_to_merge` at 1. Above that, a flush requested during another can hang.
    options.set_max_write_buffer_number(4);
    options.set_level_zero_file_num_compaction_trigger(LEVEL_0_FILES);
    options.set_max_bytes_for_level_base(BASE_LEVEL_BYTES);
    options.set_target_file_size_base(BASE_FILE_BYTES);
    // Larger files on deeper levels limit the number of open files.
    options.set_target_file_size_multiplier(2);
    options.set_compression_type(DBCompressionType::Lz4);
    options
}

/// Converts a RocksDB error. Corruption gets its own kind, because its remedy differs from that of an I/O error.
fn to_io_error(error: rocksdb::Error) -> io::Error {
    match error.kind() {
        rocksdb::ErrorKind::Corruption => {
            io::Error::new(io::ErrorKind::InvalidData, error.into_string())
        }
        _ => io::Error::other(error.into_string()),
    }
}

fn scan_rows<'a>(
    rows: impl Iterator<Item = Result<(Box<[u8]>, Box<[u8]>), rocksdb::Error>> + 'a,
    visit: Visit<'_>,
) -> io::Result<()> {
    for row in rows {
        let (key, mut value) = row.map_err(to_io_error)?;
        corrupt(&mut value);
        if visit(&key, &value) == ControlFlow::Break(()) {
            break;
        }
    }
    Ok(())
}

/// Fail point: simulates a disk that returns corrupted data.
fn corrupt(value: &mut [u8]) {
    let middle = value.len() / 2;
    if failpoint!("corrupt-record").is_some()
        && let Some(byte) = value.get_mut(middle)
    {
        *byte ^= 4;
    }
}

fn read_options() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_verify_checksums(!bug!("bug-bad-checksum"));
    options
}

fn bounded(from: &[u8], to: &[u8]) -> ReadOptions {
    let mut options = read_options();
    options.set_iterate_lower_bound(from);
    options.set_iterate_upper_bound(to);
    options
}

fn last_row(
    mut rows: DBRawIteratorWithThreadMode<'_, DB>,
) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
    rows.seek_to_last();
    rows.status().map_err(to_io_error)?;
    Ok(rows.item().map(|(key, value)| (key.to_vec(), value.to_vec())))
}

impl View for RocksDisk {
    fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let mut found =
            self.db.get_cf_opt(self.family(space), key, &read_options()).map_err(to_io_error)?;
        corrupt(found.as_deref_mut().unwrap_or_default());
        Ok(found)
    }

    fn scan(&self, space: Space, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        let start = IteratorMode::From(from, Direction::Forward);
        let rows = self.db.iterator_cf_opt(self.family(space), bounded(from, to), start);
        scan_rows(rows, visit)
    }

    fn last(&self, space: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        last_row(self.db.raw_iterator_cf_opt(self.family(space), bounded(from, to)))
    }
}

struct RocksView<'a> {
    disk: &'a RocksDisk,
    snapshot: SnapshotWithThreadMode<'a, DB>,
}

impl View for RocksView<'_> {
    fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let found = self.snapshot.get_cf_opt(self.disk.family(space), key, read_options());
        let mut found = found.map_err(to_io_error)?;
        corrupt(found.as_deref_mut().unwrap_or_default());
        Ok(found)
    }

    /// Bypasses the block cache, because startup and snapshots read everything exactly once.
    fn scan(&self, space: Space, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        let start = IteratorMode::From(from, Direction::Forward);
        let family = self.disk.family(space);
        let mut reading = bounded(from, to);
        reading.fill_cache(false);
        scan_rows(self.snapshot.iterator_cf_opt(family, reading, start), visit)
    }

    fn last(&self, space: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        let family = self.disk.family(space);
        last_row(self.snapshot.raw_iterator_cf_opt(family, bounded(from, to)))
    }
}

impl Disk for RocksDisk {
    fn write(&self, batch: &Batch) -> io::Result<()> {
        self.write_with(batch, &WriteOptions::default())
    }

    fn write_applied(&self, batch: &Batch) -> io::Result<()> {
        self.write_with(batch, &unlogged())
    }

    fn flush_applied(&self) -> io::Result<()> {
        self.db.flush_cf(self.family(Space::State)).map_err(to_io_error)
    }

    fn sync(&self) -> io::Result<()> {
        self.cause.of_sync(|| self.db.flush_wal(true).map_err(to_io_error))
    }

    fn unflushed(&self) -> u64 {
        let held = |space| {
            let family = self.family(space);
            self.db.property_int_value_cf(family, properties::CUR_SIZE_ALL_MEM_TABLES)
        };
        [Space::Log, Space::State].map(held).into_iter().filter_map(Result::ok).flatten().sum()
    }

    fn memory_usage(&self) -> u64 {
        let table_readers = |space| {
            let family = self.family(space);
            self.db.property_int_value_cf(family, properties::ESTIMATE_TABLE_READERS_MEM)
        };
        let estimates = [Space::Log, Space::State].map(table_readers);
        let uncached: u64 = estimates.into_iter().filter_map(Result::ok).flatten().sum();
        self.budget.used() + uncached
    }

    fn size(&self, space: Space, from: &[u8], to: &[u8]) -> u64 {
        self.db
            .get_approximate_sizes_cf(self.family(space), &[rocksdb::Range::new(from, to)])
            .iter()
            .sum()
    }

    fn flush(&self) -> io::Result<()> {
        let families = [Space::Log, Space::State].map(|space| self.family(space));
        families.into_iter().try_for_each(|family| self.db.flush_cf(family)).map_err(to_io_error)
    }

    fn view(&self) -> Box<dyn View + '_> {
        Box::new(RocksView { disk: self, snapshot: self.db.snapshot() })
    }
}
