//! The thread that purges logs. Applied state bypasses the write-ahead log, so after a crash it is replayed from the
//! Raft log.
//!
//! Invariant: an entry is deleted from disk only after the state that results from it is durable.

use std::{
    io,
    sync::{Arc, mpsc::channel},
    thread::{self, JoinHandle},
};

use parking_lot::Mutex;
use tracing::warn;

use super::{
    disk::{Batch, Disk},
    sync::SyncQueue,
};
use crate::bug;

/// The index up to which a group's log has been purged on disk. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct PurgedIndex(Arc<Mutex<Option<u64>>>);

impl PurgedIndex {
    /// Runs `take` only if the index increases. Jobs can complete out of order, and a log whose purged id precedes its
    /// first entry is unreadable.
    fn advance(&self, upto: u64, take: impl FnOnce()) {
        let mut purged = self.0.lock();
        if Some(upto) > *purged {
            *purged = Some(upto);
            take();
        }
    }
}

/// A purge of one group's log.
pub(crate) struct Job {
    pub(crate) upto: u64,
    /// The batch that deletes the entries.
    pub(crate) batch: Batch,
    pub(crate) purged: PurgedIndex,
}

/// Queues a job.
type Submit = Box<dyn Fn(Job) + Send>;

/// Handle of the purge thread. Clones share it. The queue is bounded by the number of groups, since each purges only
/// after thousands of entries.
#[derive(Clone)]
pub(crate) struct LogPurger {
    sync: SyncQueue,
    jobs: Arc<Mutex<Option<Submit>>>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl LogPurger {
    /// Starts the thread.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub(crate) fn start(disk: Arc<dyn Disk>, sync: SyncQueue) -> io::Result<Self> {
        let (sender, receiver) = channel::<Job>();
        let after = sync.clone();
        let thread = thread::Builder::new().name("log-purge".to_owned()).spawn(move || {
            tasks::supervised_blocking("raft-log-purge", || {
                while let Ok(first) = receiver.recv() {
                    flush_and_purge(
                        disk.as_ref(),
                        &after,
                        std::iter::once(first).chain(receiver.try_iter()),
                    );
                }
            });
        })?;
        let submit: Submit = Box::new(move |job| {
            // If the thread has stopped, the entries stay.
            let _ = sender.send(job);
        });
        Ok(Self::with(sync, submit, Some(thread)))
    }

    /// Creates a purger without a thread, for a simulation. `span` returns the duration of a flush.
    #[cfg(test)]
    pub(crate) fn simulated(
        disk: Arc<dyn Disk>,
        sync: SyncQueue,
        span: impl Fn() -> std::time::Duration + Send + 'static,
    ) -> Self {
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        let after = sync.clone();
        tokio::spawn(async move {
            while let Some(job) = receiver.recv().await {
                tokio::time::sleep(span()).await;
                flush_and_purge(disk.as_ref(), &after, std::iter::once(job));
            }
        });
        let submit: Submit = Box::new(move |job| {
            let _ = sender.send(job);
        });
        Self::with(sync, submit, None)
    }

    fn with(sync: SyncQueue, submit: Submit, thread: Option<JoinHandle<()>>) -> Self {
        let jobs = Arc::new(Mutex::new(Some(submit)));
        Self { sync, jobs, thread: Arc::new(Mutex::new(thread)) }
    }

    /// Deletes entries from disk once the applied state is durable.
    pub(crate) fn purge(&self, job: Job) {
        if bug!("bug-shorten-before-written") {
            return self.purge_now(job);
        }
        if let Some(submit) = &*self.jobs.lock() {
            submit(job);
        }
    }

    /// Deletes entries without a flush, in order with the group's other writes. The state that covers them must already
    /// be durable.
    pub(crate) fn purge_now(&self, job: Job) {
        delete_entries(&self.sync, job);
    }

    /// Finishes the queued jobs and joins the thread.
    pub(crate) fn close(&self) {
        self.jobs.lock().take();
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            // A panic in the thread has already been reported.
            let _ = thread.join();
        }
    }
}

fn flush_and_purge(disk: &dyn Disk, sync: &SyncQueue, jobs: impl Iterator<Item = Job>) {
    let jobs: Vec<Job> = jobs.collect();
    if let Err(error) = disk.flush_applied() {
        warn!(%error, "cannot purge the Raft logs yet: the state could not be flushed to disk");
        return;
    }
    for job in jobs {
        delete_entries(sync, job);
    }
}

fn delete_entries(sync: &SyncQueue, Job { upto, batch, purged }: Job) {
    purged.advance(upto, || sync.submit(batch, None));
}

#[cfg(test)]
mod tests {
    use std::{ops::ControlFlow, sync::atomic::AtomicBool, sync::atomic::Ordering};

    use super::*;
    use crate::store::disk::{MemoryDisk, Space, View, Visit};

    /// A disk whose flush can fail because it is full.
    #[derive(Default)]
    struct Full {
        memory: MemoryDisk,
        full: AtomicBool,
    }

    impl View for Full {
        fn get(&self, space: Space, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
            self.memory.get(space, key)
        }
        fn scan(&self, space: Space, from: &[u8], to: &[u8], v: Visit<'_>) -> io::Result<()> {
            self.memory.scan(space, from, to, v)
        }
        fn last(&self, s: Space, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
            self.memory.last(s, from, to)
        }
    }

    impl Disk for Full {
        fn write(&self, batch: &Batch) -> io::Result<()> {
            self.memory.write(batch)
        }
        fn write_applied(&self, batch: &Batch) -> io::Result<()> {
            self.memory.write_applied(batch)
        }
        fn flush_applied(&self) -> io::Result<()> {
            if self.full.load(Ordering::SeqCst) {
                return Err(io::Error::from(io::ErrorKind::StorageFull));
            }
            self.memory.flush_applied()
        }
        fn sync(&self) -> io::Result<()> {
            self.memory.sync()
        }
        fn view(&self) -> Box<dyn View + '_> {
            self.memory.view()
        }
    }

    fn one(space: Space, key: u8) -> Batch {
        let mut batch = Batch::default();
        batch.put(space, vec![key], vec![key]);
        batch
    }

    fn entries(disk: &dyn Disk) -> usize {
        let mut count = 0;
        let mut visit = |_: &[u8], _: &[u8]| {
            count += 1;
            ControlFlow::Continue(())
        };
        disk.scan(Space::Log, &[0], &[255], &mut visit).unwrap();
        count
    }

    fn job(upto: u8, purged: &PurgedIndex) -> Job {
        let mut batch = Batch::default();
        batch.delete_range(Space::Log, vec![0], vec![upto + 1]);
        Job { upto: u64::from(upto), batch, purged: purged.clone() }
    }

    #[tokio::test]
    async fn entries_stay_until_the_applied_state_is_durable() {
        let disk = Arc::new(Full::default());
        let sync = SyncQueue::start(disk.clone(), Arc::new(|_| {})).unwrap();
        let purger = LogPurger::start(disk.clone(), sync.clone()).unwrap();
        let purged = PurgedIndex::default();
        for key in 1..=4 {
            sync.persist(one(Space::Log, key)).await.unwrap();
            disk.write_applied(&one(Space::State, key)).unwrap();
        }
        disk.full.store(true, Ordering::SeqCst);
        purger.purge(job(2, &purged));
        purger.close();
        sync.persist(Batch::default()).await.unwrap();
        assert_eq!(entries(disk.as_ref()), 4, "the flush failed");
        disk.full.store(false, Ordering::SeqCst);
        let purger = LogPurger::start(disk.clone(), sync.clone()).unwrap();
        purger.purge(job(3, &purged));
        purger.close();
        sync.persist(Batch::default()).await.unwrap();
        assert_eq!(entries(disk.as_ref()), 1);
        disk.memory.crash();
        assert_eq!(
            disk.get(Space::State, &[3]).unwrap(),
            Some(vec![3]),
            "the state of the purged entries survives a crash"
        );
        sync.close();
    }

    #[test]
    fn the_purged_index_never_decreases() {
        let purged = PurgedIndex::default();
        let mut taken = Vec::new();
        for upto in [0, 5, 9, 7, 9, 10] {
            purged.advance(upto, || taken.push(upto));
        }
        assert_eq!(taken, [0, 5, 9, 10]);
    }
}
