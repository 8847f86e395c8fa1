//! A group's in-flight entries.
//!
//! Invariant: at most two are in flight, and no entry starts while one with client writes is in flight.

use futures_util::{
    StreamExt,
    future::{BoxFuture, FutureExt},
    stream::FuturesUnordered,
};
use tokio::sync::oneshot;

use super::{CommitResult, Committed};
use crate::{
    base::error::ProposeError,
    command::{Command, Envelope},
};

/// Maximum number of in-flight entries with writes. A second would halve the batch size, and an entry costs more than a
/// command.
const MAX_WRITE_ENTRIES: usize = 1;
/// Maximum number of in-flight entries. With two, a probe result that changes health need not wait for earlier results.
const MAX_IN_FLIGHT: usize = 2;

/// The callers waiting for an entry's replies.
pub(super) type Callers = Vec<oneshot::Sender<Result<Committed, ProposeError>>>;

/// The set of in-flight entries.
#[derive(Default)]
pub(super) struct InFlight {
    all: FuturesUnordered<BoxFuture<'static, (EntryKind, Callers, CommitResult)>>,
    writes: usize,
}

/// The kind of commands in an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntryKind {
    /// Probe results only.
    Reports,
    /// Any other command, which suggests that more writes will follow.
    Writes,
}

/// An in-flight entry and its kind.
pub(super) struct EntryInFlight {
    pub(super) kind: EntryKind,
    pub(super) completion: BoxFuture<'static, (Callers, CommitResult)>,
}

impl EntryKind {
    pub(super) fn of(envelopes: &[Envelope]) -> Self {
        let reports = envelopes.iter().all(|e| matches!(e.command, Command::Observe(_)));
        if reports { Self::Reports } else { Self::Writes }
    }
}

impl InFlight {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Returns true if another entry may start.
    pub(super) fn has_capacity(&self) -> bool {
        self.writes < MAX_WRITE_ENTRIES && self.all.len() < MAX_IN_FLIGHT
    }

    pub(super) fn begin(&mut self, EntryInFlight { kind, completion }: EntryInFlight) {
        self.writes += usize::from(kind == EntryKind::Writes);
        self.all
            .push(completion.map(move |(callers, completion)| (kind, callers, completion)).boxed());
    }

    /// Waits for the next completed entry. Returns `None` if none is in flight.
    pub(super) async fn next_completed(&mut self) -> Option<(Callers, CommitResult)> {
        let (kind, callers, landing) = self.all.next().await?;
        self.writes -= usize::from(kind == EntryKind::Writes);
        Some((callers, landing))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::{pending, ready};
    use model::ShardId;

    use super::*;

    fn never(kind: EntryKind) -> EntryInFlight {
        EntryInFlight { kind, completion: pending().boxed() }
    }

    fn at_once(kind: EntryKind) -> EntryInFlight {
        let landing = Err(ProposeError::Unknown(ShardId(0)));
        EntryInFlight { kind, completion: ready((Vec::new(), landing)).boxed() }
    }

    #[test]
    fn probe_results_do_not_block_the_next_entry() {
        for second in [EntryKind::Reports, EntryKind::Writes] {
            let mut in_flight = InFlight::default();
            in_flight.begin(never(EntryKind::Reports));
            assert!(in_flight.has_capacity());
            in_flight.begin(never(second));
            assert!(!in_flight.has_capacity());
        }
    }

    #[tokio::test]
    async fn a_write_blocks_the_next_entry_until_it_completes() {
        let mut in_flight = InFlight::default();
        in_flight.begin(at_once(EntryKind::Writes));
        assert!(!in_flight.has_capacity());
        assert!(in_flight.next_completed().await.is_some());
        assert!(in_flight.has_capacity() && in_flight.is_empty());
        assert!(in_flight.next_completed().await.is_none());
    }

    #[test]
    fn one_write_among_reports_makes_a_write_entry() {
        let report = || Envelope::from(Command::Observe(Vec::new()));
        assert_eq!(EntryKind::of(&[report(), report()]), EntryKind::Reports);
        assert_eq!(EntryKind::of(&[report(), Command::Tick.into()]), EntryKind::Writes);
    }
}
