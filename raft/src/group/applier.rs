//! The thread that applies the entries of all groups.
//!
//! Invariant: jobs run sequentially, in submission order. Writers to one store serialise anyway. A dedicated thread
//! saves two thread switches per entry, and a stalled disk does not block the threads that serve reads.

use std::{
    any::Any,
    io, panic,
    sync::{Arc, mpsc},
    thread::{self, JoinHandle},
};

use parking_lot::Mutex;
use tokio::sync::oneshot;

type Job = Box<dyn FnOnce() + Send>;

/// Handle for submitting jobs to the thread.
#[derive(Debug, Clone)]
pub(crate) struct Applier {
    /// Bounded by the number of groups: each has at most one job at a time.
    jobs: Arc<Mutex<Option<mpsc::Sender<Job>>>>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
    /// In a simulation there are no threads: jobs run inline after this delay.
    #[cfg(test)]
    simulated: Option<fn() -> std::time::Duration>,
}

impl Applier {
    /// Starts the thread.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub(crate) fn start() -> io::Result<Self> {
        let (jobs, waiting) = mpsc::channel::<Job>();
        let thread = thread::Builder::new().name("apply".to_owned());
        let thread = thread.spawn(move || waiting.into_iter().for_each(|job| job()))?;
        let (jobs, thread) = (Arc::new(Mutex::new(Some(jobs))), Arc::new(Mutex::new(Some(thread))));
        Ok(Self {
            jobs,
            thread,
            #[cfg(test)]
            simulated: None,
        })
    }

    /// Creates an applier without a thread, whose jobs take the given time.
    #[cfg(test)]
    pub(crate) fn simulated(takes: fn() -> std::time::Duration) -> Self {
        Self { jobs: Arc::default(), thread: Arc::default(), simulated: Some(takes) }
    }

    /// Runs slow work other than applying on the blocking thread pool.
    ///
    /// # Errors
    /// The job panicked.
    pub(crate) async fn run_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        #[cfg(test)]
        if self.simulated.is_some() {
            return Ok(job());
        }
        tokio::task::spawn_blocking(job).await.map_err(io::Error::other)
    }

    /// Runs a job and waits for its result.
    ///
    /// # Errors
    /// The job panicked (the thread survives), or the thread has stopped.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        #[cfg(test)]
        if let Some(takes) = self.simulated {
            tokio::time::sleep(takes()).await;
            return Ok(job());
        }
        let (done, result) = oneshot::channel();
        let job = move || {
            // The caller may be gone; the job's effects remain.
            let _ = done.send(panic::catch_unwind(panic::AssertUnwindSafe(job)));
        };
        let ended = || io::Error::other("the apply thread has stopped");
        let sent = self.jobs.lock().as_ref().is_some_and(|jobs| jobs.send(Box::new(job)).is_ok());
        if !sent {
            return Err(ended());
        }
        result.await.map_err(|_| ended())?.map_err(|panic| io::Error::other(text_of(&*panic)))
    }

    /// Finishes the queued jobs and joins the thread. Exiting while a thread still uses the store would crash the
    /// process.
    pub(crate) fn close(&self) {
        self.jobs.lock().take();
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            // Job panics are caught, so the join cannot fail.
            let _ = thread.join();
        }
    }
}

fn text_of(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    format!("applying an entry panicked: {}", text.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn jobs_run_in_order_and_a_panic_fails_only_its_own_job() {
        let applier = Applier::start().unwrap();
        assert_eq!(applier.run(|| 1).await.unwrap(), 1);
        let error = applier.run(|| -> u8 { panic!("out of order") }).await.unwrap_err();
        assert_eq!(error.to_string(), "applying an entry panicked: out of order");
        let (first, second) = tokio::join!(applier.run(|| 2), applier.run(|| 3));
        assert_eq!((first.unwrap(), second.unwrap()), (2, 3));
        applier.close();
        assert!(applier.run(|| 4).await.is_err(), "no job runs after close");
    }
}
