//! Coalesces concurrent reads of a file: hundreds of checks may use the same token, and only one thread reads a file at
//! a time.
//!
//! Invariant: a read starts after every caller that gets its result has requested it, so a renewed file takes effect
//! immediately.

use std::{
    collections::BTreeMap,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};
use model::Miss;
use parking_lot::Mutex;

use crate::{
    error::{ProbeError, local_miss},
    file_threads::{CHECK_FILE_THREADS, FileThreads},
};

/// Number of pending reads at which abandoned ones are removed.
const MAX_PENDING_READS: usize = 1_024;

/// The contents of a file, or the error from reading it.
pub(super) type Content = Result<Arc<[u8]>, ProbeError>;
type ReadFuture = BoxFuture<'static, Content>;
/// A path and its size limit in bytes.
type ReadKey = (PathBuf, u64);

/// Reads that have not started yet.
pub(super) struct Reads {
    threads: &'static FileThreads,
    waiting: Mutex<BTreeMap<ReadKey, WeakShared<ReadFuture>>>,
}

pub(super) static READS: Reads = Reads::new(&CHECK_FILE_THREADS);

impl Reads {
    const fn new(threads: &'static FileThreads) -> Self {
        Self { threads, waiting: Mutex::new(BTreeMap::new()) }
    }

    /// Reads a file. Fails if it is larger than `limit` bytes.
    pub(super) async fn read(&'static self, path: &Path, limit: u64) -> Content {
        self.join((path.to_owned(), limit)).await
    }

    fn join(&'static self, name: ReadKey) -> Shared<ReadFuture> {
        let mut waiting = self.waiting.lock();
        if let Some(reading) = waiting.get(&name).and_then(WeakShared::upgrade) {
            return reading;
        }
        if waiting.len() >= MAX_PENDING_READS {
            waiting.retain(|_, reading| reading.upgrade().is_some());
        }
        let reading = self.begin(name.clone()).boxed().shared();
        if let Some(weak) = reading.downgrade() {
            waiting.insert(name, weak);
        }
        reading
    }

    async fn begin(&'static self, name: ReadKey) -> Content {
        let displayed = name.0.display().to_string();
        let work = move || {
            // Callers that arrive from now on need a new read.
            self.waiting.lock().remove(&name);
            read_up_to(&name.0, name.1)
        };
        let content = self.threads.run(&displayed, work).await;
        let content = content.unwrap_or_else(|join| Err(io::Error::other(join)));
        content.map(Arc::from).map_err(|error| {
            // Without a free descriptor, nothing is wrong with the file, and another node can run the check.
            let exhausted = local_miss(&error).filter(|miss| *miss == Miss::Resources);
            let detail = format!("cannot read {displayed}: {error}");
            ProbeError::missed(exhausted.unwrap_or(Miss::Secret), detail)
        })
    }
}

fn read_up_to(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    if !std::fs::metadata(path)?.is_file() {
        // Opening a pipe would block until it has a writer.
        return Err(io::Error::other("it is not a file"));
    }
    let mut content = Vec::new();
    std::fs::File::open(path)?.take(limit + 1).read_to_end(&mut content)?;
    if content.len() as u64 > limit {
        return Err(io::Error::other(format!("larger than {limit} bytes")));
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use futures_util::{future::join_all, poll};
    use tokio::time::timeout;

    use super::*;

    const TEST_TIMEOUT: Duration = Duration::from_secs(10);

    static ONE: FileThreads = FileThreads::new(1);
    static SHARED: Reads = Reads::new(&ONE);

    #[tokio::test(flavor = "multi_thread")]
    async fn concurrent_callers_share_a_read_that_starts_after_their_request() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        std::fs::write(&path, "old").unwrap();
        let (free, wait) = mpsc::channel::<()>();
        let mut busy = std::pin::pin!(ONE.run("another", move || wait.recv().is_ok()));
        assert!(poll!(&mut busy).is_pending(), "the only thread is taken");

        let mut all = std::pin::pin!(join_all((0..200).map(|_| SHARED.read(&path, 10))));
        assert!(poll!(&mut all).is_pending());
        std::fs::write(&path, "new").unwrap();
        drop(free);

        let found = timeout(TEST_TIMEOUT, all).await.expect("they are read at once");
        let first = found[0].clone().unwrap();
        assert_eq!(&*first, b"new");
        assert!(found.iter().all(|one| Arc::ptr_eq(one.as_ref().unwrap(), &first)), "one read");
        std::fs::write(&path, "newer").unwrap();
        assert_eq!(&*SHARED.read(&path, 10).await.unwrap(), b"newer", "nothing is cached");
    }

    #[tokio::test]
    async fn oversized_file_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        std::fs::write(&path, "eleven char").unwrap();
        let error = READS.read(&path, 10).await.unwrap_err().into_detail();
        assert!(error.ends_with("larger than 10 bytes"), "{error}");
    }
}
