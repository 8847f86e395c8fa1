//! Reads the stored health timeline of a resource.

use std::{
    collections::BTreeMap,
    io,
    ops::{ControlFlow, Range},
};

use model::{
    Millis, Resource, ResourceId, ShardTime, WallTime,
    slots::SlotResult,
    uptime::{Mark, Span, timeline},
};

use super::{Head, LeaderlessPeriod, ledgers};
use crate::store::{
    disk::{Space, View},
    keys::{Keys, Kind},
    ranges::{read_last, read_ranges},
    record::{Record, decode},
};

/// Builds the health timelines of one shard.
pub(crate) struct TimelineReader<'a> {
    view: &'a dyn View,
    keys: Keys,
    head: Head,
    leaderless: Vec<Range<WallTime>>,
}

impl<'a> TimelineReader<'a> {
    pub(crate) fn new(view: &'a dyn View, keys: Keys, head: Head) -> io::Result<Self> {
        let (from, to) = keys.all(Kind::Leaderless);
        let periods = between(view, &from, &to)?.into_iter();
        let leaderless = periods.map(|LeaderlessPeriod(from, to)| from..to).collect();
        Ok(Self { view, keys, head, leaderless })
    }

    pub(crate) fn read(&self, row: &Resource, period: &Range<WallTime>) -> io::Result<Vec<Span>> {
        Ok(self.read_all(&[row], period)?.into_iter().flatten().collect())
    }

    /// Returns the timeline of each row. They must be sorted by id, as their keys are, so that neighbours share seeks.
    pub(crate) fn read_all(
        &self,
        rows: &[&Resource],
        period: &Range<WallTime>,
    ) -> io::Result<Vec<Vec<Span>>> {
        let marks = self.marks(rows, period)?;
        let missed = self.missed_periods(rows)?;
        let timelines = rows.iter().zip(marks).map(|(row, marks)| {
            // The ledger records the unchecked periods of a probed resource more precisely.
            let unchecked = missed.get(row.id()).unwrap_or(&self.leaderless);
            timeline(&marks, unchecked, period)
        });
        Ok(timelines.collect())
    }

    /// Returns each row's mark that is in force at the start of a period, and those within it.
    fn marks(&self, rows: &[&Resource], period: &Range<WallTime>) -> io::Result<Vec<Vec<Mark>>> {
        let Self { view, keys, .. } = *self;
        let start = |row: &Resource| keys.mark(row.id(), period.start);
        let before: Vec<_> =
            rows.iter().map(|row| keys.resource(Kind::Mark, row.id())..start(row)).collect();
        let within: Vec<_> =
            rows.iter().map(|row| start(row)..keys.mark(row.id(), period.end)).collect();
        let in_force = read_last::<Mark>(view, &before)?;
        let mut marks: Vec<Vec<Mark>> = in_force.into_iter().map(Vec::from_iter).collect();
        read_ranges::<Mark>(view, &within, |index, later| marks[index].extend(later))?;
        Ok(marks)
    }

    /// Returns the periods in which each probed resource missed its checks.
    fn missed_periods(
        &self,
        rows: &[&Resource],
    ) -> io::Result<BTreeMap<ResourceId, Vec<Range<WallTime>>>> {
        let probed: Vec<_> =
            rows.iter().copied().filter(|row| row.spec.check.is_probed()).collect();
        let mut periods = BTreeMap::new();
        ledgers(self.view, self.keys, &probed, ShardTime(0), |row, epochs, runs| {
            let missed = runs.iter().filter(|run| matches!(run.ended, SlotResult::Missed(_)));
            let unchecked = missed.filter_map(|run| {
                let epoch = epochs.iter().find(|span| span.epoch.number == run.epoch)?.epoch;
                Some(self.wall_time(epoch.due(run.from))..self.wall_time(epoch.due(run.to)))
            });
            periods.insert(row.id().clone(), unchecked.collect());
        })?;
        Ok(periods)
    }

    pub(crate) fn wall_time(&self, at: ShardTime) -> WallTime {
        let head = &self.head;
        let (time, wall) = (head.time, head.stamp.map_or(head.wall, |stamp| stamp.wall));
        let at = head.clock.without_refuted(at);
        wall.minus(time.since(at)).plus(Millis(at.0.saturating_sub(time.0)))
    }
}

/// Returns the records with `from <= key < to`.
pub(crate) fn between<R: Record>(view: &dyn View, from: &[u8], to: &[u8]) -> io::Result<Vec<R>> {
    let mut found = Vec::new();
    view.scan(Space::State, from, to, &mut |key, bytes| {
        found.push(decode(key, bytes));
        ControlFlow::Continue(())
    })?;
    Ok(found.into_iter().collect::<Result<_, _>>()?)
}
