//! Measures how long this process could not run, for example because it was short of CPU or memory.
//!
//! Invariant: a stall counts from its start, even before the monitoring task runs again, because a timeout that fires
//! at the end of the stall is evaluated immediately.

use std::{
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::Duration,
};

use tokio::time::{Instant, sleep_until};

const TICK: Duration = Duration::from_millis(20);
/// Normal timer lateness, which does not count as a stall.
const TIMER_SLACK: Duration = Duration::from_millis(10);

/// Total stall time. Clones share it.
#[derive(Debug, Clone)]
pub struct Stalls {
    counted: Arc<StallCounters>,
}

#[derive(Debug)]
struct StallCounters {
    began: Instant,
    /// Total of the finished stalls, in microseconds.
    sum: AtomicU64,
    /// Next scheduled run of the monitoring task, in microseconds since `began`.
    due: AtomicU64,
}

impl Stalls {
    /// Starts the monitoring task, which runs until the last clone is dropped.
    #[must_use]
    pub fn watch() -> Self {
        let stall_counters = StallCounters {
            began: Instant::now(),
            sum: AtomicU64::new(0),
            due: micros(TICK).into(),
        };
        let stall_counters = Arc::new(stall_counters);
        tokio::spawn(watch(Arc::downgrade(&stall_counters), stall_counters.began + TICK));
        Self { counted: stall_counters }
    }

    /// Returns the total stall time, including a stall in progress.
    #[must_use]
    pub fn sum(&self) -> Duration {
        Duration::from_micros(self.counted.sum.load(SeqCst)) + self.counted.overdue()
    }
}

impl StallCounters {
    fn overdue(&self) -> Duration {
        let due = Duration::from_micros(self.due.load(SeqCst));
        let late = self.began.elapsed().saturating_sub(due);
        if late > TIMER_SLACK { late } else { Duration::ZERO }
    }
}

async fn watch(stall_counters: Weak<StallCounters>, mut due: Instant) {
    loop {
        sleep_until(due).await;
        let Some(stall_counters) = stall_counters.upgrade() else { return };
        let late = stall_counters.overdue();
        due = Instant::now() + TICK;
        // With this order, a concurrent reader counts a stall twice instead of missing it.
        stall_counters.sum.fetch_add(micros(late), SeqCst);
        stall_counters.due.store(micros(due - stall_counters.began), SeqCst);
    }
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stall_is_counted_immediately() {
        let stalls = Stalls::watch();
        tokio::time::sleep(Duration::from_millis(50)).await;
        let before = stalls.sum();
        // Blocks the runtime's only thread.
        std::thread::sleep(Duration::from_millis(300));
        let during = stalls.sum() - before;
        assert!(during >= Duration::from_millis(250), "{during:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
        let after = stalls.sum() - before;
        assert!(after >= during, "{after:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_process_that_runs_on_time_has_no_stalls() {
        let stalls = Stalls::watch();
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert_eq!(stalls.sum(), Duration::ZERO);
    }
}
