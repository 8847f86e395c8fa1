//! Evaluates health and publishes the result: row, event, index entries and change record are written together.

use std::sync::Arc;

use model::{
    HealthStatus, Metrics, Owner, Resource,
    event::{DESCRIPTION_RULES, DecidedFrom, Event, EventKind},
    fault::{EndedFault, Ending},
    health::{self, Input},
    infrastructure,
    lifecycle::{LIFECYCLE_RULES, LifecycleOrigin},
};

use super::{Context, changes, parents, uptime};
use crate::{
    state::{ChangeKind, FilterFields, OutboxRecord},
    store::keys::Kind,
};

/// Feeds one input into a resource's health state and stores the result.
pub(super) fn evaluate(
    context: &mut Context<'_>,
    mut resource: Resource,
    input: Input,
) -> Arc<Resource> {
    let spec = Arc::clone(&resource.spec);
    let change = resource.observe(context.now(), context.wall(), &input);
    resource.state.suppressed_by = parents::cause_of(context, &resource);
    let Some(change) = change else {
        parents::track_suppression(context, &resource, false);
        return context.update(resource);
    };
    let prior = context.resource(&spec.id).map(|row| row.state.health.clone());
    let previous = FilterFields { health_status: change.from, ..FilterFields::of(&resource) };
    let decided_from = DecidedFrom {
        input,
        prior: prior.unwrap_or_default(),
        generation: resource.identity.generation,
        config_version: context.state.head.config_version,
    };
    if change.from != change.to {
        resource.state.health_since = context.wall().max(resource.state.health_since);
    }
    context.state.index.move_status(&spec.id, change.from, change.to);
    publish(context, &mut resource, EventKind::StatusUpdated, Some(&change), Some(decided_from));
    parents::track_suppression(context, &resource, true);
    let row = context.update(resource);
    changes::record(context, ChangeKind::Transition, &row, Some(previous), Some(change.from));
    row
}

/// Appends an event to the outbox and advances the resource's sequence number (SEMANTICS 8).
pub(super) fn publish(
    context: &mut Context<'_>,
    resource: &mut Resource,
    kind: EventKind,
    change: Option<&health::Change>,
    decided_from: Option<DecidedFrom>,
) {
    let event = next_event(context, resource, kind, change, decided_from);
    append(context, event);
}

/// Builds a resource's next event, which the caller must [`append`].
pub(super) fn next_event(
    context: &mut Context<'_>,
    resource: &mut Resource,
    kind: EventKind,
    change: Option<&health::Change>,
    decided_from: Option<DecidedFrom>,
) -> Event {
    uptime::on_event(context, resource, kind);
    let sequence = resource.state.sequence.next();
    let offset = context.state.head.outbox_head.next();
    resource.state.sequence = sequence;
    let mut faults = Vec::new();
    let mut ended_faults = resource.take_unpublished_endings();
    if resource.state.health.tracks_faults() {
        faults = resource.faults();
    }
    if kind == EventKind::Removed {
        let removed = |fault| EndedFault { fault, how: Ending::Removed, at: context.wall() };
        ended_faults.extend(faults.drain(..).map(removed));
    }
    Event {
        kind,
        resource_id: resource.id().clone(),
        resource_type: resource.spec.resource_type,
        incarnation: resource.identity.incarnation,
        sequence,
        shard: context.shard(),
        offset,
        term: context.term,
        revision: context.revision,
        time: context.wall(),
        status: resource.status(),
        previous: change.map(|change| change.from).or(previous_of(kind, resource)),
        reason: resource.state.health.reason(),
        metrics: metrics_of(decided_from.as_ref(), resource),
        suppressed_by: resource.state.suppressed_by.clone(),
        decided_from: decided_from.map(Box::new),
        description: (context.rules() >= DESCRIPTION_RULES)
            .then(|| Box::new((&*resource.spec).into())),
        action: None,
        change: None,
        faults,
        ended_faults,
        reason_code: resource.state.health.tracks_faults().then(|| resource.reason_code()),
        lifecycle: lifecycle_origin(resource, context.rules()),
    }
}

/// Stores an event that has the next offset.
pub(super) fn append(context: &mut Context<'_>, event: Event) {
    let Event { offset, sequence, .. } = event;
    context.state.head.outbox_head = offset;
    let index = context.keys.event(&event.resource_id, event.incarnation, sequence.0);
    context.put(index, &offset.0);
    let record = OutboxRecord { at: context.now(), event };
    context.put(context.keys.number(Kind::Outbox, offset.0), &record);
}

fn lifecycle_origin(resource: &Resource, rules: u32) -> LifecycleOrigin {
    let is_provisioned = infrastructure::is_root(resource.id())
        && matches!(resource.identity.owner, Owner::Source(_));
    if is_provisioned && rules >= LIFECYCLE_RULES {
        LifecycleOrigin::Provisioned
    } else {
        LifecycleOrigin::Derived
    }
}

fn previous_of(kind: EventKind, resource: &Resource) -> Option<HealthStatus> {
    match kind {
        EventKind::Removed => Some(resource.status()),
        EventKind::Declared | EventKind::StatusUpdated | EventKind::Changed | EventKind::Action => {
            None
        }
    }
}

/// Returns the metrics of the input, or the last known metrics if the input has none.
fn metrics_of(decided_from: Option<&DecidedFrom>, resource: &Resource) -> Metrics {
    match decided_from.map(|from| &from.input) {
        Some(Input::Observed(_, metrics)) => metrics.clone(),
        _ => resource.state.metrics.clone(),
    }
}

impl crate::store::record::Record for u64 {
    const VERSION: u8 = 1;
}
