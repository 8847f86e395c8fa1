//! The thread that measures disk space, so that no async worker blocks on a file system.

use std::{
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tracing::{info, warn};

use super::{DiskGauge, DiskSpace, Verdict};
use crate::store::disk::Disk;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The interval while more than [`AMPLE_BYTES`] are free beyond the reserve, which no disk writes in that time.
const RELAXED_POLL_INTERVAL: Duration = Duration::from_secs(1);
const AMPLE_BYTES: u64 = 4 << 30;
/// A quiet node would take days to fill its memtables, and hold their memory and their write-ahead log until then.
const MAX_MEMTABLE_AGE: Duration = Duration::from_secs(900);
/// Memtables that are worth flushing are flushed at this age, so they reach their full size only under heavy load.
const LARGE_MEMTABLE_AGE: Duration = Duration::from_secs(30);
/// Memtables smaller than this are not worth flushing.
const MIN_FLUSH_BYTES: u64 = 4 << 20;
/// Minimum interval between flushes, in case one fails or frees nothing.
const FLUSH_PAUSE: Duration = Duration::from_secs(5);

/// Handle of the monitor thread, which runs until it is closed.
#[derive(Clone)]
pub(crate) struct DiskMonitor {
    stop: Arc<Mutex<Option<mpsc::Sender<()>>>>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl DiskMonitor {
    /// Starts the thread, unless `watched` is `None`.
    pub(crate) fn start(watched: Option<(Arc<DiskSpace>, DiskGauge)>, disk: Arc<dyn Disk>) -> Self {
        let (stop, stopped) = mpsc::channel::<()>();
        let thread = watched.and_then(|(space, gauge)| {
            let mut poller = Poller {
                space,
                gauge,
                disk,
                started: Instant::now(),
                flushed: None,
                measured: true,
                logged_full: false,
            };
            let named = thread::Builder::new().name("disk-space".to_owned());
            let spawned = named.spawn(move || {
                tasks::supervised_blocking("raft-disk-space", || {
                    while stopped.recv_timeout(poller.interval())
                        == Err(mpsc::RecvTimeoutError::Timeout)
                    {
                        poller.measure();
                    }
                });
            });
            spawned
                .inspect_err(
                    |error| warn!(%error, "cannot start the thread that monitors free disk space"),
                )
                .ok()
        });
        Self { stop: Arc::new(Mutex::new(Some(stop))), thread: Arc::new(Mutex::new(thread)) }
    }

    /// Stops and joins the thread.
    pub(crate) fn close(&self) {
        self.stop.lock().take();
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            // A panic in the thread has already been reported.
            let _ = thread.join();
        }
    }
}

struct Poller {
    space: Arc<DiskSpace>,
    gauge: DiskGauge,
    disk: Arc<dyn Disk>,
    started: Instant,
    flushed: Option<Instant>,
    /// True if the last measurement succeeded.
    measured: bool,
    /// True if the full disk has been logged.
    logged_full: bool,
}

impl Poller {
    fn interval(&self) -> Duration {
        let space = self.space.now();
        let is_ample = !space.full && space.free.saturating_sub(space.reserve) > AMPLE_BYTES;
        if is_ample { RELAXED_POLL_INTERVAL } else { POLL_INTERVAL }
    }

    fn measure(&mut self) {
        let extent = match (self.gauge)() {
            Ok(extent) => extent,
            Err(error) => {
                if std::mem::replace(&mut self.measured, false) {
                    warn!(%error, "free disk space cannot be measured");
                }
                return;
            }
        };
        self.measured = true;
        let unflushed = self.disk.unflushed();
        let verdict = self.space.record(extent.free, unflushed);
        if std::mem::replace(&mut self.logged_full, self.space.is_full()) != self.logged_full {
            self.log_transition();
        }
        // A flush that does not fit would stop the database.
        let fits = extent.free > unflushed.saturating_add(MIN_FLUSH_BYTES);
        let age = self.flushed.unwrap_or(self.started).elapsed();
        let is_due = match verdict {
            Verdict::Ample if unflushed >= MIN_FLUSH_BYTES => age >= LARGE_MEMTABLE_AGE,
            Verdict::Ample => age >= MAX_MEMTABLE_AGE,
            Verdict::Flush | Verdict::Full => unflushed >= MIN_FLUSH_BYTES,
        };
        if is_due && fits {
            self.flush();
        }
    }

    fn log_transition(&self) {
        let space = self.space.now();
        let (free, reserve, path) = (space.free, space.reserve, space.path.display());
        if space.full {
            warn!(
                %path, free, reserve,
                "the disk is full: writes are rejected until space is freed; reads still work"
            );
        } else {
            info!(%path, free, reserve, "the disk has space again: writes are accepted");
        }
    }

    /// Flushes the memtables, so that the write-ahead log can be deleted.
    fn flush(&mut self) {
        if self.flushed.is_some_and(|at| at.elapsed() < FLUSH_PAUSE) {
            return;
        }
        self.flushed = Some(Instant::now());
        if let Err(error) = self.disk.flush() {
            warn!(%error, "the store could not be flushed to free space");
        }
    }
}
