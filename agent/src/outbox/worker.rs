//! The thread that does all disk I/O of the outbox.
//!
//! Invariant: it does not hold the lock during I/O.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use link::protocol::Record;

use super::{Backlog, Shared};
use crate::spool::{Batch, Position, Spool};

struct Job {
    acknowledged: Option<Position>,
    max_bytes: Option<u64>,
    records: Vec<Record>,
    /// True if the disk has failed and its next attempt is due.
    is_retry: bool,
    should_read: bool,
    is_last: bool,
}

/// Runs until the outbox closes. A failed disk is retried at the interval `spill_after`.
pub(super) fn supervise(
    shared: &Shared,
    directory: &Path,
    mut max_bytes: u64,
    spill_after: Duration,
) {
    tasks::supervised_blocking("agent-spool", || {
        run(shared, directory, &mut max_bytes, spill_after);
    });
}

fn run(shared: &Shared, directory: &Path, max_bytes: &mut u64, spill_after: Duration) {
    // A position from before a panic may mean something else in the reopened spool. Its records are uploaded again.
    shared.update(|state| {
        if !matches!(state.backlog, Backlog::Wanted) {
            state.backlog = Backlog::Idle;
        }
        state.acknowledged = None;
    });
    shared.state.lock().busy_since = Some(Instant::now());
    let mut spool = Spool::open(directory.to_owned(), *max_bytes);
    publish(shared, &spool, None);
    let mut retry_at = None;
    loop {
        retry_at = spool.has_failed().then(|| retry_at.unwrap_or(Instant::now() + spill_after));
        let job = next_job(shared, &spool, spill_after, retry_at);
        retry_at = retry_at.filter(|_| !job.is_retry);
        *max_bytes = job.max_bytes.unwrap_or(*max_bytes);
        let batch = job.run(&mut spool);
        publish(shared, &spool, batch);
        if job.is_last {
            return shared.update(|state| state.is_closed = true);
        }
    }
}

fn next_job(shared: &Shared, spool: &Spool, max_age: Duration, retry_at: Option<Instant>) -> Job {
    let mut state = shared.state.lock();
    loop {
        let (now, is_last) = (Instant::now(), state.is_closing);
        let spill_at = state.queue.spill_at(max_age);
        let is_due = |at: Option<Instant>| at.is_some_and(|at| is_last || at <= now);
        let should_read = matches!(state.backlog, Backlog::Wanted) && spool.is_readable();
        let (should_spill, is_retry) = (is_due(spill_at), is_due(retry_at));
        let (acknowledged, max_bytes) = (state.acknowledged.take(), state.max_bytes.take());
        let has_update = acknowledged.is_some() || max_bytes.is_some();
        if should_spill || is_retry || should_read || is_last || has_update {
            state.busy_since = Some(now);
            let records = if should_spill { state.queue.take() } else { Vec::new() };
            return Job { acknowledged, max_bytes, records, is_retry, should_read, is_last };
        }
        match spill_at.into_iter().chain(retry_at).min() {
            Some(deadline) => _ = shared.work.wait_until(&mut state, deadline),
            None => shared.work.wait(&mut state),
        }
    }
}

impl Job {
    fn run(&self, spool: &mut Spool) -> Option<Batch> {
        if let Some(position) = self.acknowledged {
            spool.acknowledge(position);
        }
        if let Some(max_bytes) = self.max_bytes {
            spool.resize(max_bytes);
        }
        if !self.records.is_empty() {
            spool.append(&self.records);
        }
        if self.is_retry {
            spool.retry();
        }
        self.should_read.then(|| spool.read()).flatten()
    }
}

fn publish(shared: &Shared, spool: &Spool, batch: Option<Batch>) {
    let status = spool.status();
    let mut is_news = false;
    shared.update(|state| {
        is_news = state.spool.spool_error != status.spool_error;
        (state.spool, state.busy_since) = (status.clone(), None);
        if let (Backlog::Wanted, Some(batch)) = (&state.backlog, batch) {
            state.backlog = Backlog::Loaded(batch);
        }
    });
    match status.spool_error {
        Some(error) if is_news => tracing::warn!("{error}"),
        None if is_news => tracing::info!("the spool works again"),
        _ => {}
    }
}
