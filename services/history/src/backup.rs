//! Exports this node's blocks for a backup, and imports them into an empty data directory.

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use series::{Block, Store};
use tokio::time::Instant;

use crate::{History, QUERY_TIMEOUT, Shared, Unavailable, progress::ProgressFile};

/// Listed blocks stay readable for this long after the last request. A slow upload pauses between two reads.
const PIN_TTL: Duration = Duration::from_secs(1_200);
const CHUNK_BYTES: usize = 1 << 20;

/// The blocks that hold all samples of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BlockListing {
    /// The index of `meta` up to which the blocks reflect all writes and deletions.
    pub index: u64,
    /// False if the node knows of samples that are missing or damaged.
    pub complete: bool,
    /// True if further samples are in an external store.
    #[serde(default)]
    pub external: bool,
    /// The blocks, oldest first.
    pub blocks: Vec<ListedBlock>,
}

/// A block in a [`BlockListing`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ListedBlock {
    /// Identifies the contents.
    pub id: String,
    /// The length in bytes.
    pub size: u64,
}

/// The blocks of recent listings, by id. Compaction may delete their files meanwhile.
#[derive(Default)]
pub(crate) struct Pins(Mutex<HashMap<String, (Instant, Arc<Block>)>>);

impl Pins {
    pub(crate) fn expire(&self) {
        self.0.lock().retain(|_, (used, _)| used.elapsed() < PIN_TTL);
    }
}

impl History {
    /// Flushes the samples that this node has applied, and lists its blocks.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, or if the store is not open or is behind.
    pub async fn list_blocks(&self) -> Result<BlockListing, Unavailable> {
        self.0.store()?;
        if !self.0.catch_up(QUERY_TIMEOUT).await {
            return Err(Unavailable("this node's history is behind; try again".to_owned()));
        }
        self.0.with_store(list).await
    }

    /// Returns a block of a recent listing, and keeps the others pinned.
    #[must_use]
    pub fn listed_block(&self, id: &str) -> Option<Arc<Block>> {
        let (mut pins, now) = (self.0.pins.0.lock(), Instant::now());
        let (listed, block) = pins.get(id).cloned()?;
        pins.values_mut().filter(|(used, _)| *used >= listed).for_each(|(used, _)| *used = now);
        Some(block)
    }

    /// Reads the next chunk of a block, which is empty at the end.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, or if the block is damaged.
    pub async fn read_block(&self, block: Arc<Block>, offset: u64) -> Result<Vec<u8>, Unavailable> {
        let read = move |_: &Shared, _: &Store| {
            if block.is_valid() {
                return block.bytes(offset, CHUNK_BYTES);
            }
            Err(io::Error::other(format!("the history file {} is damaged", block.name())))
        };
        self.0.with_store(read).await
    }
}

fn list(shared: &Shared, store: &Store) -> io::Result<BlockListing> {
    let index = shared.ingested.borrow()[0];
    let complete = shared.missing_since().is_none() && store.corrupt_days().is_empty();
    let (mut blocks, now) = (Vec::new(), Instant::now());
    for block in shared.blocks_to_copy(store, &(i64::MIN..=i64::MAX))? {
        let (id, size) = (block.id()?, block.size());
        shared.pins.0.lock().insert(id.clone(), (now, block));
        blocks.push(ListedBlock { id, size });
    }
    Ok(BlockListing { index, complete, external: shared.external().is_some(), blocks })
}

/// The history of a data directory that is being restored.
#[derive(Debug)]
pub struct RestoredHistory(Store);

impl RestoredHistory {
    /// Creates the history in `directory`, for the blocks of a listing with this index.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn create(directory: &Path, index: u64) -> io::Result<Self> {
        raft::make_private(directory)?;
        ProgressFile::read(directory, &[0], false)
            .update(|progress| progress.flushed = vec![index])?;
        Store::open(directory).map(Self)
    }

    /// Returns the time of the oldest sample that has been added.
    #[must_use]
    pub fn oldest(&self) -> Option<i64> {
        self.0.usage().oldest
    }

    /// Returns the path to which the next block is to be written.
    #[must_use]
    pub fn temp_path(&self) -> PathBuf {
        self.0.temp_path()
    }

    /// Verifies and adds the block at [`Self::temp_path`].
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, or if the block is damaged.
    pub fn add(&self, temp_path: &Path) -> io::Result<()> {
        self.0.import_block(temp_path)
    }
}
