//! Creates the node's runtimes and starts threads ahead of need.
//!
//! Invariant: blocking work finds a thread even when the system has none to spare, because idle threads are retained.
//! If too few threads are available at startup, the node fails early; libraries would otherwise abort or hang partway
//! through.

use std::{
    fs, io,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::spawn_blocking,
};

/// The maximum number of threads for blocking work, such as reading files.
const MAX_BLOCKING_THREADS: usize = 64;
/// The idle time before a thread exits. It is longer than a thread shortage is likely to last.
const THREAD_KEEP_ALIVE: Duration = Duration::from_secs(86_400);
/// The threads of the store, its monitors and the sinks, including the extra ones that the store uses while opening.
const STORE_THREADS: usize = 32;
/// The number of blocking threads started in advance.
const PRESTARTED_THREADS: usize = 4;
/// The maximum time to wait until the kernel stops counting exited threads.
const THREAD_EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Builds the main runtime, for everything except API requests.
///
/// # Errors
///
/// The system has too few threads or file descriptors.
pub(crate) fn runtime() -> io::Result<Runtime> {
    check_thread_limit(STORE_THREADS + MAX_BLOCKING_THREADS + 2 * workers())?;
    Builder::new_multi_thread()
        .enable_all()
        .max_blocking_threads(MAX_BLOCKING_THREADS)
        .thread_keep_alive(THREAD_KEEP_ALIVE)
        .build()
}

fn workers() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// A separate runtime for API requests. The OS shares CPU time between the two runtimes' threads, so a thousand watches
/// cannot delay Raft heartbeats. Nothing on it may block.
pub(super) struct ApiRuntime(Option<Runtime>);

impl ApiRuntime {
    /// Builds the runtime.
    ///
    /// # Errors
    ///
    /// The system has too few threads or file descriptors.
    pub(super) fn new() -> io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        let runtime =
            builder.enable_all().thread_name("clients").max_blocking_threads(1).build()?;
        Ok(Self(Some(runtime)))
    }

    pub(super) fn handle(&self) -> &Handle {
        self.0.as_ref().expect("the runtime is only taken on drop").handle()
    }
}

impl Drop for ApiRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Checks that `wanted` threads can exist at once, by starting and joining them.
fn check_thread_limit(wanted: usize) -> io::Result<()> {
    let before = running();
    let gate = Arc::new(Mutex::new(()));
    let closed = gate.lock();
    let mut made = Vec::with_capacity(wanted);
    let outcome = (0..wanted).try_for_each(|_| {
        let gate = Arc::clone(&gate);
        made.push(thread::Builder::new().spawn(move || drop(gate.lock()))?);
        Ok(())
    });
    drop(closed);
    let count = made.len();
    for thread in made {
        thread.join().expect("the thread only waits for the gate");
    }
    wait_for_thread_exit(before);
    outcome.map_err(|error| too_few(count, wanted, &error))
}

/// A joined thread briefly still counts against the limit, and would be unavailable during startup.
fn wait_for_thread_exit(before: Option<usize>) {
    let began = Instant::now();
    while running() > before && began.elapsed() < THREAD_EXIT_TIMEOUT {
        thread::sleep(Duration::from_millis(1));
    }
}

/// Returns the number of threads in this process, or `None` without `/proc`.
fn running() -> Option<usize> {
    fs::read_dir("/proc/self/task").ok().map(Iterator::count)
}

fn too_few(made: usize, wanted: usize, error: &io::Error) -> io::Error {
    let text = format!(
        "the system allows {made} more threads, but a node needs {wanted} to start ({error}); raise `ulimit -u`, \
         TasksMax= in the service, or pids.max of the cgroup"
    );
    io::Error::new(error.kind(), text)
}

/// Starts blocking threads, which then stay idle until they are needed.
pub(super) async fn prestart_blocking_threads() {
    // Each task runs long enough that the next one needs a new thread.
    let busy = || thread::sleep(Duration::from_millis(5));
    for made in (0..PRESTARTED_THREADS).map(|_| spawn_blocking(busy)).collect::<Vec<_>>() {
        // The task cannot panic.
        let _ = made.await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_limit_check_passes_with_enough_threads() {
        check_thread_limit(4).unwrap();
    }

    #[test]
    fn low_thread_limit_is_rejected_with_a_remedy() {
        let rejected = too_few(3, 18, &io::ErrorKind::WouldBlock.into()).to_string();
        assert!(
            rejected.contains("3 more threads") && rejected.contains("ulimit -u"),
            "{rejected}"
        );
    }
}
