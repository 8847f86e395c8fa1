//! Continues or resolves the alerts that no longer match the state of their resources.
//!
//! Invariant: a period without results neither resolves an alert nor sends it to the same receiver again.

use alerts::{Alert, Dispatcher, Fingerprint, Level, Now, Suppression, inherited_by_health_alert};
use model::{HealthStatus, Millis, Resource, ResourceId, fault::Ending};

use super::{ResourceView, has_recovered, machines, outage_level, text};
use crate::Settings;

/// MAINTENANCE that a source reports, as for a stopped container, ends a pending outage after this time.
const MAX_INTERRUPTION: Millis = Millis::from_secs(300);

/// Returns true if the problem that an alert reports has ended.
pub(super) fn is_over(alert: &Alert, row: &Resource) -> bool {
    if alert.is_outage() {
        has_recovered(row) || is_dismissed(row)
    } else {
        row.state.health.beneath() != HealthStatus::Unknown
    }
}

/// Returns true if a person has dismissed the last fault of a resource that cannot be checked.
fn is_dismissed(row: &Resource) -> bool {
    row.state.health.beneath() == HealthStatus::Unknown
        && row.ended_faults().last().is_some_and(|ended| ended.how == Ending::Dismissed)
        && row.faults().is_empty()
}

/// Returns true if a pending outage is only interrupted. If its wait started again each time, a resource that
/// alternates between two statuses would never alert.
fn stays_pending(alert: &Alert, row: &Resource, now: Now) -> bool {
    let health = &row.state.health;
    let is_planned = health.is_announced_maintenance() || health.is_paused();
    let is_brief = now.wall.since(row.state.health_since) < MAX_INTERRUPTION;
    alert.is_outage() && !is_planned && (row.status() == HealthStatus::Unknown || is_brief)
}

/// Gives an outage that has no results the present labels of its resource. Otherwise it would go on paging a former
/// owner, and inhibiting that team's alerts.
pub(super) fn follow_labels(
    dispatcher: &mut Dispatcher,
    id: Fingerprint,
    resources: &ResourceView<'_>,
    settings: &Settings,
    now: Now,
) {
    let Some(alert) = dispatcher.alert(id).filter(|alert| alert.is_outage()) else { return };
    let row = alert.label("resource_id").parse().ok().and_then(|id| (resources.lookup)(&id));
    let Some(row) = row.filter(|row| !is_over(alert, row)) else { return };
    let labels_of = |alert: &Alert, level: Level| {
        let mut labels =
            text::labels_of(&row.spec, row.status(), Some(level), resources.is_upgraded, settings);
        // Routes must still see the status of the outage, not UNKNOWN or MAINTENANCE.
        labels.insert("health_status".to_owned(), alert.label("health_status").to_owned());
        labels
    };
    dispatcher.relabel_outage(id, labels_of, &inherited_by_health_alert(&row.spec), now);
}

/// Handles an alert that no longer matches the state of its resource.
pub(super) fn continue_or_resolve(
    dispatcher: &mut Dispatcher,
    id: Fingerprint,
    resources: &ResourceView<'_>,
    now: Now,
) {
    let Some(alert) = dispatcher.alert(id) else { return };
    let row =
        ResourceId::new(alert.label("resource_id")).ok().and_then(|id| (resources.lookup)(&id));
    let unhealthy = row.as_ref().filter(|row| !is_over(alert, row));
    let Some(row) = unhealthy.filter(|row| alert.is_firing() || stays_pending(alert, row, now))
    else {
        let (mut annotations, is_removed) = text::ending(alert, row.as_deref(), now.wall);
        // One view that is back must not read as if all were.
        let ended = row.as_ref().filter(|_| alert.is_firing());
        if let Some(diagnosis) = ended.and_then(|row| machines::diagnosis_of(row.id(), resources))
            && let Some(summary) = annotations.get_mut("summary")
        {
            *summary = format!("{summary}; {diagnosis}");
        }
        return dispatcher.resolve(id, annotations, is_removed, now);
    };
    if !alert.is_firing() && row.state.suppressed_by.is_none() {
        // Its grace period, if any, continues as well.
        return;
    }
    let suppression = match &row.state.suppressed_by {
        _ if row.status() == HealthStatus::Maintenance => Some(Suppression::Maintenance),
        Some(_) if alert.is_outage() && alert.is_representative() => None,
        Some((cause, _)) => Some(Suppression::CausedBy(cause.to_string())),
        None if alert.is_outage() && may_still_be_caused(alert, resources) => return,
        None if alert.is_outage() => None,
        None => {
            let text = "the alert resolves with the next result of the resource";
            Some(Suppression::Other(text.to_owned()))
        }
    };
    dispatcher.set_suppression(id, suppression, row.state.suppressed_by.is_some());
}

/// Returns true if the resource that has suppressed an alert is still down, or has no result either.
fn may_still_be_caused(alert: &Alert, resources: &ResourceView<'_>) -> bool {
    let Some(Suppression::CausedBy(cause) | Suppression::ReportedBy(cause)) = alert.suppression()
    else {
        return false;
    };
    let cause = ResourceId::new(cause).ok().and_then(|id| (resources.lookup)(&id));
    cause.is_some_and(|row| row.status() == HealthStatus::Unknown || outage_level(&row).is_some())
}
