//! `DismissFault`: ends a fault whose subject can no longer be measured. A measured fault ends only by recovering.

use model::{health::Input, pause};

use super::{Context, events};
use crate::command::{Dismissal, Rejection, Reply};

pub(super) fn apply(context: &mut Context<'_>, dismissal: &Dismissal) -> Reply {
    let Dismissal { resource, code, subject } = dismissal;
    let id = (code.as_str(), subject.as_deref());
    let row = context.resource(resource).cloned();
    let Some(mut row) =
        row.filter(|row| row.faults().iter().any(|fault| fault.id() == id && !fault.is_measured))
    else {
        return Reply::Rejected(Rejection::NotFound);
    };
    // The results from before a pause would open the fault again.
    let is_stopped = row.spec.check.is_probed() && pause::stops_check(&row, context.rules());
    if is_stopped && row.state.health.can_go_stale() {
        let silence = Input::Silent("no result since the check was paused".to_owned());
        row = events::evaluate(context, (*row).clone(), silence);
    }
    let input = row.dismissal(code, subject.as_deref());
    events::evaluate(context, (*row).clone(), input);
    Reply::Done
}
