//! The alert for warnings that a resource gets while it is CRITICAL.
//!
//! It has the labels, and so the routes, urgency and escalation, that the warnings would have alone. It follows the
//! resource's own alert, and becomes part of that once the resource is only WARNING.

use model::{
    Millis, Severity,
    fault::{Ending, OpenFault},
};

use super::{OutageFaults, describe_ending};
use crate::{
    DesiredAlert, Dispatcher, Fingerprint, Labels, Level, Now, Outage, TimelineEvent, labels,
};

/// A fault that opens this soon after its alert has fired goes into the first message, unless that has been sent.
const FIRST_MESSAGE_WAIT: Millis = Millis::from_secs(30);

fn subject(resource: &str) -> Fingerprint {
    Fingerprint::of(&labels([("lesser", resource)]))
}

impl Dispatcher {
    /// Origin of the alerts for the less severe faults of a resource. Lists of alerts leave them out.
    pub const LESSER: &str = "health/lesser";

    /// Returns true if it is too late to add a fault to an alert's first message.
    pub(super) fn has_notified(&self, id: Fingerprint, now: Now) -> bool {
        self.alerts.get(&id).is_some_and(|alert| {
            alert.fired.is_some_and(|fired| now.time.since(fired.time) >= FIRST_MESSAGE_WAIT)
                || self.incidents.get(&alert.incident).is_some_and(|one| !one.notified.is_empty())
        })
    }

    /// Returns the alert for the less severe faults that belongs to this one.
    #[must_use]
    pub fn lesser_of(&self, id: Fingerprint) -> Option<Fingerprint> {
        let alert = self.alerts.get(&id).filter(|alert| alert.faults.is_some())?;
        let ids = self.by_identity.get(&subject(alert.label("resource_id")))?;
        let is_active = |other: &Fingerprint| {
            *other != id && self.alerts.get(other).is_some_and(|other| other.active.is_some())
        };
        ids.iter().copied().find(is_active)
    }

    /// Raises, updates or resolves the alert for the less severe faults of alert `id`, which was raised as `desired`.
    pub(in crate::dispatcher) fn raise_lesser(
        &mut self,
        id: Fingerprint,
        desired: &DesiredAlert,
        faults: &OutageFaults,
        now: Now,
    ) {
        let Some(alert) = self.alerts.get(&id) else { return };
        let known = alert.faults.iter().flatten().filter(|one| one.is_lesser);
        let is_lesser = |fault: &&OpenFault| known.clone().any(|one| one.is(fault));
        let open: Vec<_> = faults.open.iter().filter(is_lesser).cloned().collect();
        let Some(since) = open.iter().map(|fault| fault.since).min() else {
            return self.resolve_lesser(id, faults, now);
        };
        let incident = alert.incident;
        let is_new = self.lesser_of(id).is_none();
        let texts: Vec<_> = open.iter().map(|fault| fault.text.as_str()).collect();
        let reason = model::outcome::sanitize(&texts.join("; "));
        let mut annotations = desired.annotations.clone();
        annotations.retain(|name, _| !["cause", "consequences", "affected"].contains(&&**name));
        let summary = format!("{} also has a WARNING: {reason}", faults.resource_name);
        annotations.extend(labels([("summary", summary), ("reason", reason)]));
        let lesser = DesiredAlert {
            labels: faults.warning_labels.clone(),
            annotations,
            pending_for: Millis(0),
            subject: Some(subject(alert.label("resource_id"))),
            outage: Some(Outage { level: Level::WARNING, since }),
            impact: Default::default(),
            related: Some(Default::default()),
            faults: Some(OutageFaults { open, ..OutageFaults::default() }),
            ..desired.clone()
        };
        if self.raise_tracked(Self::LESSER, lesser, now).is_some() && is_new {
            self.lift_acknowledgement(incident);
        }
    }

    /// Resolves the alert for less severe faults, none of which is open as such any more.
    fn resolve_lesser(&mut self, id: Fingerprint, faults: &OutageFaults, now: Now) {
        let Some(lesser) = self.lesser_of(id) else { return };
        let Some(alert) = self.alerts.get(&lesser) else { return };
        let known = alert.faults.iter().flatten().filter(|one| one.ended_at.is_none());
        let endings = known.map(|one| match faults.open.iter().find(|fault| one.is(fault)) {
            Some(_) => None,
            None => Some(faults.ending_of(one).map_or(Ending::NoData, |ended| ended.how)),
        });
        let Some(endings) = endings.collect::<Option<Vec<_>>>() else {
            // One of them has become CRITICAL, so a resolved notification would be untrue. No one has heard of that yet.
            return self.merge_lesser(id, lesser, 0, now);
        };
        let how = endings.into_iter().find(|how| *how != Ending::Recovered);
        let mut annotations: Labels = alert.annotations.clone();
        // The message waits for `group_interval`, by when the resource may have recovered too.
        let summary = format!(
            "{} was still CRITICAL when its WARNING {}: {}",
            faults.resource_name,
            describe_ending(how.unwrap_or(Ending::Recovered)),
            annotations.get("reason").map_or("", String::as_str),
        );
        annotations.insert("summary".to_owned(), summary);
        self.resolve(lesser, annotations, how.is_some(), now);
        // Its receivers have been told that these have ended, so they are new if they return.
        let known = self.alerts.get_mut(&id).and_then(|alert| alert.faults.as_mut());
        if let Some(known) = known {
            known.retain(|one| !one.is_lesser);
        }
    }

    /// Resolves the alert for less severe faults together with alert `id`, whose `annotations` describe the end.
    pub(in crate::dispatcher) fn resolve_lesser_with(
        &mut self,
        id: Fingerprint,
        annotations: &Labels,
        is_removed: bool,
        now: Now,
    ) {
        let Some(lesser) = self.lesser_of(id) else { return };
        let Some(alert) = self.alerts.get(&lesser) else { return };
        let mut annotations = annotations.clone();
        // It must not call the resource healthy, because a new outage would not withhold this message.
        if !is_removed {
            let reason = alert.annotations.get("reason").map_or("", String::as_str);
            let summary = format!("the WARNING of {} recovered: {reason}", alert.resource_title());
            annotations.insert("summary".to_owned(), summary);
        }
        self.resolve(lesser, annotations, is_removed, now);
    }

    /// Merges the alert for less severe faults into that of a resource that is now only WARNING. This must precede the
    /// search for the resource's alert, which is about to get the same labels. Returns true if there was one.
    pub(in crate::dispatcher) fn merge_if_improved(
        &mut self,
        desired: &DesiredAlert,
        now: Now,
    ) -> bool {
        let worst = desired.faults.as_ref().and_then(OutageFaults::worst);
        let found = desired.subject.and_then(|subject| self.firing_about(subject));
        if let Some((id, alert)) = found.filter(|_| worst == Some(Severity::Warning))
            && let Some(lesser) = self.lesser_of(id)
        {
            let acknowledgement = self.alerts.get(&lesser).map(|one| one.taken_by.clone());
            let mut deliveries = self.groups.values().flat_map(|group| group.outlets.values());
            let was_sent = deliveries.any(|delivery| delivery.has_sent(lesser, 0));
            self.merge_lesser(id, lesser, alert.sequence, now);
            if !was_sent {
                self.page_again(id, false);
            }
            // Whoever took the CRITICAL fault has not taken those that remain.
            if let Some(alert) = self.alerts.get_mut(&id)
                && acknowledgement == Some(None)
            {
                alert.taken_by = None;
                alert.taken_until = None;
            }
            return true;
        }
        false
    }

    /// Makes alert `id` continue `lesser` wherever that has been sent, so that they get its resolved notification.
    /// They count as knowing it as it was at `sequence`.
    fn merge_lesser(&mut self, id: Fingerprint, lesser: Fingerprint, sequence: u64, now: Now) {
        let Some(alert) = self.alerts.get_mut(&id) else { return };
        alert.faults.iter_mut().flatten().for_each(|one| one.is_lesser = false);
        let incident =
            self.alerts.get(&lesser).filter(|one| one.is_firing()).map(|one| one.incident);
        for (slot, group) in &mut self.groups {
            let was_member = group.members.remove(&lesser);
            let mut is_changed = group.held.remove(&lesser) || was_member;
            // It must go on under the key of the latest warning, because an older one may have been acknowledged.
            if group.left.remove(&lesser) && !group.members.contains(&id) {
                group.left.insert(id);
            }
            for delivery in group.outlets.values_mut() {
                is_changed |= delivery.replace(lesser, id, sequence);
            }
            if is_changed {
                self.dirty.groups.insert(slot.clone());
            }
        }
        if let Some(incident) = incident.and_then(|incident| self.incident_mut(incident)) {
            incident.remove_firing(TimelineEvent::AlertsMerged, now);
        }
        self.delete_alert(lesser);
        self.dirty.alerts.insert(id);
        self.unrouted.insert(id);
    }
}
