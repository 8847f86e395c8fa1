//! The requests of one query context to the external store.
//!
//! Invariant: a query gives up its local slot before it waits for the store, so a slow store delays no local query.

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::BTreeSet,
    fmt,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use parking_lot::Mutex;
use promql::{Error, QueryLimits};
use series::{Matcher, Store};
use tokio::time::{sleep, timeout};

use super::{
    Result, Times,
    coverage::{Coverage, selects_local_metrics},
    labels::Learned,
};
use crate::{
    External, History, Permit, QUERY_TIMEOUT,
    query::LOOKBACK,
    remote_read::{Query, Reply, unavailable},
    slots::Slots,
};

/// Concurrent queries of users, and again of rules. Each may hold a response; a browser makes six at a time.
const MAX_RUNNING: usize = 6;
/// Queries of users that run or wait, each on its own thread: the panels of a few large dashboards.
const MAX_ADMITTED: usize = 128;
pub(crate) const MAX_THREADS: usize = MAX_ADMITTED + MAX_RUNNING;
/// Time after which a waiting query notices that its caller is gone.
const CANCEL_INTERVAL: Duration = Duration::from_millis(250);
/// Time after which a query that has a local result tests whether the store is down or only slow.
const TEST_INTERVAL: Duration = Duration::from_secs(3);

/// The state that all queries of a node share.
pub(crate) struct State {
    admitted: Slots,
    running: Slots,
    pub(crate) rules: Slots,
    pub(super) learned: Mutex<Learned>,
}

impl Default for State {
    fn default() -> Self {
        let slots = |all| Slots::new(all, all / 2);
        Self {
            admitted: slots(MAX_ADMITTED),
            running: slots(MAX_RUNNING),
            rules: slots(MAX_RUNNING),
            learned: Mutex::default(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Alerts or models depend on the result, so it must be complete.
    Decision,
    /// A person sees the result with its warnings.
    Display,
    /// A person sees everything in the store of `read_url`. While that fails, they see the local metrics.
    Browse,
}

pub(crate) struct Remote<'a> {
    pub(super) history: &'a History,
    pub(super) store: &'a Store,
    /// `None` with `read_url`.
    pub(super) external: Option<Arc<External>>,
    pub(super) coverage: Coverage,
    pub(super) purpose: Purpose,
    pub(super) parameters: Vec<(String, String)>,
    pub(super) deadline: Option<Instant>,
    pub(super) warnings: RefCell<BTreeSet<String>>,
    pub(super) has_failed: Cell<bool>,
    pub(super) stats: Cell<Option<serde_json::Value>>,
    pub(crate) local_slot: RefCell<Option<Permit>>,
    slots: RefCell<Vec<Permit>>,
    /// True if the local store responds instead of a store of `read_url` that fails.
    has_fallback: Cell<bool>,
    /// Fails the remaining requests at once, instead of letting each time out.
    outage: OnceCell<Error>,
}

impl fmt::Debug for Remote<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.coverage.fmt(out)
    }
}

impl<'a> Remote<'a> {
    pub(crate) fn new(history: &'a History, store: &'a Store) -> Option<Self> {
        history.has_external_store().then(|| Self {
            history,
            store,
            external: history.external(),
            coverage: coverage(history, store),
            purpose: Purpose::Decision,
            parameters: Vec::new(),
            deadline: None,
            warnings: RefCell::default(),
            has_failed: Cell::default(),
            stats: Cell::default(),
            local_slot: RefCell::default(),
            slots: RefCell::default(),
            has_fallback: Cell::default(),
            outage: OnceCell::new(),
        })
    }

    pub(super) fn is_local(&self, matchers: &[Matcher], range: &Times) -> bool {
        self.purpose != Purpose::Browse && *range.start() >= self.coverage.local_from(matchers)
    }

    /// Reads from the store of `read_url`. Returns `None`, with a warning, if that fails and only local metrics are
    /// selected. The store comes first, because it also has those of other writers.
    pub(super) fn browse<T>(
        &self,
        selectors: &[Vec<Matcher>],
        read: impl FnOnce() -> Result<T>,
    ) -> Result<Option<T>> {
        let has_fallback = !selectors.is_empty()
            && selectors.iter().all(|matchers| selects_local_metrics(matchers));
        self.has_fallback.set(has_fallback);
        self.tolerate(read().map(Some), has_fallback)
    }

    /// Sends a request to a route after `/api/v1/`.
    pub(super) fn request(
        &self,
        route: &str,
        parameters: &[(&str, String)],
        limits: &QueryLimits,
    ) -> Result<Reply> {
        let own = parameters.iter().map(|(name, value)| (*name, &**value));
        let passed = self.parameters.iter().map(|(name, value)| (&**name, &**value));
        let query = Query::new(route, own.chain(passed), QUERY_TIMEOUT);
        let history = self.history.clone();
        let has_fallback = self.has_fallback.get();
        let max_bytes = max_response_bytes(limits);
        let reply = self.wait(limits, async move {
            let shared = &history.0;
            let store =
                shared.read_endpoint().ok_or_else(|| unavailable("it is no longer configured"))?;
            tokio::select! {
                reply = Box::pin(shared.read_remote(store, query, max_bytes)) => reply,
                error = Box::pin(wait_for_outage(&history)), if has_fallback => Err(error),
            }
        })?;
        match reply {
            Ok(reply) => self
                .tolerate(reply.check_complete(), self.purpose == Purpose::Browse)
                .map(|()| reply),
            // Stores also report their own failures as errors of the query.
            Err(error @ (Error::Execution(_) | Error::Unavailable(_))) => {
                self.confirm(limits, false)?;
                Err(self.note(error))
            }
            Err(error) => Err(error),
        }
    }

    /// Verifies that the store has its samples, after a result that could also mean that it has lost them.
    /// `is_useful` is true if a person should get that result in any case.
    pub(super) fn confirm(&self, limits: &QueryLimits, is_useful: bool) -> Result {
        if self.purpose == Purpose::Browse {
            return Ok(());
        }
        let history = self.history.clone();
        let confirmed = self.wait(limits, async move { history.complete_until().await })?;
        let confirmed = confirmed.map(drop).map_err(|reason| Error::Unavailable(reason.0));
        self.tolerate(confirmed, is_useful).map_err(|error| self.note_outage(error))
    }

    /// Turns a failure of the store into a warning, if the result is for a person and useful without it.
    pub(super) fn tolerate<T: Default>(&self, result: Result<T>, is_useful: bool) -> Result<T> {
        match result {
            Err(Error::Unavailable(reason)) if is_useful && self.purpose != Purpose::Decision => {
                self.warnings.borrow_mut().insert(format!("samples may be missing: {reason}"));
                Ok(T::default())
            }
            other => other.map_err(|error| self.note(error)),
        }
    }

    fn note(&self, error: Error) -> Error {
        self.has_failed.set(self.has_failed.get() || matches!(error, Error::Unavailable(_)));
        error
    }

    pub(super) fn note_outage(&self, error: Error) -> Error {
        self.note(self.outage.get_or_init(|| error).clone())
    }

    /// Runs a task that contacts the store, and blocks until it ends.
    pub(super) fn wait<T: Send + 'static>(
        &self,
        limits: &QueryLimits,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Result<T> {
        if let Some(error) = self.outage.get() {
            return Err(self.note(error.clone()));
        }
        let result = self.change_slot(limits).and_then(|()| self.block_on(limits, task));
        result.map_err(|error| self.note_outage(error))
    }

    fn change_slot(&self, limits: &QueryLimits) -> Result {
        if self.local_slot.borrow().is_none() {
            return Ok(());
        }
        let shared = Arc::clone(&self.history.0);
        let scope = shared.account(&limits.scope);
        let admitted = shared.reads.admitted.acquire(&scope).now_or_never();
        let mut slots = self.slots.borrow_mut();
        slots.push(admitted.ok_or_else(|| unavailable("too many queries are waiting for it"))?);
        self.local_slot.take();
        slots.push(
            self.block_on(limits, async move { shared.reads.running.acquire(&scope).await })?,
        );
        Ok(())
    }

    fn block_on<T: Send + 'static>(
        &self,
        limits: &QueryLimits,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Result<T> {
        let deadline = self.deadline.map_or(limits.deadline, |own| own.min(limits.deadline));
        let cancelled = Arc::clone(&limits.cancelled);
        let mut task = Box::pin(task);
        let bounded = async move {
            while !cancelled.load(Relaxed) {
                let remaining = deadline.checked_duration_since(Instant::now())?;
                if let Ok(output) = timeout(remaining.min(CANCEL_INTERVAL), &mut task).await {
                    return Some(output);
                }
            }
            None
        };
        let output = self.history.0.threads.block_on(bounded).flatten();
        output.ok_or_else(|| unavailable("it did not respond in time"))
    }
}

/// Returns once the store fails a small query. A store that hangs would otherwise leave no time for a local result.
async fn wait_for_outage(history: &History) -> Error {
    loop {
        sleep(TEST_INTERVAL).await;
        if let Err(reason) = history.learn_added_labels(None).await {
            return Error::Unavailable(reason.0);
        }
    }
}

/// A decoded response is about as large as its text, and both are held at once.
pub(super) fn max_response_bytes(limits: &QueryLimits) -> usize {
    limits.bytes / 2
}

fn coverage(history: &History, store: &Store) -> Coverage {
    let now = history.now().0;
    let usage = store.usage();
    let policy = history.0.policy(store);
    // Rules about the present stay local from a cluster's first second. This also covers samples not yet in a block.
    let recorded_from = usage.oldest.unwrap_or(now).min(now - 3 * LOOKBACK);
    let expired_until = now - policy.retention;
    let may_have_evicted = usage.disk_bytes > policy.disk_bytes / 2;
    let periods = history.external_periods().into_iter();
    Coverage {
        retained_from: if may_have_evicted {
            expired_until.max(recorded_from)
        } else {
            expired_until
        },
        recorded_from,
        periods: periods.map(|period| period.from..period.until.unwrap_or(i64::MAX)).collect(),
    }
}
