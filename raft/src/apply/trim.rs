//! Forgets what is older than its retention, a little with each entry.
//!
//! The outbox is the event history: its age and size bound it, never an acknowledgement
//! (SEMANTICS 9). Changes are kept for an hour or a size (SEMANTICS 13).

use std::ops::ControlFlow;

use model::{Millis, Resource, ShardTime, schedule::Epoch, slots::ClosedEpoch};

use super::{Context, uptime};
use crate::{
    state::{ChangeRecord, OutboxRecord, SIXTH, State},
    store::{
        disk::Space,
        keys::{Kind, after, position_of},
        record::decode,
    },
};

/// Longer than an event can be on its way to a sink, which may not get it after the gap that stands for it
/// (decision 16). A retention by size would have to keep what was sent last.
const EVENTS_KEPT: Millis = Millis::from_secs(7 * 86_400);
const CHANGES_KEPT: Millis = Millis::from_secs(3_600);
const CHANGE_BYTES_KEPT: u64 = 64 << 20;
const DAY: Millis = Millis::from_secs(86_400);
const RUNS_KEPT: Millis = DAY.times(31);
/// How often old records are looked for, and how many are forgotten at once.
const EVERY: Millis = Millis::from_secs(1);
const MOST: usize = 2_048;

/// Whether it is time to look for old records.
pub(super) fn is_due(state: &State) -> bool {
    state.head.time.since(state.head.trimmed_at) >= EVERY
}

pub(super) fn trim(context: &mut Context<'_>) -> std::io::Result<()> {
    let former = std::mem::replace(&mut context.state.head.trimmed_at, context.state.head.time);
    trim_outbox(context)?;
    trim_changes(context)?;
    if former.0 / DAY.0 != context.now().0 / DAY.0 {
        trim_runs(context)?;
        uptime::trim(context)?;
    }
    Ok(())
}

fn trim_outbox(context: &mut Context<'_>) -> std::io::Result<()> {
    for _ in 0..MOST {
        let floor = context.state.head.outbox_floor;
        if floor > context.state.head.outbox_head {
            break;
        }
        let key = context.keys.number(Kind::Outbox, floor.0);
        let Some(bytes) = context.view.get(Space::State, &key)? else { break };
        let OutboxRecord { at, event } = decode(&key, &bytes)?;
        if context.now().since(at) < EVENTS_KEPT {
            break;
        }
        let index = context.keys.event(&event.resource_id, event.incarnation, event.sequence.0);
        context.delete(index);
        context.delete(key);
        context.state.head.outbox_floor = floor.next();
    }
    Ok(())
}

fn trim_changes(context: &mut Context<'_>) -> std::io::Result<()> {
    let (from, to) = context.keys.all(Kind::Change);
    let (now, mut bytes) = (context.now(), context.state.head.change_bytes);
    let (mut doomed, mut problem) = (Vec::new(), None);
    context.view.scan(Space::State, &from, &to, &mut |key, value| {
        let record: ChangeRecord = match decode(key, value) {
            Ok(record) => record,
            Err(damaged) => {
                problem = Some(damaged);
                return ControlFlow::Break(());
            }
        };
        let kept = now.since(record.at) < CHANGES_KEPT && bytes <= CHANGE_BYTES_KEPT;
        if kept || doomed.len() >= MOST {
            return ControlFlow::Break(());
        }
        bytes = bytes.saturating_sub((key.len() + value.len()) as u64);
        doomed.push(key.to_vec());
        ControlFlow::Continue(())
    })?;
    if let Some(damaged) = problem {
        return Err(damaged.into());
    }
    if let Some(position) = doomed.last().and_then(|key| position_of(key)) {
        context.state.head.change_floor = position;
        context.state.latest.forget(position);
        context.state.head.change_bytes = bytes;
    }
    for key in doomed {
        context.delete(key);
    }
    Ok(())
}

/// Runs are small and rarely old: once a day they go, without being read. A run's key ends in
/// its last slot, so one that reaches into the kept time stays.
fn trim_runs(context: &mut Context<'_>) -> std::io::Result<()> {
    let horizon =
        context.now().minus(if context.rules() < SIXTH { RUNS_KEPT } else { uptime::KEPT });
    let resources: Vec<_> = context.state.resources.values().cloned().collect();
    for resource in resources {
        let Some(epoch) = in_force(context, &resource, horizon)? else { continue };
        let first = epoch.first_at_or_after(horizon);
        let runs = context.keys.resource(Kind::Run, resource.id());
        context.delete_range(runs, context.keys.run(resource.id(), epoch.number, first));
        let epochs = context.keys.resource(Kind::Epoch, resource.id());
        context.delete_range(epochs, context.keys.epoch(resource.id(), epoch.number));
    }
    Ok(())
}

/// The schedule that was in force at a moment; none where the resource is younger.
fn in_force(
    context: &Context<'_>,
    resource: &Resource,
    at: ShardTime,
) -> std::io::Result<Option<Epoch>> {
    let present = *resource.state.ledger.epoch();
    if present.start < at {
        return Ok(Some(present));
    }
    if present.number == 0 {
        return Ok(None);
    }
    let from = context.keys.resource(Kind::Epoch, resource.id());
    let (mut found, mut outcome) = (None, Ok(()));
    context.view.scan(Space::State, &from, &after(&from), &mut |key, value| {
        match decode::<ClosedEpoch>(key, value) {
            Ok(over) if over.epoch.start < at => {
                found = Some(over.epoch);
                return ControlFlow::Continue(());
            }
            Ok(_) => {}
            Err(damaged) => outcome = Err(damaged),
        }
        ControlFlow::Break(())
    })?;
    outcome?;
    Ok(found)
}
