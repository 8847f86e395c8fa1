//! Raising and resolving alerts.

use std::collections::BTreeSet;

use model::{Millis, ShardTime};

use super::{Dispatcher, MAX_ALERTS, incidents::Destination};
use crate::{
    Alert, AlertChange, DesiredAlert, Fingerprint, Incident, Labels, Level, Now, Outage,
    PostedAlert, Summary, Suppression, TeamLabels, TimelineEvent,
};

/// Origin of alerts whose original origin was removed.
pub(super) const ORPHAN: &str = "orphan";

impl Dispatcher {
    /// Origin of alerts posted by clients.
    pub const POSTED: &str = "posted";
    /// Origin of the alerts of incidents that were opened by hand.
    pub const MANUAL: &str = "manual";
    /// Origin of alerts about the monitor itself, which are exempt from the alert limit.
    pub const SELF_ALERTS: &str = "own";

    /// Raises or refreshes one alert of an origin. Returns its id, or `None` if it is not admitted.
    pub fn raise_one(
        &mut self,
        origin: &str,
        desired: DesiredAlert,
        now: Now,
    ) -> Option<Fingerprint> {
        let Some(faults) = &desired.faults else { return self.raise_tracked(origin, desired, now) };
        let has_merged = self.merge_if_improved(&desired, now);
        let id = self.raise_tracked(origin, desired.clone(), now)?;
        // The routes of the warnings have the alert already, and must go on repeating and escalating it.
        if let Some(alert) = self.alerts.get_mut(&id).filter(|_| has_merged)
            && let Some(improved) = alert.improved.take()
        {
            alert.level = improved.level;
        }
        self.raise_lesser(id, &desired, faults, now);
        Some(id)
    }

    /// Like [`Self::raise_one`], without the alert for less severe faults.
    pub(super) fn raise_tracked(
        &mut self,
        origin: &str,
        mut desired: DesiredAlert,
        now: Now,
    ) -> Option<Fingerprint> {
        let id = self.admit(origin, &desired)?;
        if !desired.is_carried_over {
            self.confirm_if_settled(id, now);
        }
        let faults = desired.faults.take();
        let before = self.alerts.get(&id).map(|alert| (alert.taken_by.is_some(), alert.sequence));
        let (impact, change) =
            (std::mem::take(&mut desired.impact), self.revise(id, &desired, now));
        let alert = self.alerts.get_mut(&id)?;
        if (&alert.annotations, &alert.value, &alert.link, alert.hold)
            != (&desired.annotations, &desired.value, &desired.generator_url, desired.pending_for)
            || alert.waits_for_dependencies != desired.waits_for_dependencies
        {
            self.dirty.texts.insert(id);
        }
        let is_rerouted = alert.update_routed_as(&desired);
        if alert.update_covered(&desired, now) || is_rerouted {
            self.dirty.alerts.insert(id);
            self.unrouted.insert(id);
        }
        // Muting an alert for each flap of its cause would send it again after each.
        let was_sent =
            || self.incidents.get(&alert.incident).is_some_and(|one| !one.notified.is_empty());
        if desired.is_cause_pending && alert.is_firing() && alert.excuse.is_none() && was_sent() {
            desired.suppression = None;
        }
        if alert.activate(desired, now) {
            self.dirty.alerts.insert(id);
        }
        let is_due = alert.is_due(now);
        let before = before.map(|(was_taken, sequence)| (was_taken, alert.sequence > sequence));
        if let Some(change) = change.filter(|_| alert.is_firing()) {
            self.record_change(id, change, now);
        }
        if let Some((faults, before)) = faults.as_ref().zip(before) {
            self.track_faults(id, faults, before, now);
        }
        if is_due {
            self.fire(id, now, now);
        }
        if let Some(faults) = &faults
            && let Some(alert) = self.alerts.get(&id).filter(|alert| alert.is_firing())
            && let Some(incident) = self.incidents.get_mut(&alert.incident)
            && incident.follow_faults(id, alert, &faults.open)
        {
            self.dirty.incidents.insert(incident.id);
        }
        self.record_impact(id, impact);
        Some(id)
    }

    /// Changes only the suppression reason of an alert. Without `has_grace`, the suppression ends as soon as the alert
    /// is raised again.
    pub fn set_suppression(
        &mut self,
        id: Fingerprint,
        reason: Option<Suppression>,
        has_grace: bool,
    ) {
        if let Some(lesser) = self.lesser_of(id) {
            self.set_suppression(lesser, reason.clone(), has_grace);
        }
        let differs = |alert: &&mut Alert| alert.suppression() != reason;
        if let Some(alert) = self.alerts.get_mut(&id).filter(differs) {
            alert.excused_until = (reason.is_some() && !has_grace).then_some(ShardTime(0));
            alert.suppress(reason);
            self.dirty.alerts.insert(id);
        }
    }

    /// Changes only the labels of an outage that cannot be raised at present, and of its alert for less severe faults.
    /// `labels_of` gets each alert and its current level.
    pub fn relabel_outage(
        &mut self,
        id: Fingerprint,
        labels_of: impl Fn(&Alert, Level) -> Labels,
        inherited: &Labels,
        now: Now,
    ) {
        for id in [Some(id), self.lesser_of(id)].into_iter().flatten() {
            let Some(alert) = self.alerts.get(&id) else { continue };
            let Some(since) = alert.outage_since else { continue };
            let level = alert.improved.as_ref().map_or(alert.level, |improved| improved.level);
            let desired = DesiredAlert {
                labels: labels_of(alert, level),
                inherited: Some(inherited.clone()),
                subject: alert.subject,
                outage: Some(Outage { level, since }),
                ..DesiredAlert::default()
            };
            let is_firing = alert.is_firing();
            if let Some(change) = self.revise(id, &desired, now).filter(|_| is_firing) {
                self.record_change(id, change, now);
            }
        }
    }

    /// Withholds the resolved notification for an origin's alerts whose problem has returned before it was sent.
    pub fn withhold_resolved(&mut self, origin: &str, has_returned: impl Fn(&Alert) -> bool) {
        for id in self.by_origin.get(origin).into_iter().flatten() {
            if let Some(alert) = self.alerts.get_mut(id) {
                alert.is_end_withheld = alert.ended.is_some() && has_returned(alert);
            }
        }
    }

    /// Resolves an alert, with annotations that describe how it ended.
    pub fn resolve(&mut self, id: Fingerprint, annotations: Labels, is_removed: bool, now: Now) {
        self.resolve_lesser_with(id, &annotations, is_removed, now);
        if let Some(alert) = self.alerts.get_mut(&id) {
            (alert.annotations, alert.is_removed) = (annotations, is_removed);
        }
        self.end(id, now);
    }

    /// Sets the complete list of an origin's active alerts. Alerts that are no longer listed keep firing for `keep_firing_for`.
    pub fn raise(
        &mut self,
        origin: &str,
        desired: Vec<DesiredAlert>,
        keep_firing_for: Millis,
        now: Now,
    ) {
        let mut inactive = self.by_origin.get(origin).cloned().unwrap_or_default();
        for id in desired.into_iter().filter_map(|one| self.raise_one(origin, one, now)) {
            inactive.remove(&id);
        }
        for fingerprint in inactive {
            let Some(alert) =
                self.alerts.get_mut(&fingerprint).filter(|alert| alert.active.is_some())
            else {
                continue;
            };
            if alert.expires.is_none() {
                alert.expires = Some(now.after(keep_firing_for));
                self.dirty.alerts.insert(fingerprint);
            }
            if !alert.is_firing() || alert.has_expired(now) {
                self.end(fingerprint, now);
            }
        }
    }

    /// Resolves the alerts of removed origins, unless another origin, such as a moved rule, raises them within `grace`.
    pub fn retain_origins(&mut self, exists: impl Fn(&str) -> bool, grace: Millis, now: Now) {
        let gone: Vec<_> = self
            .by_origin
            .extract_if(.., |origin, _| !exists(origin))
            .flat_map(|(_, all)| all)
            .collect();
        for fingerprint in gone {
            if let Some(alert) = self.alerts.get_mut(&fingerprint) {
                (alert.origin, alert.expires) =
                    (ORPHAN.to_owned(), alert.active.map(|_| now.after(grace)));
                self.by_origin.entry(ORPHAN.to_owned()).or_default().insert(fingerprint);
                self.dirty.alerts.insert(fingerprint);
            }
        }
    }

    pub(super) fn post(&mut self, posted_alert: PostedAlert, now: Now) {
        let PostedAlert { labels, annotations, link: generator_url, starts_at, lasts, scope } =
            posted_alert;
        let desired =
            DesiredAlert { labels, annotations, generator_url, scope, ..DesiredAlert::default() };
        if lasts.0 == 0 && self.find(Self::POSTED, &desired).is_none() {
            return;
        }
        let Some(fingerprint) = self.admit(Self::POSTED, &desired) else { return };
        let Some(alert) = self.alerts.get_mut(&fingerprint) else { return };
        alert.activate(desired, now);
        alert.level = Level::of(alert.label("severity"));
        (alert.expires, alert.lifetime) = (Some(now.after(lasts)), Some(lasts));
        self.dirty.alerts.insert(fingerprint);
        if lasts.0 == 0 {
            self.end(fingerprint, now);
        } else if !alert.is_firing() {
            self.fire(fingerprint, now.at(starts_at.min(now.wall)), now);
        } else {
            self.confirm(fingerprint);
        }
    }

    /// Finds or creates the record of an alert. Returns `None` at the alert limit, or if another origin owns the same
    /// alert.
    fn admit(&mut self, origin: &str, desired: &DesiredAlert) -> Option<Fingerprint> {
        let known = self.find(origin, desired);
        // Suppressed alerts leave capacity for those that are notified.
        let limit = if desired.suppression.is_some() { MAX_ALERTS / 2 } else { MAX_ALERTS };
        if origin != Self::SELF_ALERTS && self.alerts.len() >= limit && known.is_none() {
            self.dropped_alerts += u64::from(desired.suppression.is_none());
            return None;
        }
        // Not counted as dropped, which would page the monitor's operators. See `Self::full_teams`.
        if origin != Self::SELF_ALERTS
            && known.is_none()
            && (self.capacity_of(&desired.scope) == 0 || !self.reserve_for_owner(desired))
        {
            return None;
        }
        let fingerprint = known.unwrap_or_else(|| self.create(desired));
        let alert = self.alerts.get_mut(&fingerprint)?;
        if alert.active.is_none() {
            alert.restored_at = self.restored_at;
            alert.awaits_evidence = None;
        }
        if alert.origin != origin {
            if alert.active.is_some() && alert.origin != ORPHAN {
                return None;
            }
            let previous = std::mem::replace(&mut alert.origin, origin.to_owned());
            // Nothing would release the end of an alert for less severe faults.
            alert.is_end_withheld &= !alert.is_lesser();
            self.dirty.alerts.insert(fingerprint);
            self.leave_origin(&previous, fingerprint);
            self.by_origin.entry(origin.to_owned()).or_default().insert(fingerprint);
        }
        Some(fingerprint)
    }

    fn leave_origin(&mut self, origin: &str, fingerprint: Fingerprint) {
        if self
            .by_origin
            .get_mut(origin)
            .is_some_and(|all| all.remove(&fingerprint) && all.is_empty())
        {
            self.by_origin.remove(origin);
        }
    }

    pub(super) fn fire(&mut self, fingerprint: Fingerprint, since: Now, now: Now) {
        let Some(alert) = self.alerts.get_mut(&fingerprint) else { return };
        (alert.fired, alert.ended) = (Some(since), None);
        self.join_incident(fingerprint, now);
        self.unrouted.insert(fingerprint);
    }

    /// Adds a firing alert to the incident of its cause or machine and its team, which it opens if necessary.
    fn join_incident(&mut self, fingerprint: Fingerprint, now: Now) {
        let Some(alert) = self.alerts.get(&fingerprint) else { return };
        let names = self.team_labels.of(alert);
        let Destination { id: known, cause, machine } = self.destination_of(alert, &names, now);
        let Some(alert) = self.alerts.get_mut(&fingerprint) else { return };
        let id = known.unwrap_or_else(|| {
            (self.head.incidents, self.dirty.head) = (self.head.incidents + 1, true);
            self.by_cause.insert((cause.clone(), self.head.incidents));
            self.head.incidents
        });
        alert.incident = id;
        let incident = self.incidents.entry(id).or_insert_with(|| Incident {
            id,
            cause,
            started: now.wall,
            taken_by: alert.taken_by.clone(),
            ..Incident::default()
        });
        incident.machine = machine.or(incident.machine.take());
        incident.share_labels(fingerprint, alert, names);
        incident.join(fingerprint, alert, now);
        self.dirty.incidents.insert(id);
        self.dirty.alerts.insert(fingerprint);
    }

    /// Records a change of a firing alert's labels. If it now belongs to another team than the other alerts of its
    /// incident, it moves to another incident.
    fn record_change(&mut self, fingerprint: Fingerprint, change: AlertChange, now: Now) {
        let Some(alert) = self.alerts.get(&fingerprint) else { return };
        let Some(incident) = self.incidents.get_mut(&alert.incident) else { return };
        self.dirty.incidents.insert(incident.id);
        let names = self.team_labels.of(alert);
        if incident.is_left_by(alert, &names) {
            incident.remove_firing(TimelineEvent::AlertMoved, now);
            self.join_incident(fingerprint, now);
        } else {
            incident.share_labels(fingerprint, alert, names);
            incident.relabel(fingerprint, alert);
            incident.add_to_timeline(now.wall, TimelineEvent::Changed(change, Summary::of(alert)));
        }
    }

    /// Sets the labels by which incidents are split from now on.
    pub fn set_team_labels(&mut self, team_labels: TeamLabels) {
        self.team_labels = team_labels;
    }

    /// Records in the incident how many resources an alert affects, if that is a new maximum.
    fn record_impact(&mut self, fingerprint: Fingerprint, (count, first): (usize, Vec<String>)) {
        if let Some(alert) = self.alerts.get(&fingerprint).filter(|alert| alert.is_firing())
            && let Some(incident) = self.incidents.get_mut(&alert.incident)
            && incident.impact < count
        {
            (incident.impact, incident.affected) = (count, first);
            incident.follow_diagnosis(fingerprint, alert);
            self.dirty.incidents.insert(incident.id);
        }
    }

    pub(super) fn end(&mut self, fingerprint: Fingerprint, now: Now) {
        let Some(alert) = self.alerts.get_mut(&fingerprint).filter(|alert| alert.active.is_some())
        else {
            return;
        };
        if alert.is_firing() {
            alert.ended = Some(now);
            if let Some(incident) = self.incidents.get_mut(&alert.incident) {
                incident.leave(alert, now);
                self.dirty.incidents.insert(incident.id);
            }
        } else if alert.is_end_withheld {
            alert.ended = Some(now);
        }
        (alert.active, alert.expires, alert.excused_until) = (None, None, None);
        alert.suppress(None);
        alert.downtime = None;
        (alert.taken_by, alert.taken_until, alert.hushed) = (None, None, None);
        alert.covered = None;
        alert.covered_until = None;
        self.dirty.alerts.insert(fingerprint);
        if alert.fired.is_none() {
            self.delete_alert(fingerprint);
        }
    }

    pub(super) fn delete_alert(&mut self, fingerprint: Fingerprint) {
        self.index(fingerprint, false);
        if let Some(alert) = self.alerts.remove(&fingerprint) {
            self.leave_origin(&alert.origin, fingerprint);
            self.dirty.alerts.insert(fingerprint);
        }
    }

    /// Expires posted alerts that were not refreshed, orphaned alerts, and acknowledgements.
    pub(super) fn expire(&mut self, now: Now) {
        let (mut ended, mut lapsed) = (Vec::new(), BTreeSet::new());
        for (fingerprint, alert) in &mut self.alerts {
            if alert.has_expired(now) && [Self::POSTED, ORPHAN].contains(&&*alert.origin) {
                alert.is_removed = alert.origin == ORPHAN;
                ended.push(*fingerprint);
            } else if alert.taken_until.is_some_and(|until| until <= now.time) {
                lapsed.insert(*fingerprint);
            }
        }
        for fingerprint in ended {
            self.end(fingerprint, now);
        }
        self.set_acknowledgement(&lapsed, None, &TimelineEvent::AcknowledgementExpired, now);
    }
}
