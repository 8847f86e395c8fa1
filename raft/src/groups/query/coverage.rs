//! Coverage: how many of the scheduled checks ran (SEMANTICS 7).
//!
//! `to` is the time up to which every slot has ended, with the same lag behind each shard's last command. Expected
//! slots are computed from the schedules; the other counts come from the ledger.
//!
//! Invariant: the reported `to` is relative to the wall clock of the oldest of those commands, never to the current
//! time, up to which the slots are not recorded yet.

use std::{io, sync::Arc, time::Duration};

use model::{
    Millis, Resource, ResourceId, Revision, ShardTime, WallTime, coverage::Coverage,
    selector::Selector,
};
use tokio::{task::yield_now, time::Instant};

use super::{Consistency, CoverageReport, Read, events::corrupt, list::available_groups};
use crate::{
    base::error::ReadError,
    group::Group,
    groups::Groups,
    state::{Filter, ledgers},
};

/// Number of ledgers that are read together: a few milliseconds of work if each needs a seek.
const LEDGERS_PER_READ: usize = 256;
/// The time between yields. On a busy runtime each yield waits for many other tasks, so they must be few.
const TIME_SLICE: Duration = Duration::from_millis(5);

struct Slice<'a> {
    group: &'a Group,
    now: ShardTime,
    /// The wall clock that corresponds to `now`.
    wall: WallTime,
    /// Sorted by id.
    rows: Vec<Arc<Resource>>,
}

impl Groups {
    /// Returns the coverage of one resource or of all, over the last `since`. `None` if the resource does not exist.
    pub(crate) async fn coverage(
        &self,
        since: Millis,
        id: Option<&ResourceId>,
        within: &Selector,
    ) -> Result<Read<Option<CoverageReport>>, ReadError> {
        let wanted = match id {
            Some(id) => std::slice::from_ref(self.group(self.shard_of(id))),
            None => self.shard_groups(),
        };
        let (groups, missing) = available_groups(wanted, Consistency::Linearizable, false).await?;
        let is_wanted = |row: &Resource| within.contains(&row.spec);
        let slices: Vec<Slice<'_>> =
            groups.iter().map(|group| slice(group, id, is_wanted, self.now())).collect();
        let revision = groups.iter().map(|g| g.replica.revision()).max().unwrap_or(Revision(0));
        let found = id.is_none() || slices.iter().any(|slice| !slice.rows.is_empty());
        let value = if found {
            Some(self.report(&slices, since, id.is_some()).await.map_err(corrupt)?)
        } else {
            None
        };
        Ok(Read {
            value,
            revision,
            served: self.served(Consistency::Linearizable, &groups),
            missing,
        })
    }

    /// Returns the matching resources that missed checks in the last `since`, each with its own coverage.
    pub(crate) async fn missed_checks(
        &self,
        since: Millis,
        filter: &Filter,
    ) -> Result<Read<Vec<(ResourceId, Coverage)>>, ReadError> {
        let (groups, missing) =
            available_groups(self.shard_groups(), Consistency::Linearizable, false).await?;
        let is_wanted = |row: &Resource| filter.matches(row);
        let slices: Vec<Slice<'_>> =
            groups.iter().map(|group| slice(group, None, is_wanted, self.now())).collect();
        let revision = groups.iter().map(|g| g.replica.revision()).max().unwrap_or(Revision(0));
        let mut value = Vec::new();
        let collect = |row: &Resource, coverage: Coverage| {
            if coverage.missed_total() > 0 {
                value.push((row.id().clone(), coverage));
            }
        };
        visit_coverage(&slices, since, Millis(0), collect).await.map_err(corrupt)?;
        let served = self.served(Consistency::Linearizable, &groups);
        Ok(Read { value, revision, served, missing })
    }

    async fn report(
        &self,
        slices: &[Slice<'_>],
        since: Millis,
        is_single: bool,
    ) -> io::Result<CoverageReport> {
        // A job that reports once a day delays its own coverage, but not the total.
        let counts = |row: &Resource| is_single || row.spec.check.is_probed();
        let lag = slices.iter().map(|slice| slice.lag(counts)).max().unwrap_or_default();
        let mut coverage = Coverage::default();
        visit_coverage(slices, since, lag, |_, of_row| coverage += of_row).await?;
        let walls = slices.iter().filter(|slice| !slice.rows.is_empty()).map(|slice| slice.wall);
        let now = walls.min().unwrap_or_else(|| self.now());
        Ok(CoverageReport { from: now.minus(since), to: now.minus(lag), coverage })
    }
}

/// Calls `visit` with the coverage of each resource, from `since` ago until `lag` ago or its watermark.
async fn visit_coverage(
    slices: &[Slice<'_>],
    since: Millis,
    lag: Millis,
    mut visit: impl FnMut(&Resource, Coverage),
) -> io::Result<()> {
    let mut resumed = Instant::now();
    for slice in slices {
        let (from, to) = (slice.now.minus(since), slice.now.minus(lag));
        for rows in slice.rows.chunks(LEDGERS_PER_READ) {
            slice.visit(rows, from, to, &mut visit)?;
            if resumed.elapsed() >= TIME_SLICE {
                // Let other tasks run, and allow cancellation if the caller is gone.
                yield_now().await;
                resumed = Instant::now();
            }
        }
    }
    Ok(())
}

/// Takes a consistent copy of a shard's rows and time.
fn slice<'a>(
    group: &'a Group,
    id: Option<&ResourceId>,
    is_wanted: impl Fn(&Resource) -> bool,
    now: WallTime,
) -> Slice<'a> {
    let state = group.replica.state.read();
    let rows = match id {
        Some(id) => state.resources.get(id).cloned().into_iter().collect(),
        None => state.resources.values().cloned().collect(),
    };
    let wall = state.head.stamp.map_or(now, |stamp| stamp.wall.min(now));
    let mut slice = Slice { group, now: state.head.time, wall, rows };
    // Apply must not wait while labels are matched.
    drop(state);
    slice.rows.retain(|row| is_wanted(row));
    slice
}

impl Slice<'_> {
    /// Returns the largest ledger lag among the resources selected by `counts`.
    fn lag(&self, counts: impl Fn(&Resource) -> bool) -> Millis {
        let counted = self.rows.iter().filter(|row| counts(row));
        let lags = counted.map(|row| self.now.since(row.state.ledger.watermark(self.now)));
        lags.max().unwrap_or_default()
    }

    fn visit(
        &self,
        rows: &[Arc<Resource>],
        from: ShardTime,
        to: ShardTime,
        visit: &mut impl FnMut(&Resource, Coverage),
    ) -> io::Result<()> {
        let (view, keys) = (&self.group.replica.store, self.group.replica.keys);
        let rows: Vec<&Resource> = rows.iter().map(|row| &**row).collect();
        ledgers(view, keys, &rows, from, |row, epochs, runs| {
            let to = to.min(row.state.ledger.watermark(self.now));
            visit(row, Coverage::of(&epochs, &runs, from, to));
        })
    }
}
