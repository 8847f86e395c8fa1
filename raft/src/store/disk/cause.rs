//! Preserves the root cause of write failures.
//!
//! After a failed write or sync of its log, RocksDB fails every write with "Seen error. Skip writing buffer.", which
//! names neither the device nor the error. The first caller to get that exits the process, so its error must include
//! the cause.

use std::io;

use parking_lot::Mutex;

/// The first failure of a sync.
#[derive(Debug, Default)]
pub(super) struct Cause(Mutex<Option<String>>);

impl Cause {
    /// Runs a sync and records its error before any write can fail because of it.
    pub(super) fn of_sync(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut first = self.0.lock();
        sync().inspect_err(|error| {
            first.get_or_insert_with(|| error.to_string());
        })
    }

    /// Appends the first sync error to a write error. Waits for a sync in progress, which may be the cause.
    pub(super) fn explain(&self, error: io::Error) -> io::Error {
        match &*self.0.lock() {
            Some(first) => io::Error::new(error.kind(), format!("{error} Caused by: {first}")),
            None => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, thread};

    use super::*;

    #[test]
    fn a_write_that_fails_during_a_failing_sync_includes_the_sync_error() {
        let cause = Cause::default();
        let alone = cause.explain(io::Error::other("Seen error."));
        assert_eq!(alone.to_string(), "Seen error.");
        let (failing, seen) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(|| {
                cause.of_sync(|| {
                    // The store has already failed, but the sync has not returned yet.
                    failing.send(()).unwrap();
                    Err(io::Error::other("Input/output error"))
                })
            });
            seen.recv().unwrap();
            let explained = cause.explain(io::Error::other("Seen error.")).to_string();
            assert_eq!(explained, "Seen error. Caused by: Input/output error");
        });
        assert!(cause.of_sync(|| Err(io::Error::other("another"))).is_err());
        let first = cause.explain(io::Error::other("later")).to_string();
        assert!(first.ends_with("Input/output error"), "{first}");
    }
}
