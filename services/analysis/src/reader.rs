//! Reads the history within the CPU budget.
//!
//! Invariant: beyond a short burst, the CPU time of the analysis threads stays within `analysis.cpu_percent`.

use std::{
    cell::{Cell, OnceCell},
    ops::{Range, RangeInclusive},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use history::QueryContext;
use parking_lot::{Condvar, Mutex};
use promql::{Error, QueryLimits, Queryable, Series, Steps};
use raft::Role;
use rustix::time::{ClockId, clock_gettime};
use series::{Labels, Matcher, Samples, Selection, SelectionTooLarge, Store};
use tokio::sync::watch;
use tracing::warn;

use crate::Shared;

/// CPU seconds that can be saved up, so that a small installation gets its results at once.
const BURST_SECONDS: f64 = 2.0;
/// Shorter pauses are postponed, which saves wake-ups.
const MIN_PAUSE: Duration = Duration::from_millis(250);
/// Maximum memory of a selection or query.
const MAX_READ_BYTES: usize = 24 << 20;
/// Maximum number of samples of one series in a read.
const MAX_SAMPLES: usize = 1_500_000;
/// Maximum number of listed series: as many as the default `analysis.memory` has models for.
const MAX_SERIES: usize = 100_000;
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
/// Bounds only a run that hangs: one that is paced may take hours.
const RUN_TIMEOUT: Duration = Duration::from_secs(86_400);
const LOOKBACK: i64 = 300_000;

/// The node is stopping, or no longer leads `meta`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Interrupted;

/// A token bucket of CPU time that the analysis threads share. They also sleep on it.
#[derive(Default)]
pub(crate) struct Budget {
    account: Mutex<Account>,
    woken: Condvar,
    is_stopping: Arc<AtomicBool>,
}

#[derive(Default)]
struct Account {
    /// CPU seconds that were used and are not yet covered by elapsed time.
    debt: f64,
    updated: Option<Instant>,
    total: Duration,
}

impl Account {
    /// Records CPU time, and returns the pause that it requires.
    fn charge(&mut self, used: Duration, share: f64, now: Instant) -> Duration {
        let elapsed = self.updated.replace(now).map_or(Duration::ZERO, |last| now - last);
        self.debt = (self.debt - share * elapsed.as_secs_f64()).max(0.0) + used.as_secs_f64();
        self.total += used;
        Duration::from_secs_f64((self.debt - BURST_SECONDS).max(0.0) / share)
    }
}

impl Budget {
    /// Sleeps for a duration, or until [`Self::wake`] is called.
    pub(crate) fn sleep(&self, duration: Duration) {
        let mut account = self.account.lock();
        if !self.is_stopping() {
            self.woken.wait_for(&mut account, duration);
        }
    }

    pub(crate) fn wake(&self) {
        let _account = self.account.lock();
        self.woken.notify_all();
    }

    pub(crate) fn stop(&self) {
        self.is_stopping.store(true, Relaxed);
        self.wake();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Relaxed)
    }

    pub(crate) fn total(&self) -> Duration {
        self.account.lock().total
    }
}

/// Returns the CPU time of the calling thread.
pub(crate) fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

thread_local! {
    /// The thread's CPU time that has been charged to the budget.
    static CHARGED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Access to the history for one run of an analysis thread.
pub(crate) struct Reader<'a> {
    /// The local store, which has all current series of resources.
    pub(crate) store: &'a Store,
    context: QueryContext<'a>,
    /// The reason why a read has returned only the local samples.
    pub(crate) store_error: OnceCell<String>,
    budget: &'a Budget,
    share: f64,
    role: watch::Receiver<Role>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(shared: &'a Shared) -> Option<Self> {
        let limits = QueryLimits {
            bytes: MAX_READ_BYTES,
            deadline: Instant::now() + RUN_TIMEOUT,
            cancelled: Arc::clone(&shared.budget.is_stopping),
            lookback: LOOKBACK,
            scope: series::Scope::ALL,
        };
        let context = shared.history.context(limits).ok()?;
        Some(Self {
            store: context.store,
            context,
            store_error: OnceCell::new(),
            budget: &shared.budget,
            share: shared.settings().cpu_share,
            role: shared.shards.meta_role(),
        })
    }

    /// Charges the thread's CPU time since the last call, and sleeps if the budget is used up.
    pub(crate) fn pace(&self) -> Result<(), Interrupted> {
        let now = cpu_time();
        let used = now.saturating_sub(CHARGED.replace(now));
        let pause = self.budget.account.lock().charge(used, self.share, Instant::now());
        if pause >= MIN_PAUSE {
            self.budget.sleep(pause);
        }
        let goes_on = !self.budget.is_stopping() && self.role.borrow().is_leader();
        goes_on.then_some(()).ok_or(Interrupted)
    }

    /// Calls `each` for every matching series that has samples in the range.
    pub(crate) fn read(
        &self,
        matchers: &[Matcher],
        range: RangeInclusive<i64>,
        mut each: impl FnMut(&Labels, &Samples),
    ) -> Result<(), Interrupted> {
        if self.read_external(matchers, &range, &mut each)? {
            return Ok(());
        }
        // A selection holds its blocks open and a copy of the head, so it must be short-lived and small.
        let all = self.store.series(&[matchers.to_vec()], &range, usize::MAX);
        all.chunks(1).try_for_each(|one| self.read_local(one, range.clone(), &mut each))
    }

    /// Calls `each` for each of these series that has samples in the range.
    pub(crate) fn read_exact(
        &self,
        series: &[Labels],
        range: RangeInclusive<i64>,
        mut each: impl FnMut(&Labels, &Samples),
    ) -> Result<(), Interrupted> {
        if series
            .iter()
            .all(|one| self.context.is_local(&[Matcher::equal(series::NAME, one.name())], &range))
        {
            return self.read_local(series, range, each);
        }
        series.iter().try_for_each(|wanted| {
            let matchers: Vec<_> =
                wanted.iter().map(|(name, value)| Matcher::equal(name, value)).collect();
            self.read(&matchers, range.clone(), |labels, samples| {
                if labels == wanted {
                    each(labels, samples);
                }
            })
        })
    }

    /// Reads from both stores. Returns false if the caller is to read the local one instead.
    fn read_external(
        &self,
        matchers: &[Matcher],
        range: &RangeInclusive<i64>,
        mut each: impl FnMut(&Labels, &Samples),
    ) -> Result<bool, Interrupted> {
        if self.context.is_local(matchers, range) {
            return Ok(false);
        }
        let mut has_series = false;
        let read = self.context.select(matchers, range.clone(), |labels, samples| {
            has_series = true;
            each(labels, samples);
            self.pace().map_err(|Interrupted| Error::Timeout)
        });
        self.pace()?;
        let Err(error) = read else { return Ok(true) };
        self.store_error.get_or_init(|| format!("samples are missing: {error}"));
        Ok(has_series)
    }

    fn read_local(
        &self,
        series: &[Labels],
        range: RangeInclusive<i64>,
        mut each: impl FnMut(&Labels, &Samples),
    ) -> Result<(), Interrupted> {
        let read = |selection: Selection| {
            selection.read(MAX_SAMPLES, |labels, samples| {
                each(labels, samples);
                Ok::<_, SelectionTooLarge>(())
            })
        };
        if self.store.select_exact(series, range, MAX_READ_BYTES).and_then(read).is_err() {
            warn!(series = %series[0], "the analysis skips a series that has too many samples");
        }
        self.pace()
    }

    /// Lists the series that the first selector of a query reads in a period.
    pub(crate) fn first_operand(
        &self,
        expr: &str,
        period: &Range<i64>,
    ) -> Result<Vec<Labels>, Error> {
        let steps = Steps { start: period.start, end: period.end, step: LOOKBACK };
        let reads = promql::Query::parse(expr)?.reads(self.store, steps, &self.context.bounds)?;
        let Some(read) = reads.into_iter().next() else { return Ok(Vec::new()) };
        let all = self.context.series(&[read.matchers], &read.range, MAX_SERIES)?;
        if all.len() < MAX_SERIES { Ok(all) } else { Err(Error::TooLarge) }
    }

    /// Evaluates a query. Call [`Self::pace`] afterwards.
    pub(crate) fn query(&self, expr: &str, steps: Steps) -> Result<Vec<Series>, promql::Error> {
        let limits =
            QueryLimits { deadline: Instant::now() + QUERY_TIMEOUT, ..self.context.bounds.clone() };
        evaluate(&self.context, expr, steps, &limits)
    }
}

/// Evaluates a query whose result is a set of series.
pub(crate) fn evaluate(
    context: &QueryContext<'_>,
    expr: &str,
    steps: Steps,
    limits: &QueryLimits,
) -> Result<Vec<Series>, promql::Error> {
    // Range evaluation rejects range vectors and strings, and turns a scalar into a series.
    // With a single step, VictoriaMetrics looks back only as far as that step is long.
    let steps = Steps { step: if steps.step > 0 { steps.step } else { LOOKBACK }, ..steps };
    Ok(context.evaluate(&promql::Query::parse(expr)?, steps, limits)?.value.into_series())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_thread_gets_its_share_after_one_burst() {
        let (mut account, start) = (Account::default(), Instant::now());
        account.charge(Duration::ZERO, 0.04, start);
        let (work, mut now) = (Duration::from_millis(10), start + Duration::from_secs(86_400));
        let busy_since = now;
        for _ in 0..10_000 {
            now += work;
            now += account.charge(work, 0.04, now);
        }
        let share = (100.0 - BURST_SECONDS) / (now - busy_since).as_secs_f64();
        assert!((0.0399..0.0401).contains(&share), "{share}");
    }
}
