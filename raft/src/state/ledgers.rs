//! Reads the schedules of resources and the outcomes of their slots.

use std::io;

use model::{
    Resource, ShardTime,
    coverage::EpochSpan,
    slots::{ClosedEpoch, Ledger, Run},
};

use crate::store::{
    disk::View,
    keys::{Keys, Kind, after},
    ranges::read_ranges,
};

/// Calls `visit` with each resource's schedules and the outcomes of their slots, in any order. Those before `since`
/// may be missing, so that a resource whose outcome has not changed since then needs no read. `rows` must be sorted by
/// id, as their keys are.
pub(crate) fn ledgers(
    view: &dyn View,
    keys: Keys,
    rows: &[&Resource],
    since: ShardTime,
    mut visit: impl FnMut(&Resource, Vec<EpochSpan>, Vec<Run>),
) -> io::Result<()> {
    let mut finish = |row: &Resource, closed: &[EpochSpan], stored: Vec<Run>| {
        let ledger = &row.state.ledger;
        let current = EpochSpan { epoch: *ledger.epoch(), slots: None };
        let epochs = closed.iter().copied().chain([current]).collect();
        visit(row, epochs, with_open_run(ledger, stored));
    };
    let all_closed = closed_epochs(view, keys, rows, since)?;
    let mut waiting = Vec::new();
    let mut ranges = Vec::new();
    for (row, closed) in rows.iter().copied().zip(&all_closed) {
        if let Some((epoch, slot)) = first_stored_slot(&row.state.ledger, closed, since) {
            let end = after(&keys.resource(Kind::Run, row.id()));
            ranges.push(keys.run(row.id(), epoch, slot)..end);
            waiting.push((row, closed.as_slice()));
        } else {
            finish(row, closed.as_slice(), Vec::new());
        }
    }
    read_ranges::<Run>(view, &ranges, |index, stored| {
        let (row, closed) = waiting[index];
        finish(row, closed, stored);
    })
}

/// Returns the earlier schedules of each row; none if its current one began before `since`.
fn closed_epochs(
    view: &dyn View,
    keys: Keys,
    rows: &[&Resource],
    since: ShardTime,
) -> io::Result<Vec<Vec<EpochSpan>>> {
    let mut positions = Vec::new();
    let mut ranges = Vec::new();
    for (position, row) in rows.iter().enumerate() {
        let current = row.state.ledger.epoch();
        if current.number > 0 && since <= current.start {
            ranges.push(keys.epoch(row.id(), 0)..keys.epoch(row.id(), current.number));
            positions.push(position);
        }
    }
    let mut all = vec![Vec::new(); rows.len()];
    read_ranges::<ClosedEpoch>(view, &ranges, |index, stored| {
        let span = |ClosedEpoch { epoch, slots }| EpochSpan { epoch, slots: Some(slots) };
        all[positions[index]] = stored.into_iter().map(span).collect();
    })?;
    Ok(all)
}

/// Returns the epoch and number of the first slot at or after `since`, unless the row itself has its outcome.
fn first_stored_slot(
    ledger: &Ledger,
    closed: &[EpochSpan],
    since: ShardTime,
) -> Option<(u32, u64)> {
    let stored = EpochSpan { epoch: *ledger.epoch(), slots: Some(open_from(ledger)) };
    closed.iter().chain([&stored]).find_map(|span| {
        let first = span.epoch.first_at_or_after(since);
        span.slots.is_some_and(|slots| first < slots).then_some((span.epoch.number, first))
    })
}

/// Appends a ledger's open run to its stored ones.
fn with_open_run(ledger: &Ledger, mut runs: Vec<Run>) -> Vec<Run> {
    let number = ledger.epoch().number;
    let end = open_from(ledger);
    // Runs closed or backfilled after the row was copied would overlap its open run.
    runs.retain(|run| (run.epoch, run.from) < (number, end));
    if let Some(last) = runs.last_mut().filter(|last| last.epoch == number) {
        last.to = last.to.min(end);
    }
    runs.extend(ledger.open().copied());
    runs
}

/// Returns the first slot of the current epoch that no stored run has.
fn open_from(ledger: &Ledger) -> u64 {
    ledger.open().map_or(ledger.next(), |open| open.from)
}
