//! Keeps what uptime is counted from: each change of health, and each long time without a leader.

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

/// A week more than can be asked for.
pub(super) const KEPT: Millis = Millis(LONGEST.0 + 7 * 86_400_000);
/// A shard with resources has an entry at least every 90 seconds, so a shorter pause tells nothing. The ledger has
/// those for resources that are probed.
const PAUSE: Millis = Millis::from_secs(120);
const SET_BACK: Millis = Millis::from_secs(2 * 3_600);
const REASON: usize = 200;

/// Takes note of an event.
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

/// Notes the health of a resource. Of several in one millisecond the last counts.
pub(super) fn mark(context: &mut Context<'_>, resource: &Resource) {
    let (at, reason) =
        (context.clock(), resource.state.health.reason().chars().take(REASON).collect());
    let key = context.keys.mark(resource.id(), at);
    // A clock has been set back: what it had stamped would pass for later than this. A clock that is far behind
    // may be the wrong one, and must not delete the past.
    let later = after(&key)..context.keys.mark(resource.id(), at.plus(SET_BACK));
    if at < context.wall() && !later.is_empty() {
        context.delete_range(later.start, later.end);
    }
    context.put(key, &Mark { at, status: resource.status(), reason });
}

/// Takes note of a term that has begun so long after the entry before it.
pub(super) fn led_again(context: &mut Context<'_>, pause: Millis) {
    if context.rules() >= SIXTH && pause >= PAUSE && !context.state.resources.is_empty() {
        let now = context.clock();
        context.put(
            context.keys.number(Kind::Unled, now.0.max(0).cast_unsigned()),
            &Unled(now.minus(pause), now),
        );
    }
}

/// Forgets what is old, but for the mark that is still in force.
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
