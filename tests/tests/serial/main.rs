//! End-to-end tests that measure performance or kill nodes. They run serially, because concurrent tests would delay the
//! nodes.

mod cluster_kill;
mod graceful_stop;
mod idle_streams;
mod kill;
mod scale;
mod watch_failover;

use tokio::sync::{Mutex, MutexGuard};

/// Takes the lock that serialises these tests.
async fn serial_lock() -> MutexGuard<'static, ()> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());
    ONE_AT_A_TIME.lock().await
}
