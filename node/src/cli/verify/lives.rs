//! Checks that the events of each resource form an unbroken sequence from `declared` to `removed`.

use std::collections::HashMap;

use model::{HealthStatus, Incarnation, event::EventKind};

use super::{
    findings::Findings,
    told::{ClusterLife, Told},
};

/// The latest state of every resource.
#[derive(Default)]
pub(super) struct Lives(HashMap<(ClusterLife, Box<str>), Life>);

/// The state of a resource's current incarnation.
struct Life {
    incarnation: Incarnation,
    sequence: u64,
    offset: u64,
    status: HealthStatus,
    removed: bool,
}

impl Lives {
    /// Returns the number of resources.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Checks the next event of a resource. `whole` is true if all earlier events of its shard are present, so that an
    /// incarnation must start with its declaration. `lost_until` is the last offset covered by a gap; if the resource's
    /// previous event is older, the gap may include events in between.
    pub(super) fn take(
        &mut self,
        told: &Told,
        whole: bool,
        lost_until: u64,
        findings: &mut Findings,
    ) {
        let key = (told.stream.cluster, told.subject.clone());
        let life = Life {
            incarnation: told.incarnation,
            sequence: told.sequence,
            offset: told.offset,
            status: told.status,
            removed: told.kind == EventKind::Removed,
        };
        let before = self.0.insert(key, life);
        let over_gap = before.as_ref().is_some_and(|before| before.offset < lost_until);
        let wrong = match &before {
            None => begins(told, whole),
            Some(before) if before.incarnation < told.incarnation && over_gap => {
                begins(told, false)
            }
            Some(before) if before.incarnation < told.incarnation => {
                not_removed(told, before).or_else(|| begins(told, true))
            }
            Some(before) if before.incarnation > told.incarnation => Some(format!(
                "goes back to incarnation {} after {}",
                told.incarnation, before.incarnation
            )),
            Some(before) => follows(told, before, over_gap),
        };
        if let Some(wrong) = wrong {
            findings.report(told.at, || format!("{}: {wrong}", told.subject));
        }
    }
}

fn not_removed(told: &Told, before: &Life) -> Option<String> {
    (!before.removed).then(|| {
        format!(
            "begins incarnation {}, but incarnation {} was not removed",
            told.incarnation, before.incarnation
        )
    })
}

/// Checks the first available event of an incarnation.
fn begins(told: &Told, whole: bool) -> Option<String> {
    match (told.kind, told.sequence) {
        (EventKind::Declared, 1) => told
            .previous
            .map(|previous| format!("was declared, but has a previous health, {previous}")),
        (EventKind::Declared, sequence) => {
            Some(format!("was declared with sequence {sequence}, not 1"))
        }
        (_, 0 | 1) => Some(format!("has sequence {} without being declared", told.sequence)),
        (_, sequence) if whole => {
            Some(format!("begins with sequence {sequence}; the events from 1 on are missing"))
        }
        _ => None,
    }
}

/// Checks an event against the previous one of its incarnation. Across a gap, the sequence may jump.
fn follows(told: &Told, before: &Life, over_gap: bool) -> Option<String> {
    let wanted = before.sequence + 1;
    if before.removed {
        return Some(format!("has sequence {} after it was removed", told.sequence));
    }
    if told.sequence > wanted && !over_gap {
        let last = told.sequence - 1;
        return Some(format!("is missing sequence {}", range(wanted, last)));
    }
    if told.sequence < wanted {
        return Some(format!("has sequence {} after {}", told.sequence, before.sequence));
    }
    match (told.kind, told.previous) {
        (EventKind::Declared, _) => Some("was declared twice in one incarnation".to_owned()),
        (_, Some(previous)) if told.sequence == wanted && previous != before.status => {
            Some(format!("was {} before, but this event says {previous}", before.status))
        }
        (EventKind::StatusUpdated, None) => {
            Some("has no previous health".to_owned())
        }
        _ => None,
    }
}

/// Formats a range as `3` or `3 to 5`.
pub(super) fn range(from: u64, to: u64) -> String {
    if from == to { from.to_string() } else { format!("{from} to {to}") }
}
