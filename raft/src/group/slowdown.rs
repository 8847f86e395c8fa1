//! One factor by which a node stretches its heartbeat interval, lease and timeouts.
//!
//! With fixed timing, a node that is short of CPU spends it on heartbeats whose responses come too
//! late to count, and then on elections. The factor follows two measurements: the share of time in
//! which the process could not run, and the round-trip time to a quorum.
//!
//! Invariant: only responses raise the factor, never silence, and a single pause at most doubles it.
//! So a dead or partitioned leader is replaced as fast as with fixed timing.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{Instant, error::Elapsed, timeout};

use crate::base::{
    stalls::Stalls,
    timing::{MAX_SLOWDOWN, RPC_TIMEOUT},
};

/// Heartbeat intervals without a response for which the factor does not fall: longer than the time
/// between two elections, whose requests are the only ones while there is no leader.
const HOLD: u32 = 20;

/// A factor between 1 and [`MAX_SLOWDOWN`], in percent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Factor(u32);

impl Factor {
    pub(crate) const ONE: Self = Self(100);
    pub(crate) const MAX: Self = Self(100 * MAX_SLOWDOWN);

    /// Clamps to the valid range, so the 0 that older nodes send means 1.
    pub(crate) fn from_percent(percent: u32) -> Self {
        Self(percent).clamp(Self::ONE, Self::MAX)
    }

    pub(crate) fn percent(self) -> u32 {
        self.0
    }

    pub(crate) fn scale(self, base: Duration) -> Duration {
        base * self.0 / 100
    }
}

/// The node's current factor. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Slowdown(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    stalls: Stalls,
    factor: AtomicU32,
    cpu: AtomicU32,
    /// The slowest response of each peer since the last heartbeat.
    round_trips: Mutex<BTreeMap<u64, Duration>>,
}

impl Slowdown {
    /// Needs a runtime.
    pub(crate) fn start() -> Self {
        let (factor, cpu) = (AtomicU32::default(), AtomicU32::default());
        Self(Arc::new(Inner {
            stalls: Stalls::watch(),
            factor,
            cpu,
            round_trips: Mutex::default(),
        }))
    }

    pub(crate) fn factor(&self) -> Factor {
        Factor::from_percent(self.0.factor.load(Relaxed))
    }

    /// The factor that this node's own CPU shortage calls for.
    pub(crate) fn cpu(&self) -> Factor {
        Factor::from_percent(self.0.cpu.load(Relaxed))
    }

    pub(crate) fn stalls(&self) -> &Stalls {
        &self.0.stalls
    }

    pub(crate) fn scale(&self, base: Duration) -> Duration {
        self.factor().scale(base)
    }

    /// Raises the factor to that of a leader which this node is about to replace.
    pub(crate) fn inherit(&self, factor: Factor) {
        self.0.factor.fetch_max(factor.0, Relaxed);
    }

    /// Records how long a peer took to respond to a heartbeat or a vote request.
    pub(crate) fn record(&self, peer: u64, round_trip: Duration) {
        let mut all = self.0.round_trips.lock();
        let slowest = all.entry(peer).or_default();
        *slowest = round_trip.max(*slowest);
    }

    /// A timeout that grows with the factor while it runs, and does not count a pause of the process.
    pub(crate) async fn timeout<F: Future>(
        &self,
        base: Duration,
        work: F,
    ) -> Result<F::Output, Elapsed> {
        let (began, stalled) = (Instant::now(), self.stalls().start_timer());
        let (mut work, mut left) = (pin!(work), base);
        loop {
            let result = timeout(left, &mut work).await;
            if result.is_ok() {
                return result;
            }
            let limit = self.scale(base).max(base + stalled.elapsed());
            left = limit.saturating_sub(began.elapsed());
            if left.is_zero() {
                return result;
            }
        }
    }
}

/// Updates a [`Slowdown`] once per heartbeat.
pub(crate) struct Estimator {
    slowdown: Slowdown,
    /// The time of the last update, and the sum of stalls until then.
    last: (Instant, Duration),
    /// Moving average of the share of time in which the process was stalled, in percent.
    stalled: u32,
    /// Updates since the last response.
    silent: u32,
}

impl Estimator {
    pub(crate) fn new(slowdown: Slowdown) -> Self {
        Self { last: (Instant::now(), slowdown.stalls().sum()), stalled: 0, silent: HOLD, slowdown }
    }

    /// Returns true if there is no sign of a CPU shortage, so that updates can be rare.
    pub(crate) fn is_calm(&self) -> bool {
        self.stalled < 3 && self.slowdown.factor() == Factor::ONE
    }

    /// `groups` yields the other voters of each group.
    pub(crate) fn update(&mut self, groups: impl Iterator<Item = Vec<u64>>) {
        let samples = std::mem::take(&mut *self.slowdown.0.round_trips.lock());
        self.silent = if samples.is_empty() { self.silent.saturating_add(1) } else { 0 };
        let (cpu, network) = (self.cpu(), network(&samples, groups));
        let (shared, now) = (&self.slowdown.0, self.slowdown.factor().0);
        let lowest = if (1..HOLD).contains(&self.silent) { now } else { now - now / 8 };
        let next = cpu.max(network).0.clamp(lowest, 2 * now);
        shared.cpu.store(cpu.0, Relaxed);
        shared.factor.store(next, Relaxed);
    }

    /// Quadratic in the stalled share: 1 up to a quarter, 4 at half, 16 for a process that hardly runs.
    /// A sample weighs a quarter however long it lasted, so one pause alone has no effect.
    fn cpu(&mut self) -> Factor {
        let now = (Instant::now(), self.slowdown.stalls().sum());
        let (at, sum) = std::mem::replace(&mut self.last, now);
        let share = percent(now.1.saturating_sub(sum), now.0 - at).min(100);
        self.stalled = (3 * self.stalled + share) / 4;
        Factor::from_percent(MAX_SLOWDOWN * self.stalled * self.stalled / 100)
    }
}

/// Keeps the RPC timeout at twice the round trip to the slowest quorum. A slow minority does not count.
fn network(samples: &BTreeMap<u64, Duration>, groups: impl Iterator<Item = Vec<u64>>) -> Factor {
    if samples.values().all(|took| *took * 2 <= RPC_TIMEOUT) {
        return Factor::ONE;
    }
    let quorum = |others: Vec<u64>| {
        let mut took: Vec<_> = others.iter().filter_map(|peer| samples.get(peer)).collect();
        took.sort_unstable();
        took.get(others.len().div_ceil(2).checked_sub(1)?).map(|took| **took)
    };
    let slowest = groups.filter_map(quorum).max().unwrap_or_default();
    Factor::from_percent(percent(slowest * 2, RPC_TIMEOUT))
}

fn percent(part: Duration, total: Duration) -> u32 {
    u32::try_from(100 * part.as_micros() / total.as_micros().max(1)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::{advance, sleep};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_slow_quorum_raises_the_factor_and_a_slow_minority_does_not() {
        let slowdown = Slowdown::start();
        let mut estimator = Estimator::new(slowdown.clone());
        let mut after = |millis: &[u64]| {
            for _ in 0..50 {
                for (peer, took) in (2..).zip(millis) {
                    slowdown.record(peer, Duration::from_millis(*took));
                }
                estimator.update([vec![2, 3, 4, 5]].into_iter());
            }
            slowdown.factor().percent()
        };
        assert_eq!(after(&[1, 900, 2, 900]), 100);
        assert_eq!(after(&[1, 900, 600, 900]), 500);
        assert_eq!(after(&[9_000, 9_000]), 1_600);
        assert_eq!(after(&[]), 100, "silence is not slowness");
    }

    #[tokio::test(start_paused = true)]
    async fn repeated_stalls_raise_the_factor_and_one_pause_does_not() {
        let slowdown = Slowdown::start();
        let mut estimator = Estimator::new(slowdown.clone());
        let _measuring = slowdown.stalls().start_timer();
        let mut stall = async |span| {
            advance(span).await;
            estimator.update(std::iter::empty());
            slowdown.factor()
        };
        assert_eq!(stall(60 * SECOND).await, Factor::ONE);
        assert_eq!(stall(SECOND).await, Factor(200));
        assert_eq!(stall(SECOND).await, Factor(400));
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_does_not_count_a_pause_of_the_process() {
        let slowdown = Slowdown::start();
        let work = async {
            advance(30 * SECOND).await;
            sleep(SECOND).await;
        };
        assert!(slowdown.timeout(2 * SECOND, work).await.is_ok());
        let began = Instant::now();
        assert!(slowdown.timeout(2 * SECOND, pending::<()>()).await.is_err());
        assert_eq!(began.elapsed(), 2 * SECOND);
    }
}
