//! Stores the data for uptime reports: every health change and every long leaderless period.

use std::io;

use model::{
    Millis, Resource,
    event::EventKind,
    uptime::{LONGEST, Mark},
};

use super::Context;
use crate::{
    state::{SIXTH, Unled},
    store::{
        disk::Space,
        keys::{Kind, after},
    },
};

/// One week more than the longest period that can be queried.
pub(super) const KEPT: Millis = Millis(LONGEST.0 + 7 * 86_400_000);
/// A shard with resources writes an entry at least every 90 seconds, so a shorter pause does not indicate an outage.
/// For probed resources the ledger records those.
const PAUSE: Millis = Millis::from_secs(120);
const SET_BACK: Millis = Millis::from_secs(2 * 3_600);
const REASON: usize = 200;

/// Updates the uptime records for an event.
pub(super) fn told(context: &mut Context<'_>, resource: &Resource, kind: EventKind) {
    if context.rules() < SIXTH {
        return;
    }
    match kind {
        EventKind::Declared | EventKind::StatusUpdated => mark(context, resource),
        EventKind::Changed => {}
        EventKind::Removed => {
            let from = context.keys.resource(Kind::Mark, resource.id());
            context.delete_range(from.clone(), after(&from));
        }
    }
}

/// Records a resource's current health. The last record within one millisecond wins.
pub(super) fn mark(context: &mut Context<'_>, resource: &Resource) {
    let (at, reason) =
        (context.clock(), resource.state.health.reason().chars().take(REASON).collect());
    let key = context.keys.mark(resource.id(), at);
    // The clock was set back, so delete the marks that would appear to be later than this one. Only do so for a limited
    // range: a clock that is far behind may be the wrong one and must not erase history.
    let later = after(&key)..context.keys.mark(resource.id(), at.plus(SET_BACK));
    if at < context.wall() && !later.is_empty() {
        context.delete_range(later.start, later.end);
    }
    context.put(key, &Mark { at, status: resource.status(), reason });
}

/// Records a leaderless period if a term starts long enough after the previous entry.
pub(super) fn led_again(context: &mut Context<'_>, pause: Millis) {
    if context.rules() >= SIXTH && pause >= PAUSE && !context.state.resources.is_empty() {
        let now = context.clock();
        context.put(
            context.keys.number(Kind::Unled, now.0.max(0).cast_unsigned()),
            &Unled(now.minus(pause), now),
        );
    }
}

/// Deletes expired records, except the mark that is still in effect.
pub(super) fn trim(context: &mut Context<'_>) -> io::Result<()> {
    if context.rules() < SIXTH {
        return Ok(());
    }
    let (keys, horizon) = (context.keys, context.clock().minus(KEPT));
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
        keys.single(Kind::Unled),
        keys.number(Kind::Unled, horizon.0.max(0).cast_unsigned()),
    );
    Ok(())
}
