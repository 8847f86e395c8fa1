//! Thread pool of the history service. Under CPU contention, the OS prefers the threads that evaluate health.

use std::{io, thread, time::Duration};

use parking_lot::Mutex;
use rustix::process::{getpriority_process, setpriority_process};
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::Semaphore,
    time::timeout,
};
use tokio_util::{
    sync::CancellationToken,
    task::{AbortOnDropHandle, TaskTracker},
};
use tracing::{Instrument, Span};

use crate::{Unavailable, slots::Slots};

/// Nice increment, which gives each thread a third of the CPU share of a normal one.
const NICENESS: i32 = 5;
/// Maximum number of writes being read or stored concurrently. Others wait.
const MAX_CONCURRENT_WRITES: usize = 32;
/// Time that shutdown waits for blocking work.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Threads {
    runtime: Mutex<Option<Runtime>>,
    pub(crate) handle: Handle,
    pub(crate) stop: CancellationToken,
    tasks: TaskTracker,
    /// Maximum number of concurrent queries, and of writes being decoded.
    pub(crate) parallelism: usize,
    pub(crate) queries: Slots,
    pub(crate) decoders: Semaphore,
    pub(crate) writes: Slots,
}

impl Threads {
    pub(crate) fn start() -> io::Result<Self> {
        let parallelism = thread::available_parallelism().map_or(2, usize::from).clamp(2, 8);
        // An absolute value, because a thread inherits that of the thread that spawns it, so increments would add up.
        let niceness = getpriority_process(None).unwrap_or(0) + NICENESS;
        let runtime = Builder::new_multi_thread()
            .enable_all()
            .thread_name("history")
            .worker_threads(parallelism / 2)
            .max_blocking_threads(2 * parallelism + 12 + crate::read::MAX_THREADS)
            // Keep idle threads, so that they are available when the OS cannot spawn more.
            .thread_keep_alive(Duration::from_secs(86_400))
            .thread_stack_size(promql::STACK_SIZE)
            // On Linux this affects only the calling thread.
            .on_thread_start(move || {
                if cfg!(target_os = "linux") {
                    let _ = setpriority_process(None, niceness);
                }
            })
            .build()?;
        Ok(Self {
            handle: runtime.handle().clone(),
            runtime: Mutex::new(Some(runtime)),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            parallelism,
            queries: Slots::new(parallelism, parallelism / 2),
            decoders: Semaphore::new(parallelism),
            writes: Slots::new(MAX_CONCURRENT_WRITES, MAX_CONCURRENT_WRITES / 4),
        })
    }

    /// Runs a task until the history stops.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn_on(self.stop.clone().run_until_cancelled_owned(task), &self.handle);
    }

    /// Runs a long-lived task until the history stops, and restarts it after a panic.
    pub(crate) fn supervise<S, F>(&self, name: &'static str, state: S, task: fn(S) -> F)
    where
        S: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn(tasks::supervised(name, state, task));
    }

    /// Runs a task until the history stops or the handle is dropped.
    pub(crate) fn spawn_owned<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> AbortOnDropHandle<Option<T>> {
        let task = self.stop.clone().run_until_cancelled_owned(task).in_current_span();
        AbortOnDropHandle::new(self.tasks.spawn_on(task, &self.handle))
    }

    /// Runs a task, and blocks the calling thread until it ends. Returns `None` if the history stops first.
    pub(crate) fn block_on<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        self.handle.block_on(self.spawn_owned(task)).ok().flatten()
    }

    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        let span = Span::current();
        let work = move || span.in_scope(work);
        self.tasks.spawn_blocking_on(work, &self.handle).await.map_err(|error| {
            Unavailable(
                if error.is_panic() {
                    "internal error; see the node's log"
                } else {
                    "the node is stopping"
                }
                .to_owned(),
            )
        })
    }

    pub(crate) async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        // Abandoning the remaining work is safe: its files take effect only once they are complete.
        let _ = timeout(DRAIN_TIMEOUT, self.tasks.wait()).await;
        self.shut_down();
    }

    fn shut_down(&self) {
        if let Some(runtime) = self.runtime.lock().take() {
            runtime.shutdown_background();
        }
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.shut_down();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blocking_thread_has_the_priority_of_the_worker_that_spawns_it() {
        let niceness = || getpriority_process(None).unwrap();
        let threads = Threads::start().unwrap();
        let difference = threads.block_on(async move {
            tokio::task::spawn_blocking(niceness).await.unwrap() - niceness()
        });
        assert_eq!(difference, Some(0));
    }
}
