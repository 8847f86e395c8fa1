//! Fires due timers, ordered by deadline and key, before an entry's commands run (SEMANTICS 2).

use model::{
    ResourceId,
    health::{Input, OVERDUE_PREFIX, PUSH_RULES},
};

use super::{Context, events, feed, maintenance, observe, parents};
use crate::{
    command::{Rejection, Reply},
    state::TimerKey,
};

pub(super) fn fire_due(context: &mut Context<'_>) {
    while let Some((_, key)) = context.state.timers.pop(context.state.head.time) {
        fire(context, key);
    }
}

pub(super) fn fire(context: &mut Context<'_>, key: TimerKey) {
    match key {
        TimerKey::Window(name) => maintenance::refresh_window(context, &name),
        TimerKey::Stale(id) => mark_stale(context, &id),
        TimerKey::Feed(source, name) => feed::time_out(context, &source, &name),
        TimerKey::GraceEnd(id) => parents::end_grace_period(context, &id),
    }
}

fn mark_stale(context: &mut Context<'_>, id: &ResourceId) {
    let Some(resource) = context.resource(id).cloned() else { return };
    let silence = resource.spec.policy.stale_after;
    let is_probed = resource.spec.check.is_probed();
    let prefix = if is_probed { "no result for " } else { OVERDUE_PREFIX };
    let mut reason = format!("{prefix}{silence}");
    if !is_probed && context.rules() >= PUSH_RULES {
        // Results of a probe that the push check has replaced are not reports.
        reason = match resource.state.pushed_at.and(resource.state.health.last_result()) {
            Some(last) => format!("{reason}; the last report was {last}"),
            None => format!("{reason}; this check has never reported"),
        };
    } else if context.rules() >= 2 {
        // Reasons are replicated state: changing these texts requires a new rules version.
        let never = resource.state.health.is_unchecked();
        let missed = resource.state.missed.map(|missed| observe::explain_miss(&resource, missed));
        match (missed, never) {
            (Some(missed), _) => reason = format!("{reason}: {missed}"),
            (None, true) => reason = format!("{reason}, and none before"),
            (None, false) => {}
        }
    }
    events::evaluate(context, (*resource).clone(), Input::Silent(reason));
}

/// `Troubled`: publishes an event for a problem that was only displayed while the node could not write.
pub(super) fn record_outage(context: &mut Context<'_>, id: &ResourceId, reason: &str) -> Reply {
    let Some(resource) = context.resource(id).cloned() else {
        return Reply::Rejected(Rejection::NotFound);
    };
    let mut resource = (*resource).clone();
    // Give the next check time to run before the resource becomes stale.
    resource.state.heard = context.now();
    events::evaluate(context, resource, Input::Troubled(reason.to_owned()));
    Reply::Done
}
