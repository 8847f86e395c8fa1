//! `DismissFault`: ends a fault whose subject can no longer be measured. A measured fault ends only by recovering.

use model::health::Input;

use super::{Context, events};
use crate::command::{Dismissal, Rejection, Reply};

pub(super) fn apply(context: &mut Context<'_>, dismissal: &Dismissal) -> Reply {
    let Dismissal { resource, code, subject } = dismissal;
    let id = (code.as_str(), subject.as_deref());
    let row = context.resource(resource).cloned();
    let Some(row) =
        row.filter(|row| row.faults().iter().any(|fault| fault.id() == id && !fault.is_measured))
    else {
        return Reply::Rejected(Rejection::NotFound);
    };
    let input = Input::Dismissed(code.clone(), subject.clone(), row.state.metrics.clone());
    events::evaluate(context, (*row).clone(), input);
    Reply::Done
}
