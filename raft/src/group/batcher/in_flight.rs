//! A group's in-flight entries.
//!
//! Invariant: at most two are in flight, and no entry starts while one with client writes is in flight.

use futures_util::{
    StreamExt,
    future::{BoxFuture, FutureExt},
    stream::FuturesUnordered,
};
use tokio::sync::oneshot;

use super::{Answer, Landing};
use crate::{
    base::error::ProposeError,
    command::{Command, Envelope},
};

/// Maximum number of in-flight entries with writes. A second would halve the batch size, and an entry costs more than a
/// command.
const WRITES: usize = 1;
/// Maximum number of in-flight entries. With two, a probe result that changes health need not wait for earlier results.
const MOST: usize = 2;

/// The callers waiting for an entry's replies.
pub(super) type Callers = Vec<oneshot::Sender<Result<Answer, ProposeError>>>;

/// The set of in-flight entries.
#[derive(Default)]
pub(super) struct InFlight {
    all: FuturesUnordered<BoxFuture<'static, (Cargo, Callers, Landing)>>,
    writes: usize,
}

/// The kind of commands in an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cargo {
    /// Probe results only.
    Reports,
    /// Any other command, which suggests that more writes will follow.
    Writes,
}

/// An in-flight entry and its kind.
pub(super) struct EntryInFlight {
    pub(super) cargo: Cargo,
    pub(super) landing: BoxFuture<'static, (Callers, Landing)>,
}

impl Cargo {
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
    pub(super) fn has_room(&self) -> bool {
        self.writes < WRITES && self.all.len() < MOST
    }

    pub(super) fn begin(&mut self, EntryInFlight { cargo, landing }: EntryInFlight) {
        self.writes += usize::from(cargo == Cargo::Writes);
        self.all.push(landing.map(move |(callers, landing)| (cargo, callers, landing)).boxed());
    }

    /// Waits for the next completed entry. Returns `None` if none is in flight.
    pub(super) async fn landed(&mut self) -> Option<(Callers, Landing)> {
        let (cargo, callers, landing) = self.all.next().await?;
        self.writes -= usize::from(cargo == Cargo::Writes);
        Some((callers, landing))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::{pending, ready};
    use model::ShardId;

    use super::*;

    fn never(cargo: Cargo) -> EntryInFlight {
        EntryInFlight { cargo, landing: pending().boxed() }
    }

    fn at_once(cargo: Cargo) -> EntryInFlight {
        let landing = Err(ProposeError::Unknown(ShardId(0)));
        EntryInFlight { cargo, landing: ready((Vec::new(), landing)).boxed() }
    }

    #[test]
    fn what_probes_have_found_does_not_hold_up_what_follows() {
        for second in [Cargo::Reports, Cargo::Writes] {
            let mut in_flight = InFlight::default();
            in_flight.begin(never(Cargo::Reports));
            assert!(in_flight.has_room());
            in_flight.begin(never(second));
            assert!(!in_flight.has_room());
        }
    }

    #[tokio::test]
    async fn what_follows_a_write_waits_until_it_has_landed() {
        let mut in_flight = InFlight::default();
        in_flight.begin(at_once(Cargo::Writes));
        assert!(!in_flight.has_room());
        assert!(in_flight.landed().await.is_some());
        assert!(in_flight.has_room() && in_flight.is_empty());
        assert!(in_flight.landed().await.is_none());
    }

    #[test]
    fn one_write_among_reports_makes_the_entry_one_of_writes() {
        let report = || Envelope::from(Command::Observe(Vec::new()));
        assert_eq!(Cargo::of(&[report(), report()]), Cargo::Reports);
        assert_eq!(Cargo::of(&[report(), Command::Tick.into()]), Cargo::Writes);
    }
}
