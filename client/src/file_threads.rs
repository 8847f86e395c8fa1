//! Files that may be on another host and hang: they are read on threads of the runtime that others need, too,
//! so that few of these may wait for them at once, and no more than one for the same file.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    task::{JoinError, spawn_blocking},
};

/// Names that are kept before those that nobody uses any more are forgotten. Who uses one is a probe or a
/// sink, of which there are not many more at once.
const NAMES: usize = 1_024;

/// Threads that may read files of one kind at once.
pub struct FileThreads {
    places: Semaphore,
    /// Who may read next, by name.
    turns: Mutex<BTreeMap<String, Weak<Semaphore>>>,
}

/// For what checks name.
pub static OF_CHECKS: FileThreads = FileThreads::new(8);
/// For what sinks name, which do not wait for the files of checks.
pub static OF_SINKS: FileThreads = FileThreads::new(4);

impl FileThreads {
    /// So many threads.
    #[must_use]
    pub const fn new(threads: usize) -> Self {
        Self { places: Semaphore::const_new(threads), turns: Mutex::new(BTreeMap::new()) }
    }

    /// Does work with a file once a thread may, and nothing else is done with what has the same name. Whoever
    /// gives up waiting leaves the work to end by itself, and its thread is free only then.
    ///
    /// # Errors
    /// It panicked.
    pub async fn run<T: Send + 'static>(
        &'static self,
        name: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        // Neither is ever closed.
        let turn = self.turn(name).acquire_owned().await;
        let place = self.places.acquire().await;
        spawn_blocking(move || {
            let _held = (turn, place);
            work()
        })
        .await
    }

    fn turn(&self, name: &str) -> Arc<Semaphore> {
        let mut turns = self.turns.lock();
        if let Some(turn) = turns.get(name).and_then(Weak::upgrade) {
            return turn;
        }
        if turns.len() >= NAMES {
            turns.retain(|_, turn| turn.strong_count() > 0);
        }
        let turn = Arc::new(Semaphore::new(1));
        turns.insert(name.to_owned(), Arc::downgrade(&turn));
        turn
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use tokio::time::timeout;

    use super::*;

    const BRIEF: Duration = Duration::from_millis(50);
    const PATIENCE: Duration = Duration::from_secs(10);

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
        let done = timeout(PATIENCE, FEW.run("c", || 7)).await;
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
        let other = timeout(PATIENCE, TWO.run("other", || 7)).await;
        assert_eq!(other.expect("others have a thread").unwrap(), 7);
        drop(free);
        let done = timeout(PATIENCE, TWO.run("hung", || 2)).await;
        assert_eq!(done.expect("it is read again").unwrap(), 2);
    }

    #[test]
    fn names_that_nobody_uses_are_forgotten() {
        let threads = FileThreads::new(1);
        for n in 0..3 * NAMES {
            drop(threads.turn(&n.to_string()));
        }
        assert!(threads.turns.lock().len() <= NAMES);
    }
}
