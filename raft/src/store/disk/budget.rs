//! RocksDB's memory budget: one cache that holds the blocks of all column families and is charged for their memtables.
//!
//! Invariant: the budget never stalls a write. It starts flushes early, and is exceeded while the disk is behind.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, LruCacheOptions, Options, WriteBufferManager,
};

/// The size of a full memtable. RocksDB preallocates a write-ahead log of this size, which absorbs the writes until a
/// full disk is noticed.
pub(super) const WRITE_BUFFER: usize = 16 << 20;
/// RocksDB flushes early at 7/8 of this, which is above a full memtable for both the log and the state. So the budget
/// adds flushes only while earlier ones are unfinished.
const MEMTABLES: usize = 2 * WRITE_BUFFER + WRITE_BUFFER / 2;
/// Rows are in memory, and most other records are read once. The kernel caches the compressed files anyway.
const BLOCKS: usize = 8 << 20;
const TOTAL: usize = MEMTABLES + BLOCKS;

/// The memory budget of one database.
pub(super) struct MemoryBudget {
    cache: Cache,
}

impl MemoryBudget {
    pub(super) fn new() -> Self {
        let mut options = LruCacheOptions::default();
        options.set_capacity(BLOCKS);
        // Memtables are charged in pieces of 256 KiB, which would fill several small shards unevenly.
        options.set_num_shard_bits(0);
        Self { cache: Cache::new_lru_cache_opts(&options) }
    }

    /// Charges the memtables of all column families to the budget.
    pub(super) fn charge_memtables(&self, database: &mut Options) {
        let allow_stall = false;
        let manager = WriteBufferManager::new_write_buffer_manager_with_cache(
            MEMTABLES,
            allow_stall,
            self.cache.clone(),
        );
        database.set_write_buffer_manager(&manager);
    }

    /// Charges the data, index and filter blocks of a column family to the budget.
    pub(super) fn charge_blocks(&self, blocks: &mut BlockBasedOptions) {
        blocks.set_block_cache(&self.cache);
        blocks.set_cache_index_and_filter_blocks(true);
        // A cache miss then reads one small partition instead of a file's entire index or filter.
        blocks.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
        blocks.set_partition_filters(true);
    }

    /// Resizes the cache to what it cannot evict, mostly memtables, plus [`BLOCKS`]. At a fixed capacity, blocks that
    /// are never read again would fill the share that the memtables of a quiet node do not use.
    pub(super) fn resize(&self) {
        let capacity = TOTAL.min(self.cache.get_pinned_usage() + BLOCKS);
        // Clones share the cache.
        self.cache.clone().set_capacity(capacity);
    }

    /// Returns the bytes of all memtables and cached blocks.
    pub(super) fn used(&self) -> u64 {
        self.cache.get_usage() as u64
    }
}
