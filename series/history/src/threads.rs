//! The threads of the history. If processors are short, the system prefers those that decide health.

use std::{io, sync::Arc, thread, time::Duration};

use parking_lot::Mutex;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::Semaphore,
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::Unavailable;

/// By so much their priority is lower, which gives each a third of the share of another thread.
const NICENESS: i32 = 5;
/// Writes that are read or stored at once. Others wait.
const WRITES: usize = 32;
/// How long a stop waits for work that blocks.
const LAST_WORK: Duration = Duration::from_secs(2);

pub(crate) struct Threads {
    runtime: Mutex<Option<Runtime>>,
    handle: Handle,
    stop: CancellationToken,
    tasks: TaskTracker,
    /// How many queries run at once, and how many writes are decoded.
    pub(crate) width: usize,
    pub(crate) queries: Arc<Semaphore>,
    pub(crate) decoders: Semaphore,
    pub(crate) writes: Arc<Semaphore>,
}

impl Threads {
    pub(crate) fn start() -> io::Result<Self> {
        let width = thread::available_parallelism().map_or(2, usize::from).clamp(2, 8);
        let runtime = Builder::new_multi_thread()
            .enable_all()
            .thread_name("history")
            .worker_threads(width / 2)
            .max_blocking_threads(2 * width + 12)
            // They are there when the system has no more to give.
            .thread_keep_alive(Duration::from_secs(86_400))
            .thread_stack_size(promql::STACK)
            // On Linux this concerns the calling thread alone.
            .on_thread_start(|| {
                if cfg!(target_os = "linux") {
                    let _ = rustix::process::nice(NICENESS);
                }
            })
            .build()?;
        Ok(Self {
            handle: runtime.handle().clone(),
            runtime: Mutex::new(Some(runtime)),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            width,
            queries: Arc::new(Semaphore::new(width)),
            decoders: Semaphore::new(width),
            writes: Arc::new(Semaphore::new(WRITES)),
        })
    }

    /// Runs a task until the history stops.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn_on(self.stop.clone().run_until_cancelled_owned(task), &self.handle);
    }

    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        self.tasks.spawn_blocking_on(work, &self.handle).await.map_err(|error| {
            Unavailable(
                if error.is_panic() {
                    "the fault is on this side; the log has more"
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
        // What is left writes files that count only once they are whole.
        let _ = timeout(LAST_WORK, self.tasks.wait()).await;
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
