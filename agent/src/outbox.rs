//! Holds records until a node has acknowledged them.
//!
//! Records stay in memory while acknowledgements are prompt, which spares flash storage. After [`SPILL_AFTER`] a thread
//! moves them to the spool, from which they are uploaded as the backlog.
//!
//! Invariant: a record is uploaded until it is acknowledged, or is counted as dropped. No caller waits for the disk.

mod queue;
#[cfg(test)]
mod tests;
mod worker;

use std::{
    io,
    path::PathBuf,
    pin::pin,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use link::protocol::{FromAgent, Record, Status};
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use self::queue::Queue;
use crate::spool::{Batch, Position};

/// The default limit of the spool.
pub(crate) const DEFAULT_SPOOL_BYTES: u64 = 128 << 20;
/// The longest time for which a record is only in memory, and is lost if the agent is killed.
const SPILL_AFTER: Duration = Duration::from_secs(10);
/// The disk counts as hung if one operation takes this long.
const DISK_TIMEOUT: Duration = Duration::from_secs(20);

/// The records that await an upload. Cloning is cheap.
#[derive(Clone)]
pub(crate) struct Outbox(Arc<Handle>);

/// Stops the thread when the last clone is dropped.
struct Handle(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Wakes the thread.
    work: Condvar,
    /// Wakes the tasks.
    changed: Notify,
}

#[derive(Default)]
struct State {
    queue: Queue,
    last_number: u64,
    /// The number of the current upload in flight.
    current: Option<u64>,
    backlog: Backlog,
    /// An acknowledged position that the thread has not yet passed to the spool.
    acknowledged: Option<Position>,
    /// A new limit that the thread has not yet passed to the spool.
    max_bytes: Option<u64>,
    /// The spool's status after its last operation.
    spool: Status,
    busy_since: Option<Instant>,
    is_closing: bool,
    is_closed: bool,
}

/// The progress of the next upload from the spool.
#[derive(Default)]
enum Backlog {
    #[default]
    Idle,
    Wanted,
    Loaded(Batch),
    InFlight(u64, Position),
}

impl Outbox {
    /// Starts the thread that owns the spool in `directory`, which it creates. Problems of the disk appear in
    /// [`Self::status`].
    ///
    /// # Errors
    /// The thread cannot be started.
    pub(crate) fn open(directory: PathBuf, max_bytes: u64) -> io::Result<Self> {
        Self::start(directory, max_bytes, SPILL_AFTER)
    }

    fn start(directory: PathBuf, max_bytes: u64, spill_after: Duration) -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let own = Arc::clone(&shared);
        let run = move || worker::supervise(&own, &directory, max_bytes, spill_after);
        thread::Builder::new().name("spool".to_owned()).spawn(run)?;
        Ok(Self(Arc::new(Handle(shared))))
    }

    /// Adds a record, whether or not the agent is connected.
    pub(crate) fn push(&self, record: Record) {
        self.0.0.update(|state| state.queue.push(record));
    }

    /// Waits for the next [`FromAgent::Upload`], current records first. One upload of each sort is in flight until
    /// [`Self::ack`] or [`Self::reconnected`]. It is cancel-safe.
    pub(crate) async fn next(&self) -> FromAgent {
        let shared = &self.0.0;
        shared
            .wait_for(|state| {
                if matches!(state.backlog, Backlog::Idle) {
                    state.backlog = Backlog::Wanted;
                    shared.work.notify_one();
                }
                state.next_current().or_else(|| state.next_backlog())
            })
            .await
    }

    /// Deletes the records of an upload. An unknown number is ignored.
    pub(crate) fn ack(&self, number: u64) {
        self.0.0.update(|state| match state.backlog {
            Backlog::InFlight(sent, end) if sent == number => {
                (state.backlog, state.acknowledged) = (Backlog::Idle, Some(end));
            }
            _ if state.current == Some(number) => {
                state.current = None;
                state.queue.remove_sent();
            }
            _ => {}
        });
    }

    /// Makes the uploads in flight available again. Call it for each new connection, before [`Self::next`].
    pub(crate) fn reconnected(&self) {
        self.0.0.update(|state| (state.current, state.backlog) = (None, Backlog::Idle));
    }

    /// Changes the limit of the spool. A smaller one drops records as a full spool does.
    pub(crate) fn resize(&self, max_bytes: u64) {
        self.0.0.update(|state| state.max_bytes = Some(max_bytes));
    }

    /// Returns the status, in which the caller sets `clock_offset_ms`.
    #[must_use]
    pub(crate) fn status(&self) -> Status {
        let state = self.0.0.state.lock();
        let mut status = state.spool.clone();
        status.dropped_records += state.queue.dropped();
        if state.busy_since.is_some_and(|since| since.elapsed() > DISK_TIMEOUT) {
            status.spool_error = Some("the disk of the data directory does not respond".to_owned());
        }
        status
    }

    /// Writes all unacknowledged records to the spool and stops the thread. Waits at most 20 s for the disk.
    pub(crate) async fn close(&self) {
        self.0.0.update(|state| state.is_closing = true);
        let closed = self.0.0.wait_for(|state| state.is_closed.then_some(()));
        if tokio::time::timeout(DISK_TIMEOUT, closed).await.is_err() {
            tracing::warn!("the disk does not respond, so the latest records are lost");
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.update(|state| state.is_closing = true);
    }
}

impl Shared {
    fn update(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock());
        self.work.notify_one();
        self.changed.notify_waiters();
    }

    async fn wait_for<T>(&self, poll: impl Fn(&mut State) -> Option<T>) -> T {
        loop {
            // Created first, so that no change after the poll is missed.
            let changed = pin!(self.changed.notified());
            let found = poll(&mut self.state.lock());
            match found {
                Some(found) => return found,
                None => changed.await,
            }
        }
    }
}

impl State {
    fn next_current(&mut self) -> Option<FromAgent> {
        if self.current.is_some() {
            return None;
        }
        let records = self.queue.send()?;
        self.last_number += 1;
        self.current = Some(self.last_number);
        Some(FromAgent::Upload { number: self.last_number, is_backlog: false, records })
    }

    fn next_backlog(&mut self) -> Option<FromAgent> {
        let Backlog::Loaded(batch) = &mut self.backlog else { return None };
        let records = std::mem::take(&mut batch.records);
        self.last_number += 1;
        self.backlog = Backlog::InFlight(self.last_number, batch.end);
        Some(FromAgent::Upload { number: self.last_number, is_backlog: true, records })
    }
}
