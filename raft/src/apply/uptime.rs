//! Stores the data for uptime reports: every health change and every long leaderless period.

use std::io;

use model::{
    Millis, Resource, WallTime,
    event::EventKind,
    uptime::{MAX_PERIOD, Mark},
};

use super::Context;
use crate::{
    state::{ALERTING_RULES, CLOCK_RULES, LeaderlessPeriod, YEARLY_UPTIME_RULES},
    store::{
        disk::Space,
        keys::{Kind, after},
    },
};

/// One week more than the longest period that can be queried.
const RETENTION: Millis = Millis(MAX_PERIOD.0 + 7 * 86_400_000);
/// The retention before [`YEARLY_UPTIME_RULES`].
const FORMER_RETENTION: Millis = Millis::from_secs(100 * 86_400);
/// A shard with resources writes an entry at least every 90 seconds, so a shorter pause does not indicate an outage.
/// For probed resources the ledger records those.
const MIN_LEADERLESS_PERIOD: Millis = Millis::from_secs(120);
const MAX_CLOCK_SETBACK: Millis = Millis::from_secs(2 * 3_600);
pub(super) const MAX_REASON_CHARS: usize = 200;

pub(super) fn retention(context: &Context<'_>) -> Millis {
    if context.rules() < YEARLY_UPTIME_RULES { FORMER_RETENTION } else { RETENTION }
}

/// Updates the uptime records for an event.
pub(super) fn on_event(context: &mut Context<'_>, resource: &Resource, kind: EventKind) {
    if context.rules() < ALERTING_RULES {
        return;
    }
    match kind {
        EventKind::Declared | EventKind::StatusUpdated => mark(context, resource),
        EventKind::Changed | EventKind::Action => {}
        EventKind::Removed => {
            let from = context.keys.resource(Kind::Mark, resource.id());
            context.delete_range(from.clone(), after(&from));
        }
    }
}

/// Records a resource's current health. The last record within one millisecond wins.
pub(super) fn mark(context: &mut Context<'_>, resource: &Resource) {
    let at = if context.rules() < CLOCK_RULES {
        context.leader_clock()
    } else {
        context.wall().max(context.state.head.clock.wall)
    };
    let reason = resource.state.health.reason().chars().take(MAX_REASON_CHARS).collect();
    let key = context.keys.mark(resource.id(), at);
    // Under older rules, a clock that was set back deletes the marks that would appear to be later than this one, within
    // a limited range.
    let later = after(&key)..context.keys.mark(resource.id(), at.plus(MAX_CLOCK_SETBACK));
    if at < context.wall() && !later.is_empty() {
        context.delete_range(later.start, later.end);
    }
    context.put(key, &Mark { at, status: resource.status(), reason });
}

/// Records the current health again at the corrected time. `is_refuted` says that later marks are certainly misdated.
pub(super) fn on_clock_set_back(context: &mut Context<'_>, is_refuted: bool) {
    let (keys, next) = (context.keys, context.wall().plus(Millis(1)));
    let future = keys.number(Kind::Leaderless, next.0.max(0).cast_unsigned());
    if next.since(context.state.head.clock.wall) > Millis(1) || is_refuted {
        context.delete_range(future, keys.all(Kind::Leaderless).1);
    }
    for resource in context.state.resources.values().cloned().collect::<Vec<_>>() {
        if is_refuted && next < WallTime::MAX {
            let id = resource.id();
            context.delete_range(keys.mark(id, next), after(&keys.resource(Kind::Mark, id)));
        }
        mark(context, &resource);
    }
}

/// Records a leaderless period if a term starts long enough after the previous entry.
pub(super) fn on_term_start(context: &mut Context<'_>, pause: Millis) {
    if context.rules() >= ALERTING_RULES
        && pause >= MIN_LEADERLESS_PERIOD
        && !context.state.resources.is_empty()
    {
        let now = context.leader_clock();
        context.put(
            context.keys.number(Kind::Leaderless, now.0.max(0).cast_unsigned()),
            &LeaderlessPeriod(now.minus(pause), now),
        );
    }
}

/// Deletes expired records, except the mark that is still in effect.
pub(super) fn trim(context: &mut Context<'_>) -> io::Result<()> {
    if context.rules() < ALERTING_RULES {
        return Ok(());
    }
    let (keys, horizon) = (context.keys, context.confirmed_wall().minus(retention(context)));
    for id in context.state.resources.keys().cloned().collect::<Vec<_>>() {
        let first = keys.resource(Kind::Mark, &id);
        if let Some((in_force, _)) =
            context.view.last(Space::State, &first, &keys.mark(&id, horizon))?
            && context.view.last(Space::State, &first, &in_force)?.is_some()
        {
            context.delete_range(first, in_force);
        }
    }
    context.delete_range(
        keys.single(Kind::Leaderless),
        keys.number(Kind::Leaderless, horizon.0.max(0).cast_unsigned()),
    );
    Ok(())
}
