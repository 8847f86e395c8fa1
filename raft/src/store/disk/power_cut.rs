//! A disk that simulates power cuts.
//!
//! Invariant: everything acknowledged before the cut was synced, and every write after it fails.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::watch, time::Instant};

use super::{Batch, Disk, MemoryDisk, Space, View, Visit};

/// One machine's view of a memory disk, until its power is cut.
pub(crate) struct PowerCutDisk {
    memory: Arc<MemoryDisk>,
    off: watch::Sender<bool>,
    /// The number of writes and syncs until the power is cut.
    left: AtomicU64,
    /// The end of the current stall.
    hangs: Mutex<Option<Instant>>,
}

impl PowerCutDisk {
    pub(crate) fn over(memory: &Arc<MemoryDisk>) -> Arc<Self> {
        let (memory, left) = (Arc::clone(memory), AtomicU64::new(u64::MAX));
        Arc::new(Self { memory, off: watch::Sender::new(false), left, hangs: Mutex::default() })
    }

    /// Stalls all syncs for `span`.
    pub(crate) fn hang(&self, span: Duration) {
        *self.hangs.lock() = Some(Instant::now() + span);
    }

    /// Returns the remaining duration of the stall.
    pub(crate) fn hangs_for(&self) -> Duration {
        self.hangs.lock().map_or(Duration::ZERO, |until| until - Instant::now())
    }

    /// Schedules a power cut before the `operations`-th write or sync.
    pub(crate) fn cut_after(&self, operations: u64) {
        self.left.store(operations, Ordering::SeqCst);
    }

    pub(crate) fn cut(&self) {
        self.cut_keeping(0);
    }

    /// Cuts the power. The first `batches` unsynced batches survive anyway.
    pub(crate) fn cut_keeping(&self, batches: u64) {
        // The lock excludes running operations, so a cut happens before or after each.
        self.off.send_if_modified(|off| {
            let first = !std::mem::replace(off, true);
            if first {
                self.memory.crash_keeping(batches);
            }
            first
        });
    }

    /// Returns once the power is off.
    pub(crate) async fn is_off(&self) {
        let mut off = self.off.subscribe();
        off.wait_for(|off| *off).await.expect("the sender lives in self");
    }

    fn powered(&self, work: impl FnOnce(&MemoryDisk) -> io::Result<()>) -> io::Result<()> {
        if self.left.fetch_sub(1, Ordering::SeqCst) <= 1 {
            self.cut();
        }
        let off = self.off.borrow();
        if *off {
            return Err(io::Error::other("the power is off"));
        }
        work(&self.memory)
    }
}

impl View for PowerCutDisk {
    fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.memory.get(space, key)
    }

    fn scan(&self, space: Space, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()> {
        self.memory.scan(space, from, to, visit)
    }

    fn last(&self, space: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        self.memory.last(space, from, to)
    }
}

impl Disk for PowerCutDisk {
    fn write(&self, batch: &Batch) -> io::Result<()> {
        self.powered(|memory| memory.write(batch))
    }

    fn write_applied(&self, batch: &Batch) -> io::Result<()> {
        self.powered(|memory| memory.write_applied(batch))
    }

    fn flush_applied(&self) -> io::Result<()> {
        self.powered(Disk::flush_applied)
    }

    fn sync(&self) -> io::Result<()> {
        self.powered(Disk::sync)
    }

    fn view(&self) -> Box<dyn View + '_> {
        self.memory.view()
    }
}
