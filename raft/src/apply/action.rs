//! `ActionEvent`: publishes a change in the state of an action's run.
//!
//! The subject is the run and not its target, which may not exist yet, or no longer.

use model::{
    HealthStatus, Incarnation, Metrics, ResourceType, Sequence,
    event::{ActionUpdate, Event, EventKind},
};

use super::{Context, events};
use crate::command::Reply;

pub(super) fn apply(context: &mut Context<'_>, sequence: Sequence, update: &ActionUpdate) -> Reply {
    let event = Event {
        kind: EventKind::Action,
        resource_id: update.subject(),
        resource_type: ResourceType::Service,
        incarnation: Incarnation { index: 1, position: 0 },
        sequence,
        shard: context.shard(),
        offset: context.state.head.outbox_head.next(),
        term: context.term,
        revision: context.revision,
        time: context.wall(),
        // A consumer that pages on health, and does not know this type, must stay quiet.
        status: HealthStatus::Healthy,
        previous: None,
        reason: update.to_string(),
        metrics: Metrics::default(),
        suppressed_by: None,
        decided_from: None,
        description: None,
        change: None,
        faults: Vec::new(),
        ended_faults: Vec::new(),
        reason_code: None,
        lifecycle: model::lifecycle::LifecycleOrigin::Derived,
        action: Some(Box::new(update.clone())),
    };
    events::append(context, event);
    Reply::Done
}
