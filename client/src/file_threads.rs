//! Limits concurrent file access. Files on a network mount may hang, and reads use the runtime's shared blocking
//! threads, so only a few threads may wait at once, and only one per file.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    task::{JoinError, spawn_blocking},
};

/// Number of per-name locks at which unused ones are removed. Each user is a probe or a sink, and not many more than
/// this run at once.
const MAX_NAME_LOCKS: usize = 1_024;

/// A concurrency limit for reading one class of files.
pub struct FileThreads {
    permits: Semaphore,
    /// One lock per file name.
    name_locks: Mutex<BTreeMap<String, Weak<Semaphore>>>,
}

/// The limit for files that checks read.
pub static CHECK_FILE_THREADS: FileThreads = FileThreads::new(8);
/// The limit for files that sinks read, separate so that sinks never wait for checks.
pub static SINK_FILE_THREADS: FileThreads = FileThreads::new(4);

impl FileThreads {
    /// Creates a limit of `threads` concurrent operations.
    #[must_use]
    pub const fn new(threads: usize) -> Self {
        Self { permits: Semaphore::const_new(threads), name_locks: Mutex::new(BTreeMap::new()) }
    }

    /// Runs `work` on a blocking thread once a permit and the lock for `name` are free. If the caller is cancelled, the
    /// work runs to completion and holds both until then.
    ///
    /// # Errors
    ///
    /// `work` panicked.
    pub async fn run<T: Send + 'static>(
        &'static self,
        name: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        // Neither semaphore is ever closed.
        let name_lock = self.name_lock(name).acquire_owned().await;
        let permit = self.permits.acquire().await;
        spawn_blocking(move || {
            let _held = (name_lock, permit);
            work()
        })
        .await
    }

    fn name_lock(&self, name: &str) -> Arc<Semaphore> {
        let mut name_locks = self.name_locks.lock();
        if let Some(name_lock) = name_locks.get(name).and_then(Weak::upgrade) {
            return name_lock;
        }
        if name_locks.len() >= MAX_NAME_LOCKS {
            name_locks.retain(|_, name_lock| name_lock.strong_count() > 0);
        }
        let name_lock = Arc::new(Semaphore::new(1));
        name_locks.insert(name.to_owned(), Arc::downgrade(&name_lock));
        name_lock
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use tokio::time::timeout;

    use super::*;

    const BRIEF: Duration = Duration::from_millis(50);
    const TEST_TIMEOUT: Duration = Duration::from_secs(10);

    static FEW: FileThreads = FileThreads::new(2);

    #[tokio::test(flavor = "multi_thread")]
    async fn work_that_hangs_holds_few_threads() {
        let hung = ["a", "b"].map(|name| async move {
            let (free, wait) = mpsc::channel::<()>();
            let work = FEW.run(name, move || wait.recv().is_ok());
            assert!(timeout(BRIEF, work).await.is_err(), "it hangs");
            free
        });
        let hung: Vec<mpsc::Sender<()>> = futures_util::future::join_all(hung).await;
        assert!(timeout(BRIEF, FEW.run("c", || 1)).await.is_err(), "none is free");
        drop(hung);
        let done = timeout(TEST_TIMEOUT, FEW.run("c", || 7)).await;
        assert_eq!(done.expect("one is free").unwrap(), 7);
    }

    static TWO: FileThreads = FileThreads::new(2);

    #[tokio::test(flavor = "multi_thread")]
    async fn a_file_that_hangs_holds_one_thread_however_often_it_is_read() {
        let (free, wait) = mpsc::channel::<()>();
        let hung = TWO.run("hung", move || wait.recv().is_ok());
        assert!(timeout(BRIEF, hung).await.is_err(), "it hangs");
        for _ in 0..3 {
            assert!(timeout(BRIEF, TWO.run("hung", || 1)).await.is_err(), "the first still reads");
        }
        let other = timeout(TEST_TIMEOUT, TWO.run("other", || 7)).await;
        assert_eq!(other.expect("others have a thread").unwrap(), 7);
        drop(free);
        let done = timeout(TEST_TIMEOUT, TWO.run("hung", || 2)).await;
        assert_eq!(done.expect("it is read again").unwrap(), 2);
    }

    #[test]
    fn unused_name_locks_are_removed() {
        let threads = FileThreads::new(1);
        for n in 0..3 * MAX_NAME_LOCKS {
            drop(threads.name_lock(&n.to_string()));
        }
        assert!(threads.name_locks.lock().len() <= MAX_NAME_LOCKS);
    }
}
