//! End-to-end tests that measure, or that hurt nodes: others beside them would make a node late.

mod cluster_kill;
mod idle_streams;
mod kill;
mod planned;
mod scale;
mod watch_failover;

use tokio::sync::{Mutex, MutexGuard};

/// The turn to have the machine.
async fn machine() -> MutexGuard<'static, ()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());
    ONE_AT_A_TIME.lock().await
}
