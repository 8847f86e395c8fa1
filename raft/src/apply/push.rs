//! `Push`: applies a client's report for a resource with a push check.
//!
//! The first report closes the slot; later ones still affect health (SEMANTICS 6). `observed_at` must increase and be
//! at most five minutes in the future (SEMANTICS 20).

use model::{Millis, health::Input, slots::Ended};

use super::{Context, events, observe};
use crate::command::{Push, Refusal, Reply};

const MOST_AHEAD: Millis = Millis::from_secs(300);

pub(super) fn apply(context: &mut Context<'_>, push: &Push) -> Reply {
    match take_in(context, push) {
        Ok(()) => Reply::Pushed { revision: context.revision },
        Err(refusal) => Reply::Refused(refusal),
    }
}

fn take_in(context: &mut Context<'_>, push: &Push) -> Result<(), Refusal> {
    let resource = context.resource(&push.resource).cloned().ok_or(Refusal::NotFound)?;
    if resource.spec.check.is_probed() {
        return Err(Refusal::NotPush);
    }
    let latest = context.clock().plus(MOST_AHEAD);
    if push.observed_at > latest {
        return Err(Refusal::Ahead(context.clock()));
    }
    // Ignore a timestamp accepted while a leader's clock was ahead; it would reject all reports until that time.
    let former = resource.state.pushed_at.filter(|at| context.rules() < 2 || *at <= latest);
    if let Some(former) = former.filter(|at| push.observed_at <= *at) {
        return Err(Refusal::Older(former));
    }
    let mut resource = (*resource).clone();
    let (outcome, metrics) = (push.outcome.clone().sanitized(), push.metrics.clone().sanitized());
    resource.state.pushed_at = Some(push.observed_at);
    let ended = if outcome.is_passed() { Ended::Ok } else { Ended::Failed };
    let epoch = *resource.state.ledger.epoch();
    if let Some(slot) = epoch.current(context.now())
        && slot >= resource.state.ledger.next()
    {
        // Earlier slots passed without a report.
        observe::end_earlier(context, &mut resource, slot, model::Miss::NoReport);
        // The slot is due and open, so this cannot fail.
        let _ = observe::end_slot(context, &mut resource, (epoch.number, slot), ended);
    }
    observe::note(context, &mut resource, &metrics, push.observed_at);
    events::decide(context, resource, Input::Observed(outcome, metrics));
    Ok(())
}
