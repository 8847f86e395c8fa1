//! Publishes rollouts, failovers and the changes that sources report.
//!
//! Invariant: a change is detected by the entry that stores the new state, so no leader change repeats or loses it.

use model::{
    Resource, ResourceId,
    change::ResourceChange,
    event::EventKind,
    lifecycle::{LifecycleOrigin, ReceivedMessage},
    outcome::sanitize,
};

use super::{Context, events};
use crate::command::{Rejection, Reply};

/// Publishes a change that this shard has detected. The caller stores the resource.
pub(super) fn detected(
    context: &mut Context<'_>,
    resource: &mut Resource,
    kind: &str,
    title: &str,
) {
    let change = ResourceChange {
        kind: kind.to_owned(),
        title: sanitize(title),
        by: String::new(),
        at: context.wall(),
        previous: context.state.head.last_detected_change,
    };
    publish(context, resource, change, None);
    context.state.head.last_detected_change = context.state.head.outbox_head;
}

/// `ReportChange`, and `ReportMessage` with what was `received`.
pub(super) fn apply(
    context: &mut Context<'_>,
    id: &ResourceId,
    change: &ResourceChange,
    received: Option<&ReceivedMessage>,
) -> Reply {
    let Some(row) = context.resource(id).cloned() else {
        return Reply::Rejected(Rejection::NotFound);
    };
    let mut resource = (*row).clone();
    publish(context, &mut resource, change.clone(), received);
    context.update(resource);
    Reply::Done
}

fn publish(
    context: &mut Context<'_>,
    resource: &mut Resource,
    change: ResourceChange,
    received: Option<&ReceivedMessage>,
) {
    let mut event = events::next_event(context, resource, EventKind::Changed, None, None);
    event.change = Some(Box::new(change));
    if let Some(received) = received {
        event.lifecycle = LifecycleOrigin::Received(Box::new(received.clone()));
    }
    events::append(context, event);
}
