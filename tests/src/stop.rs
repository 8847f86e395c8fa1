//! Graceful shutdown on SIGINT and SIGTERM.

use anyhow::{Result, bail};
use tokio::{
    select,
    signal::unix::{SignalKind, signal},
    sync::oneshot,
};

/// The exit code that shells report for an interrupted program.
const INTERRUPTED: i32 = 130;

/// Runs `work` until it completes or this process receives SIGINT or SIGTERM. On a signal the future is dropped, which
/// stops the nodes and brokers that it owns. A second signal exits immediately.
///
/// # Errors
///
/// Returns the error of `work`, or an error naming the signal.
pub async fn unless_stopped<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    // Install the handlers first: `work` may block this task for a long time.
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let (sender, stopped) = oneshot::channel();
    let listening = tokio::spawn(async move {
        let by = select! {
            _ = interrupt.recv() => "SIGINT",
            _ = terminate.recv() => "SIGTERM",
        };
        // The receiver is gone if the work has already completed.
        let _ = sender.send(by);
        select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        std::process::exit(INTERRUPTED);
    });
    let done = select! {
        done = work => done,
        Ok(by) = stopped => bail!("stopped by {by}"),
    };
    listening.abort();
    done
}

#[cfg(test)]
mod tests {
    use std::{future::pending, sync::Arc};

    use rustix::process::{Signal, getpid, kill_process};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_signal_drops_the_work_and_what_it_owns() {
        let held = Arc::new(());
        let gone = Arc::downgrade(&held);
        let (sender, began) = oneshot::channel();
        let work = tokio::spawn(unless_stopped(async move {
            let _held = held;
            sender.send(()).unwrap();
            pending::<Result<()>>().await
        }));
        began.await.unwrap();
        kill_process(getpid(), Signal::TERM).unwrap();
        let stopped = work.await.unwrap().unwrap_err();
        assert_eq!(stopped.to_string(), "stopped by SIGTERM");
        assert!(gone.upgrade().is_none());
        assert_eq!(unless_stopped(async { Ok(7) }).await.unwrap(), 7);
    }
}
