//! Measures how long this process could not run, for example because it was short of CPU or memory.
//!
//! Invariant: a stall counts from its start, even before the monitoring task runs again, because a timeout that fires
//! at the end of the stall is evaluated immediately.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    runtime::Handle,
    time::{Instant, sleep_until},
};

const TICK: Duration = Duration::from_millis(20);
/// Normal timer lateness, which does not count as a stall.
pub const TIMER_SLACK: Duration = Duration::from_millis(10);

/// Total stall time. It is measured only while a [`StallTimer`] exists, so that an idle node sleeps. Clones share it.
#[derive(Debug, Clone)]
pub struct Stalls {
    state: Arc<Mutex<State>>,
    runtime: Handle,
}

#[derive(Debug, Default)]
struct State {
    /// Total of the finished stalls.
    sum: Duration,
    /// Next run of the monitoring task, if there is one.
    due: Option<Instant>,
    timers: usize,
}

/// Measures the stalls from its start until it is dropped.
#[derive(Debug)]
pub struct StallTimer<'a> {
    stalls: &'a Stalls,
    before: Duration,
}

impl Stalls {
    /// Watches the current runtime.
    #[must_use]
    pub fn watch() -> Self {
        Self { state: Arc::default(), runtime: Handle::current() }
    }

    /// Starts a measurement.
    #[must_use]
    pub fn start_timer(&self) -> StallTimer<'_> {
        let mut state = self.state.lock();
        state.timers += 1;
        if state.due.is_none() {
            let due = *state.due.insert(Instant::now() + TICK);
            self.runtime.spawn(monitor(Arc::clone(&self.state), due));
        }
        StallTimer { stalls: self, before: state.total() }
    }

    /// Returns the total stall time, including a stall in progress.
    #[must_use]
    pub fn sum(&self) -> Duration {
        self.state.lock().total()
    }
}

impl StallTimer<'_> {
    /// Returns the stall time since the start.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.stalls.sum().saturating_sub(self.before)
    }
}

impl Drop for StallTimer<'_> {
    fn drop(&mut self) {
        self.stalls.state.lock().timers -= 1;
    }
}

impl State {
    fn total(&self) -> Duration {
        let late = self.due.map(|due| due.elapsed()).filter(|late| *late > TIMER_SLACK);
        self.sum + late.unwrap_or_default()
    }
}

async fn monitor(state: Arc<Mutex<State>>, mut due: Instant) {
    loop {
        sleep_until(due).await;
        let mut state = state.lock();
        let (total, before) = (state.total(), state.sum);
        (state.sum, due) = (total, Instant::now() + TICK);
        // After a stall, the next timer may be waiting for the CPU.
        state.due = (state.timers > 0 || total > before).then_some(due);
        if state.due.is_none() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    #[tokio::test]
    async fn a_stall_is_counted_immediately() {
        let stalls = Stalls::watch();
        let timer = stalls.start_timer();
        // Blocks the runtime's only thread.
        std::thread::sleep(Duration::from_millis(300));
        let during = timer.elapsed();
        assert!(during >= Duration::from_millis(250), "{during:?}");
        sleep(2 * TICK).await;
        assert!(timer.elapsed() >= during);
    }

    #[tokio::test(start_paused = true)]
    async fn the_task_ends_with_the_last_timer_and_restarts_with_the_next() {
        let stalls = Stalls::watch();
        let timer = stalls.start_timer();
        sleep(100 * TICK).await;
        assert_eq!(timer.elapsed(), Duration::ZERO);
        drop(timer);
        sleep(2 * TICK).await;
        assert_eq!(Handle::current().metrics().num_alive_tasks(), 0);
        let timer = stalls.start_timer();
        advance(10 * TICK).await;
        assert_eq!(timer.elapsed(), 9 * TICK);
    }
}
