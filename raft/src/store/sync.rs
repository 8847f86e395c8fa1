//! Group commit: one thread makes the appends of all groups durable with a single fsync.
//!
//! Invariant: a callback runs only after the fsync that covers its batch. After a failed write or fsync nothing more is
//! acknowledged, and the process exits.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64, Ordering},
        mpsc::{Receiver, channel},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use parking_lot::Mutex;
// tokio's `Instant`, so that a simulation controls the clock.
use tokio::time::Instant;

use super::disk::{Batch, Disk, Fatal};
use crate::{bug, failpoint};

/// Called once, with the result of the fsync.
pub(crate) type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// A disk that has not completed a round within this time is stalled. Merely slow disks take less, and giving up
/// leadership costs an election.
const STALL_THRESHOLD: Duration = Duration::from_secs(2);

/// The same threshold while a snapshot is being installed.
const INSTALL_STALL_THRESHOLD: Duration = Duration::from_secs(30);
/// Time after a stall during which the disk is still considered unreliable.
const STALL_COOLDOWN: Duration = Duration::from_secs(10);

/// See [`SyncQueue::installing`].
pub(crate) struct Installing(Arc<SyncStats>);

impl Drop for Installing {
    fn drop(&mut self) {
        // A round that waited for the installation effectively starts now.
        if let Some(since) = &mut *self.0.round.lock() {
            *since = Instant::now();
        }
        self.0.installing.fetch_sub(1, Ordering::Relaxed);
    }
}

struct Job {
    batch: Batch,
    done: Option<Done>,
}

/// Statistics of the sync thread.
#[derive(Debug, Default)]
pub(crate) struct SyncStats {
    syncs: AtomicU64,
    micros: AtomicU64,
    /// The start of the current round.
    round: Mutex<Option<Instant>>,
    /// The end of the last round that counted as a stall.
    last_stall: Mutex<Option<Instant>>,
    /// The number of snapshots being installed.
    installing: AtomicU32,
}

impl SyncStats {
    /// Returns the number of fsyncs and their total duration.
    pub(crate) fn read(&self) -> (u64, Duration) {
        let micros = self.micros.load(Ordering::Relaxed);
        (self.syncs.load(Ordering::Relaxed), Duration::from_micros(micros))
    }

    /// Returns the duration of the current round so far.
    fn round_elapsed(&self) -> Duration {
        self.round.lock().map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Returns the duration after which a round counts as a stall.
    fn stall_threshold(&self) -> Duration {
        let installs = self.installing.load(Ordering::Relaxed) > 0;
        if installs { INSTALL_STALL_THRESHOLD } else { STALL_THRESHOLD }
    }

    fn begin_round(&self) {
        *self.round.lock() = Some(Instant::now());
    }

    fn end_round(&self) {
        if self.round_elapsed() >= self.stall_threshold() {
            *self.last_stall.lock() = Some(Instant::now());
        }
        self.round.lock().take();
    }
}

/// The jobs of one fsync.
struct Round {
    batch: Batch,
    waiting: Vec<Option<Done>>,
}

/// Queues a job.
type Submit = Box<dyn Fn(Job) -> Result<(), Job> + Send>;

/// Handle of the sync thread. The queue is bounded by the groups' in-flight entries.
#[derive(Clone)]
pub(crate) struct SyncQueue {
    jobs: Arc<Mutex<Option<Submit>>>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
    stats: Arc<SyncStats>,
}

impl SyncQueue {
    pub(crate) fn start(disk: Arc<dyn Disk>, fatal: Fatal) -> io::Result<Self> {
        let (sender, receiver) = channel();
        let stats = Arc::new(SyncStats::default());
        let seen = Arc::clone(&stats);
        let thread = thread::Builder::new().name("sync".to_owned()).spawn(move || {
            let syncing = AssertUnwindSafe(|| run(disk.as_ref(), &receiver, &fatal, &seen));
            if catch_unwind(syncing).is_err() {
                fatal("the thread that syncs the logs panicked");
            }
        })?;
        let submit: Submit = Box::new(move |job| sender.send(job).map_err(|unsent| unsent.0));
        let (jobs, thread) =
            (Arc::new(Mutex::new(Some(submit))), Arc::new(Mutex::new(Some(thread))));
        Ok(Self { jobs, thread, stats })
    }

    /// Creates a queue without a thread, for a simulation. `span` returns the duration of each fsync.
    #[cfg(test)]
    pub(crate) fn simulated(
        disk: Arc<dyn Disk>,
        fatal: Fatal,
        span: impl Fn() -> Duration + Send + 'static,
    ) -> Self {
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        let stats = Arc::new(SyncStats::default());
        let seen = Arc::clone(&stats);
        tokio::spawn(async move {
            while let Some(first) = receiver.recv().await {
                let round = Round::of(first, std::iter::from_fn(|| receiver.try_recv().ok()));
                seen.begin_round();
                let written = write(disk.as_ref(), &round.batch);
                tokio::time::sleep(span()).await;
                let result = written.and_then(|()| sync(disk.as_ref(), &seen));
                seen.end_round();
                if !round.end(&result, &fatal) {
                    return;
                }
            }
        });
        let submit: Submit = Box::new(move |job| sender.send(job).map_err(|unsent| unsent.0));
        Self { jobs: Arc::new(Mutex::new(Some(submit))), thread: Arc::default(), stats }
    }

    /// Queues a batch. `done` runs once it is durable.
    pub(crate) fn submit(&self, batch: Batch, done: Option<Done>) {
        let job = Job { batch, done };
        let unsent = match &*self.jobs.lock() {
            Some(submit) => submit(job).err(),
            None => Some(job),
        };
        if let Some(done) = unsent.and_then(|job| job.done) {
            done(Err(io::Error::other("the store is closed")));
        }
    }

    /// Queues a batch and waits until it is durable.
    pub(crate) async fn persist(&self, batch: Batch) -> io::Result<()> {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let done = move |result| {
            // A caller that has gone away does not need the result.
            let _ = sender.send(result);
        };
        self.submit(batch, Some(Box::new(done)));
        receiver.await.unwrap_or_else(|_| Err(io::Error::other("the store is closed")))
    }

    pub(crate) fn stats(&self) -> &SyncStats {
        &self.stats
    }

    /// Returns true if the disk is stalled, so other nodes should not wait for this one.
    pub(crate) fn is_stalled(&self) -> bool {
        self.stats.round_elapsed() >= self.stats.stall_threshold()
    }

    /// Returns true if the disk is stalled or recently was. A node with intermittent stalls should not lead.
    pub(crate) fn stalled_recently(&self) -> bool {
        let ended = *self.stats.last_stall.lock();
        self.is_stalled() || ended.is_some_and(|at| at.elapsed() < STALL_COOLDOWN)
    }

    /// Returns a guard to hold during a snapshot installation, which delays other rounds even on a healthy disk.
    pub(crate) fn installing(&self) -> Installing {
        self.stats.installing.fetch_add(1, Ordering::Relaxed);
        Installing(Arc::clone(&self.stats))
    }

    /// Makes all queued writes durable and joins the thread.
    pub(crate) fn close(&self) {
        self.jobs.lock().take();
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            // A panic in the thread has already been reported.
            let _ = thread.join();
        }
    }
}

impl Round {
    fn of(first: Job, others: impl Iterator<Item = Job>) -> Self {
        let mut round = Self { batch: first.batch, waiting: vec![first.done] };
        for job in others {
            round.batch.0.extend(job.batch.0);
            round.waiting.push(job.done);
        }
        round
    }

    /// Runs all callbacks. Returns false if nothing may be acknowledged any more.
    fn end(self, result: &io::Result<()>, fatal: &Fatal) -> bool {
        if let Err(error) = result {
            fatal(&format!("cannot make writes durable: {error}"));
        }
        for done in self.waiting.into_iter().flatten() {
            done(copy(result));
        }
        result.is_ok()
    }
}

fn run(disk: &dyn Disk, jobs: &Receiver<Job>, fatal: &Fatal, stats: &SyncStats) {
    while let Ok(first) = jobs.recv() {
        let mut round = Round::of(first, jobs.try_iter());
        stats.begin_round();
        let result = write(disk, &round.batch);
        if bug!("bug-ack-before-fsync") || bug!("bug-publish-before-commit") {
            round.waiting.drain(..).flatten().for_each(|done| done(copy(&result)));
        }
        let result = result.and_then(|()| sync(disk, stats));
        stats.end_round();
        failpoint!("after-sync-before-ack");
        if !round.end(&result, fatal) {
            return;
        }
    }
    // Also sync the writes that bypassed the queue.
    if let Err(error) = disk.sync() {
        fatal(&format!("cannot make writes durable: {error}"));
    }
}

fn write(disk: &dyn Disk, batch: &Batch) -> io::Result<()> {
    if batch.is_empty() { Ok(()) } else { disk.write(batch) }
}

fn sync(disk: &dyn Disk, stats: &SyncStats) -> io::Result<()> {
    failpoint!("before-sync");
    if bug!("bug-skip-fsync") {
        return Ok(());
    }
    let began = Instant::now();
    disk.sync()?;
    let micros = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
    stats.micros.fetch_add(micros, Ordering::Relaxed);
    stats.syncs.fetch_add(1, Ordering::Relaxed);
    Ok(())
}

fn copy(result: &io::Result<()>) -> io::Result<()> {
    match result {
        Ok(()) => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use super::*;
    use crate::store::disk::{MemoryDisk, Space, View, Visit};

    /// A disk whose fsync fails.
    struct Broken(MemoryDisk);

    impl View for Broken {
        fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
            self.0.get(space, key)
        }
        fn scan(&self, space: Space, from: &[u8], to: &[u8], v: Visit<'_>) -> io::Result<()> {
            self.0.scan(space, from, to, v)
        }
        fn last(&self, s: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
            self.0.last(s, from, to)
        }
    }

    impl Disk for Broken {
        fn write(&self, batch: &Batch) -> io::Result<()> {
            self.0.write(batch)
        }
        fn sync(&self) -> io::Result<()> {
            Err(io::Error::other("EIO"))
        }
        fn view(&self) -> Box<dyn View + '_> {
            self.0.view()
        }
    }

    fn put(value: u8) -> Batch {
        let mut batch = Batch::default();
        batch.put(Space::Log, vec![value], vec![value]);
        batch
    }

    #[tokio::test]
    async fn acknowledged_writes_survive_a_power_cut() {
        let disk = Arc::new(MemoryDisk::new());
        let queue = SyncQueue::start(disk.clone(), Arc::new(|_| {})).unwrap();
        queue.persist(put(1)).await.unwrap();
        disk.crash();
        assert_eq!(disk.get(Space::Log, &[1]).unwrap(), Some(vec![1]));
        assert!(queue.stats().read().0 >= 1);
        queue.close();
        assert!(queue.persist(put(2)).await.is_err());
    }

    #[tokio::test]
    async fn a_failed_fsync_is_fatal_and_acknowledges_nothing() {
        let died = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&died);
        let fatal: Fatal = Arc::new(move |_| seen.store(true, Ordering::SeqCst));
        let queue = SyncQueue::start(Arc::new(Broken(MemoryDisk::new())), fatal).unwrap();
        assert!(queue.persist(put(1)).await.is_err());
        assert!(died.load(Ordering::SeqCst));
        assert!(queue.persist(put(2)).await.is_err(), "nothing is acknowledged after a failure");
        queue.close();
    }
}
