//! `Push`: applies a client's report for a resource with a push check.
//!
//! The first report closes the slot; later ones still affect health (SEMANTICS 6). `observed_at` must increase and be
//! at most five minutes in the future (SEMANTICS 20).

use model::{Millis, health::Input, heartbeat::Moment, slots::SlotResult};

use super::{Context, events, job, observe};
use crate::command::{Push, Rejection, Reply};

pub(super) const MAX_CLOCK_SKEW: Millis = Millis::from_secs(300);

pub(super) fn apply(context: &mut Context<'_>, push: &Push) -> Reply {
    let now = job::now(context);
    apply_received_at(context, push, now)
}

/// Applies a report that reached a node at `received`, the time from which the job's next run is expected.
pub(super) fn apply_received_at(context: &mut Context<'_>, push: &Push, received: Moment) -> Reply {
    match apply_push(context, push, received) {
        Ok(()) => Reply::Pushed { revision: context.revision },
        Err(rejection) => Reply::Rejected(rejection),
    }
}

fn apply_push(context: &mut Context<'_>, push: &Push, received: Moment) -> Result<(), Rejection> {
    let resource = context.resource(&push.resource).cloned().ok_or(Rejection::NotFound)?;
    if resource.spec.check.is_probed() {
        return Err(Rejection::NotPush);
    }
    let latest = context.leader_clock().plus(MAX_CLOCK_SKEW);
    if push.observed_at > latest {
        return Err(Rejection::Ahead(context.leader_clock()));
    }
    // Ignore a timestamp accepted while a leader's clock was ahead; it would reject all reports until that time.
    let previous = resource.state.pushed_at.filter(|at| context.rules() < 2 || *at <= latest);
    if let Some(previous) = previous.filter(|at| push.observed_at <= *at) {
        return Err(Rejection::Older(previous));
    }
    let mut resource = (*resource).clone();
    let metrics = job::finish(&mut resource, push.metrics.clone(), received).sanitized();
    let outcome = push.outcome.clone().sanitized();
    resource.state.pushed_at = Some(push.observed_at);
    let slot_result = if outcome.is_passed() { SlotResult::Ok } else { SlotResult::Failed };
    let epoch = *resource.state.ledger.epoch();
    if let Some(slot) = epoch.current(context.now())
        && slot >= resource.state.ledger.next()
    {
        // Earlier slots passed without a report.
        observe::end_earlier(context, &mut resource, slot, model::Miss::NoReport);
        // The slot is due and open, so this cannot fail.
        let _ = observe::end_slot(context, &mut resource, (epoch.number, slot), slot_result);
    }
    observe::record_metrics(context, &mut resource, &metrics, push.observed_at);
    events::evaluate(context, resource, Input::Observed(outcome, metrics));
    Ok(())
}
