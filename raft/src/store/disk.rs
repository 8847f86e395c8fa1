//! The storage interface.
//!
//! It has two implementations: RocksDB, and an in-memory disk for tests and simulation that loses unsynced writes in a
//! simulated crash.

mod budget;
mod cause;
mod current;
mod memory;
#[cfg(test)]
mod power_cut;
mod rocks;
#[cfg(test)]
mod tests;
mod torn;

use std::{io, ops::ControlFlow, sync::Arc};

pub use memory::MemoryDisk;
pub(crate) use memory::Rows;
#[cfg(test)]
pub(crate) use power_cut::PowerCutDisk;
pub use rocks::RocksDisk;

/// The two key spaces of the store, which are written and compacted differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Space {
    /// Raft logs and votes: written in order, read rarely, deleted from the front.
    Log,
    /// Applied state.
    State,
}

/// One change of the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Write {
    /// Sets a key.
    Put(Space, Vec<u8>, Vec<u8>),
    /// Deletes a key.
    Delete(Space, Vec<u8>),
    /// Deletes the keys `from <= key < to`.
    DeleteRange(Space, Vec<u8>, Vec<u8>),
}

/// An atomic batch of changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch(pub Vec<Write>);

impl Batch {
    /// Sets a key.
    pub fn put(&mut self, space: Space, key: Vec<u8>, value: Vec<u8>) {
        self.0.push(Write::Put(space, key, value));
    }

    /// Deletes a key.
    pub fn delete(&mut self, space: Space, key: Vec<u8>) {
        self.0.push(Write::Delete(space, key));
    }

    /// Deletes the keys `from <= key < to`.
    pub fn delete_range(&mut self, space: Space, from: Vec<u8>, to: Vec<u8>) {
        self.0.push(Write::DeleteRange(space, from, to));
    }

    /// Returns true if the batch has no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Called with each key and value of a scan; may stop it.
pub type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// Read access to a store.
pub trait View: Send + Sync {
    /// Returns the value of a key.
    ///
    /// # Errors
    /// An I/O error. A corrupt block is an error and is never returned as data.
    fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>>;

    /// Visits `from <= key < to` in order.
    ///
    /// # Errors
    /// An I/O error.
    fn scan(&self, space: Space, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()>;

    /// Returns the last key and value in `from <= key < to`.
    ///
    /// # Errors
    /// An I/O error.
    fn last(&self, space: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>>;
}

/// A persistent store. Synced writes survive a power cut.
pub trait Disk: View + 'static {
    /// Applies a batch atomically. It is readable immediately and durable after [`Disk::sync`].
    ///
    /// # Errors
    /// An I/O error. The batch has not been applied.
    fn write(&self, batch: &Batch) -> io::Result<()>;

    /// Atomically applies a batch of [`Space::State`] that results from committed entries. It is readable immediately,
    /// and durable after [`Disk::flush_applied`] at the latest, but never before earlier calls of [`Disk::write`]. A
    /// crash loses the latest such batches, which are then replayed from the log.
    ///
    /// # Errors
    /// An I/O error. The batch has not been applied.
    fn write_applied(&self, batch: &Batch) -> io::Result<()> {
        self.write(batch)
    }

    /// Makes the writes of [`Disk::write_applied`] durable. Takes as long as a memtable flush.
    ///
    /// # Errors
    /// An I/O error. Nothing is lost, and nothing more is durable.
    fn flush_applied(&self) -> io::Result<()> {
        self.sync()
    }

    /// Makes all previous calls of [`Disk::write`] durable.
    ///
    /// # Errors
    /// An I/O error. The writes may or may not be lost, so the caller must stop.
    fn sync(&self) -> io::Result<()>;

    /// Returns the size of the unflushed memtables in bytes.
    fn unflushed(&self) -> u64 {
        0
    }

    /// Returns the bytes of memory in memtables, the block cache and table readers.
    fn memory_usage(&self) -> u64 {
        0
    }

    /// Estimates the disk space of the keys `from <= key < to`.
    fn size(&self, _space: Space, _from: &[u8], _to: &[u8]) -> u64 {
        0
    }

    /// Flushes the memtables, which frees the space of RocksDB's write-ahead log.
    ///
    /// # Errors
    /// An I/O error. Nothing is lost.
    fn flush(&self) -> io::Result<()> {
        Ok(())
    }

    /// Returns a point-in-time view of the store.
    fn view(&self) -> Box<dyn View + '_>;
}

/// The handler for errors after which the store cannot be trusted. It must not resume normal operation: the binary
/// exits, and a simulation crashes the node.
pub type Fatal = Arc<dyn Fn(&str) + Send + Sync>;
