//! Checks that the events of each resource form an unbroken sequence from `declared` to `removed`.

use std::collections::HashMap;

use model::{HealthStatus, Incarnation, event::EventKind};

use super::{
    findings::Findings,
    parse::{ClusterIncarnation, ParsedEvent},
};

/// The latest state of every resource.
#[derive(Default)]
pub(super) struct Lifecycles(HashMap<(ClusterIncarnation, Box<str>), Lifecycle>);

/// The state of a resource's current incarnation.
struct Lifecycle {
    incarnation: Incarnation,
    sequence: u64,
    offset: u64,
    status: HealthStatus,
    removed: bool,
}

impl Lifecycles {
    /// Returns the number of resources.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Checks the next event of a resource. `from_start` is true if all earlier events of its shard are present, so that an
    /// incarnation must start with its declaration. `lost_until` is the last offset covered by a gap; if the resource's
    /// previous event is older, the gap may include events in between.
    pub(super) fn check_event(
        &mut self,
        event: &ParsedEvent,
        from_start: bool,
        lost_until: u64,
        findings: &mut Findings,
    ) {
        let key = (event.stream.cluster, event.subject.clone());
        let lifecycle = Lifecycle {
            incarnation: event.incarnation,
            sequence: event.sequence,
            offset: event.offset,
            status: event.status,
            removed: event.kind == EventKind::Removed,
        };
        let before = self.0.insert(key, lifecycle);
        let over_gap = before.as_ref().is_some_and(|before| before.offset < lost_until);
        let invalid = match &before {
            None => check_first_event(event, from_start),
            Some(before) if before.incarnation < event.incarnation && over_gap => {
                check_first_event(event, false)
            }
            Some(before) if before.incarnation < event.incarnation => {
                not_removed(event, before).or_else(|| check_first_event(event, true))
            }
            Some(before) if before.incarnation > event.incarnation => Some(format!(
                "goes back to incarnation {} after {}",
                event.incarnation, before.incarnation
            )),
            Some(before) => check_next_event(event, before, over_gap),
        };
        if let Some(invalid) = invalid {
            findings.report(event.at, || format!("{}: {invalid}", event.subject));
        }
    }
}

fn not_removed(event: &ParsedEvent, before: &Lifecycle) -> Option<String> {
    (!before.removed).then(|| {
        format!(
            "begins incarnation {}, but incarnation {} was not removed",
            event.incarnation, before.incarnation
        )
    })
}

/// Checks the first available event of an incarnation.
fn check_first_event(event: &ParsedEvent, from_start: bool) -> Option<String> {
    match (event.kind, event.sequence) {
        (EventKind::Declared, 1) => event
            .previous
            .map(|previous| format!("was declared, but has a previous health, {previous}")),
        (EventKind::Declared, sequence) => {
            Some(format!("was declared with sequence {sequence}, not 1"))
        }
        (EventKind::Action, 1) => None,
        (_, 0 | 1) => Some(format!("has sequence {} without being declared", event.sequence)),
        (_, sequence) if from_start => {
            Some(format!("begins with sequence {sequence}; the events from 1 on are missing"))
        }
        _ => None,
    }
}

/// Checks an event against the previous one of its incarnation. Across a gap, the sequence may jump.
fn check_next_event(event: &ParsedEvent, before: &Lifecycle, over_gap: bool) -> Option<String> {
    let wanted = before.sequence + 1;
    if before.removed {
        return Some(format!("has sequence {} after it was removed", event.sequence));
    }
    if event.sequence > wanted && !over_gap {
        let last = event.sequence - 1;
        return Some(format!("is missing sequence {}", range(wanted, last)));
    }
    if event.sequence < wanted {
        return Some(format!("has sequence {} after {}", event.sequence, before.sequence));
    }
    match (event.kind, event.previous) {
        (EventKind::Declared, _) => Some("was declared twice in one incarnation".to_owned()),
        (_, Some(previous)) if event.sequence == wanted && previous != before.status => {
            Some(format!("was {} before, but this event says {previous}", before.status))
        }
        (EventKind::StatusUpdated, None) => Some("has no previous health".to_owned()),
        _ => None,
    }
}

/// Formats a range as `3` or `3 to 5`.
pub(super) fn range(from: u64, to: u64) -> String {
    if from == to { from.to_string() } else { format!("{from} to {to}") }
}
