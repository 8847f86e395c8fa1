//! `Backfill`: fills missed slots, uptime and history with the results that an agent obtained during an outage.
//!
//! Invariant: current health, metrics and events never change, and a result that is applied again changes nothing.

mod chain;
mod marks;
mod runs;
mod window;

use std::{io, sync::Arc};

use model::{
    Millis, Resource, ShardTime, WallTime,
    agent::{AGENT_RULES, LateResult},
    schedule::Epoch,
    slots::{ClosedEpoch, SlotResult},
};

use super::{Context, journal, observe};
use crate::{
    command::{Backfill, Rejection, Reply},
    store::keys::{Kind, after},
};
use chain::Chains;
use marks::Marks;
use runs::Runs;

/// Time for which the state of a discovered resource counts, unless another one follows.
const STATE_VALIDITY: Millis = Millis::from_secs(90);
/// Time beyond a check's timeout in which its result may still be proposed.
const REPORT_DELAY: Millis = Millis::from_secs(2);
/// Earlier rules take a result that a later one has overtaken for a repeat.
const OVERTAKEN_RULES: u32 = 8;

pub(super) fn apply(context: &mut Context<'_>, backfill: &Backfill) -> io::Result<Reply> {
    if context.rules() < AGENT_RULES {
        return Ok(Reply::Rejected(Rejection::WrongGroup));
    }
    let now = context.leader_clock();
    let accepted = now.minus(Backfill::MAX_AGE).max(WallTime(0))..=now.plus(Backfill::MAX_AHEAD);
    let results = backfill.results.iter().take(Backfill::MAX_RESULTS);
    let mut results: Vec<_> = results.filter(|result| accepted.contains(&result.at)).collect();
    results.sort_by_key(|result| (&result.resource, result.at));
    let mut deferred = 0;
    for results in results.chunk_by(|one, next| one.resource == next.resource) {
        let row = context.resource(&results[0].resource).filter(|row| backfill.may_report(row));
        if let Some(row) = row.cloned() {
            deferred += apply_resource(context, Arc::unwrap_or_clone(row), results)?;
        }
    }
    Ok(Reply::Version(deferred as u64))
}

/// Applies the sorted results of one resource. Returns the number of those that are deferred.
fn apply_resource(
    context: &mut Context<'_>,
    mut row: Resource,
    results: &[&LateResult],
) -> io::Result<usize> {
    let mut chains = Chains::load(context, &row)?;
    let ledger = row.state.ledger.clone();
    let mut deferred = 0;
    if row.spec.check.is_probed() {
        deferred = fill_checks(context, &mut row, &mut chains, results)?;
    } else {
        for part in results.chunk_by(|one, next| next.at.since(one.at) <= STATE_VALIDITY) {
            fill_states(context, &row, &mut chains, part)?;
        }
    }
    chains.save(context);
    if row.state.ledger != ledger {
        context.rewrite(row);
    }
    Ok(deferred)
}

/// Splits results into parts without a gap or a change of schedule, so that only the records near them are read.
fn fill_checks(
    context: &mut Context<'_>,
    row: &mut Resource,
    chains: &mut Chains,
    results: &[&LateResult],
) -> io::Result<usize> {
    let from = context.keys.resource(Kind::Epoch, row.id());
    let closed = window::read::<ClosedEpoch>(context, &from, &after(&from), None)?;
    let mut epochs: Vec<Epoch> = closed.into_values().map(|closed| closed.epoch).collect();
    epochs.push(*row.state.ledger.epoch());
    let scheduled = results.iter().filter_map(|result| {
        let time = to_shard_time(context, result.at)?;
        Some((*epochs.iter().rfind(|epoch| epoch.start <= time)?, time, *result))
    });
    let scheduled: Vec<_> = scheduled.collect();
    let mut left = scheduled.len();
    let is_near = |one: &Scheduled<'_>, next: &Scheduled<'_>| {
        one.0 == next.0 && next.1.since(one.1) <= one.0.interval.times(chain::MAX_GAP)
    };
    for part in scheduled.chunk_by(is_near) {
        let applied = fill_slots(context, row, chains, part)?;
        left -= applied;
        if applied < part.len() {
            break;
        }
    }
    Ok(left)
}

/// A result, with the schedule and the shard time of its check.
type Scheduled<'a> = (Epoch, ShardTime, &'a LateResult);

/// Returns the number of results that are done. The others must wait for their slot.
fn fill_slots(
    context: &mut Context<'_>,
    row: &mut Resource,
    chains: &mut Chains,
    part: &[Scheduled<'_>],
) -> io::Result<usize> {
    let ((epoch, start, first), (_, end, last)) = (part[0], part[part.len() - 1]);
    let margin = epoch.interval.times(chain::MAX_GAP);
    let slots = epoch.first_at_or_after(start.minus(margin))
        ..epoch.first_at_or_after(end.plus(margin)).saturating_add(1);
    close_overdue(context, row, end.plus(Millis(epoch.interval.0 / 4)));
    let mut runs = Runs::load(context, row, epoch.number, slots)?;
    let mut marks = Marks::load(context, row, first.at.minus(margin)..last.at.plus(margin))?;
    let mut done = 0;
    for (_, time, result) in part {
        let slot = chains.slot_of(&epoch, *time, result.at);
        let ledger = &row.state.ledger;
        if epoch == *ledger.epoch() && slot.is_some_and(|slot| slot >= ledger.next()) {
            break;
        }
        done += 1;
        let Some(slot) = slot else { continue };
        // A current result can overtake the end of the backlog, and its chain then covers slots that it lacks.
        let was_overtaken = context.rules() >= OVERTAKEN_RULES
            && runs.find_missed(slot).is_some()
            && chain::has_certain_slot(&epoch, *time);
        if chains.covers(result.at) && !was_overtaken {
            continue;
        }
        let chain = chains.extend(context, row, &marks, result, Some((epoch.number, slot)));
        let ended = if result.outcome.is_passed() { SlotResult::Ok } else { SlotResult::Failed };
        if runs.fill(slot, ended) {
            let due = |slot| to_wall(context, epoch.due(slot));
            marks.replace_slot(chain, slot, due(slot)..due(slot.saturating_add(1)));
            journal::record_late(context, row, result);
        }
    }
    runs.save(context, row);
    marks.save(context);
    Ok(done)
}

/// Ends the open slots before `until` whose current result is overdue, so that late results can fill them.
fn close_overdue(context: &mut Context<'_>, row: &mut Resource, until: ShardTime) {
    let horizon = context.now().minus(row.spec.timeout).minus(REPORT_DELAY);
    let slot = row.state.ledger.epoch().first_at_or_after(horizon.min(until));
    observe::end_earlier(context, row, slot, model::Miss::NoProber);
}

fn fill_states(
    context: &mut Context<'_>,
    row: &Resource,
    chains: &mut Chains,
    part: &[&LateResult],
) -> io::Result<()> {
    let period = part[0].at..part[part.len() - 1].at.plus(STATE_VALIDITY);
    let mut marks = Marks::load(context, row, period)?;
    for result in part {
        if chains.covers(result.at) {
            continue;
        }
        let chain = chains.extend(context, row, &marks, result, None);
        if marks.replace_unknown(chain, result.at..result.at.plus(STATE_VALIDITY)) {
            journal::record_late(context, row, result);
        }
    }
    marks.save(context);
    Ok(())
}

/// Returns `None` for a time before the shard existed.
fn to_shard_time(context: &Context<'_>, at: WallTime) -> Option<ShardTime> {
    let (now, wall) = (context.now(), context.leader_clock());
    now.plus(at.since(wall)).0.checked_sub(wall.since(at).0).map(ShardTime)
}

fn to_wall(context: &Context<'_>, time: ShardTime) -> WallTime {
    let now = context.now();
    context.leader_clock().minus(now.since(time)).plus(time.since(now))
}
