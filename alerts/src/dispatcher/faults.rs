//! Pages for the faults that a resource gets while its alert already fires.
//!
//! A new fault that is as severe as the worst one notifies again, and lifts the acknowledgement. A less severe one must
//! reach only those whom it would reach alone, so it gets an alert of its own; see `lesser.rs`.
//!
//! Invariant: a fault that is known, or that was known a moment ago, notifies no one, unless it would hide behind an
//! acknowledgement that was not meant for it.

mod keys;
mod lesser;

use model::{
    Severity, ShardTime,
    fault::{EndedFault, Ending, OpenFault},
};
use serde::{Deserialize, Serialize};

use super::{Dispatcher, identity::IMPROVEMENT_HOLD};
use crate::{Alert, Fingerprint, Labels, Now, Quote, TimelineEvent};
pub(super) use keys::NewKeys;

/// Maximum number of new and of ended faults that one change adds to a timeline.
const MAX_RECORDED: usize = 8;

/// The faults behind the outage of a resource.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OutageFaults {
    /// The open faults.
    pub open: Vec<OpenFault>,
    /// The latest faults that have ended.
    pub ended: Vec<EndedFault>,
    /// The resource's display name.
    pub resource_name: String,
    /// The labels that the alert would have if the resource were WARNING.
    pub warning_labels: Labels,
}

/// A fault that an alert has been raised with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KnownFault {
    code: String,
    subject: Option<String>,
    /// Its worst severity, unless an improvement has lasted.
    severity: Severity,
    /// The time since which it has been less severe than that.
    improved_at: Option<ShardTime>,
    /// The time since which it has not been open.
    ended_at: Option<ShardTime>,
    /// True if the alert for less severe faults reports it.
    is_lesser: bool,
    /// True if it has been CRITICAL since it opened.
    #[serde(default)]
    has_been_critical: bool,
}

impl KnownFault {
    fn new(fault: &OpenFault) -> Self {
        let OpenFault { code, subject, severity, .. } = fault.clone();
        Self {
            code,
            subject,
            severity,
            improved_at: None,
            ended_at: None,
            is_lesser: false,
            has_been_critical: severity == Severity::Critical,
        }
    }

    /// Returns true if the fault has become worse than it has lately been.
    fn update_severity(&mut self, severity: Severity, now: Now) -> bool {
        self.severity = self.recent_severity(now);
        let is_worse = severity > self.severity;
        self.severity = self.severity.max(severity);
        self.has_been_critical |= severity == Severity::Critical;
        // One that returns less severe has been better since it ended.
        let since = self.improved_at.or(self.ended_at).unwrap_or(now.time);
        self.improved_at = (severity < self.severity).then_some(since);
        is_worse
    }

    /// An alert is raised only when its resource changes, so an improvement may have lasted without being recorded.
    fn recent_severity(&self, now: Now) -> Severity {
        let has_lasted = self.improved_at.is_some_and(|at| now.time.since(at) >= IMPROVEMENT_HOLD);
        if has_lasted { Severity::Warning } else { self.severity }
    }

    fn is_critical_now(&self) -> bool {
        self.severity == Severity::Critical && self.improved_at.is_none() && self.ended_at.is_none()
    }

    fn is_remembered(&self, now: Now) -> bool {
        self.ended_at.is_none_or(|at| now.time.since(at) < IMPROVEMENT_HOLD)
    }

    fn is(&self, fault: &OpenFault) -> bool {
        (self.code.as_str(), self.subject.as_deref()) == fault.id()
    }
}

impl Alert {
    /// Returns the severity with which it was last raised for a fault. `None` if it does not have that fault.
    #[must_use]
    pub fn severity_of(&self, fault: &OpenFault) -> Option<Severity> {
        // Version 0.4.0 stores no faults, so all count as known.
        let Some(known) = &self.faults else { return Some(fault.severity) };
        let one = known.iter().find(|one| one.is(fault) && one.ended_at.is_none())?;
        Some(if one.is_critical_now() { Severity::Critical } else { Severity::Warning })
    }

    /// Returns the codes and subjects of its most severe open faults, which are those that it notifies for.
    pub(crate) fn worst_faults(&self) -> Vec<(&str, Option<&str>)> {
        let open = self.faults.iter().flatten().filter(|one| one.ended_at.is_none());
        let has_critical = open.clone().any(KnownFault::is_critical_now);
        let worst = open.filter(|one| one.is_critical_now() == has_critical);
        worst.map(|one| (one.code.as_str(), one.subject.as_deref())).collect()
    }

    /// Forgets the faults that have ended or improved, which an acknowledgement that is given now does not cover.
    pub(super) fn forget_past_faults(&mut self) {
        let Some(known) = &mut self.faults else { return };
        known.retain(|one| one.ended_at.is_none());
        for one in known {
            if one.improved_at.take().is_some() {
                one.severity = Severity::Warning;
            }
        }
    }
}

impl OutageFaults {
    fn worst(&self) -> Option<Severity> {
        self.open.iter().map(|fault| fault.severity).max()
    }

    fn ending_of(&self, known: &KnownFault) -> Option<&EndedFault> {
        self.ended.iter().rev().find(|ended| known.is(&ended.fault))
    }
}

impl Dispatcher {
    /// Compares an alert's faults with those that it was last raised with. `was_acknowledged` and `has_worsened` tell
    /// what its new level has already changed.
    pub(super) fn track_faults(
        &mut self,
        id: Fingerprint,
        faults: &OutageFaults,
        (was_acknowledged, has_worsened): (bool, bool),
        now: Now,
    ) {
        let may_have_lesser = self.has_notified(id, now);
        let Some(alert) = self.alerts.get_mut(&id) else { return };
        // Version 0.4.0 stores no faults, so those of its alerts count as known.
        let Some(before) = alert.faults.clone().filter(|_| alert.is_firing()) else {
            return self.start_tracking(id, faults, now);
        };
        let is_acknowledged = alert.taken_by.is_some();
        if !is_acknowledged && (was_acknowledged || has_worsened) {
            // Its new level needs an acknowledgement, but a pager would ignore a key that has had one.
            let keys = if was_acknowledged { NewKeys::All } else { NewKeys::OnceAcknowledged };
            keys.request(id, &mut self.new_keys);
        }
        // Without the warnings beside it, a fault's recovery would have ended the alert and its acknowledgement.
        let is_held_by_warnings =
            is_acknowledged && !before.iter().any(KnownFault::is_critical_now);
        let mut known = before.clone();
        known.retain(|one| one.is_remembered(now));
        let ended = mark_ended(&mut known, faults, now);
        let mut severe = Vec::new();
        for fault in &faults.open {
            let is_worst = Some(fault.severity) == faults.worst();
            let is_new = if let Some(one) = known.iter_mut().find(|one| one.is(fault)) {
                let is_worse = one.update_severity(fault.severity, now);
                let is_back = one.ended_at.take().is_some() && fault.severity == Severity::Critical;
                one.is_lesser &= !is_worst;
                is_worse && (is_acknowledged || !has_worsened) || is_back && is_held_by_warnings
            } else {
                let is_lesser = fault.is_news && !is_worst && may_have_lesser && !has_worsened;
                known.push(KnownFault { is_lesser, ..KnownFault::new(fault) });
                fault.is_news
            };
            severe.extend((is_new && is_worst).then_some(fault));
        }
        if known != before {
            self.dirty.alerts.insert(id);
            alert.critical_ending = critical_ending(&known, faults, alert.critical_ending);
        }
        alert.faults = Some(known);
        for ended in ended.into_iter().take(MAX_RECORDED) {
            let text = Quote::new(&ended.fault.text);
            self.add_to_timelines([id], now, &TimelineEvent::FaultEnded { text, how: ended.how });
        }
        if !severe.is_empty() {
            self.page_again(id, was_acknowledged);
        }
        for (number, fault) in severe.into_iter().take(MAX_RECORDED).enumerate() {
            let text = Quote::new(&fault.text);
            let lifts_acknowledgement = number == 0 && is_acknowledged;
            let event = TimelineEvent::NewFault { text, lifts_acknowledgement };
            self.add_to_timelines([id], now, &event);
        }
    }

    /// Records the faults of an alert that does not fire, or has none stored. Its receivers may still have its previous
    /// outage open, and would take another fault for that one.
    fn start_tracking(&mut self, id: Fingerprint, faults: &OutageFaults, now: Now) {
        let Some(alert) = self.alerts.get_mut(&id) else { return };
        alert.critical_ending = None;
        let mut known: Vec<_> = faults.open.iter().map(KnownFault::new).collect();
        let mut has_new = false;
        if let Some(ended) = alert.ended {
            // If version 0.4.0 ended it, nothing shows that this is the same fault.
            let mut earlier = alert.faults.clone().unwrap_or_default();
            for one in &mut earlier {
                one.ended_at.get_or_insert(ended.time);
            }
            // The alert for less severe faults has ended too, so what it reported must be sent again.
            earlier.retain(|one| one.is_remembered(now) && !one.is_lesser);
            let is_new = |fault: &OpenFault| {
                let is_known =
                    |one: &KnownFault| one.is(fault) && one.recent_severity(now) >= fault.severity;
                fault.is_news && !earlier.iter().any(is_known)
            };
            let is_worst = |fault: &OpenFault| Some(fault.severity) == faults.worst();
            has_new = faults.open.iter().any(|fault| is_new(fault) && is_worst(fault));
            let mut deliveries = self.groups.values().flat_map(|group| group.outlets.values());
            let is_still_open = deliveries.any(|delivery| delivery.has_sent(id, 0));
            // Receivers that still have it open get no message that would list its new warnings.
            if !has_new && is_still_open {
                for (one, fault) in known.iter_mut().zip(&faults.open) {
                    one.is_lesser = is_new(fault);
                }
            }
            // Receivers that have had the recovery believe that these are over, so they are new if they return.
            earlier.retain(|one| is_still_open && !faults.open.iter().any(|fault| one.is(fault)));
            known.append(&mut earlier);
        }
        if alert.faults.replace(known) != alert.faults && alert.is_firing() {
            self.dirty.alerts.insert(id);
        }
        if has_new {
            self.page_again(id, false);
        }
    }

    /// Notifies the receivers of an alert again, as for a new fault.
    pub fn notify_again(&mut self, id: Fingerprint) {
        self.page_again(id, false);
    }

    pub(super) fn page_again(&mut self, id: Fingerprint, was_acknowledged: bool) {
        let Some(alert) = self.alerts.get_mut(&id) else { return };
        // The routes of a former peak must not be woken for a fault that is below it.
        if let Some(improved) = alert.improved.take() {
            alert.level = improved.level;
        }
        self.sequence += 1;
        alert.sequence = self.sequence;
        alert.taken_by = None;
        alert.taken_until = None;
        let incident = alert.incident;
        self.lift_acknowledgement(incident);
        let keys = if was_acknowledged { NewKeys::All } else { NewKeys::OfPagers };
        keys.request(id, &mut self.new_keys);
        self.dirty.alerts.insert(id);
        self.unrouted.insert(id);
    }

    fn lift_acknowledgement(&mut self, incident: u64) {
        if let Some(incident) = self.incident_mut(incident) {
            incident.taken_by = None;
        }
    }
}

/// Marks the known faults that are no longer open, and returns how they ended.
fn mark_ended<'a>(
    known: &mut [KnownFault],
    faults: &'a OutageFaults,
    now: Now,
) -> Vec<&'a EndedFault> {
    let mut ended = Vec::new();
    for one in known.iter_mut().filter(|one| one.ended_at.is_none()) {
        if !faults.open.iter().any(|fault| one.is(fault)) {
            one.ended_at = Some(now.time);
            ended.extend(faults.ending_of(one));
        }
    }
    ended
}

/// Returns the next [`Alert::critical_ending`].
fn critical_ending(
    known: &[KnownFault],
    faults: &OutageFaults,
    previous: Option<Ending>,
) -> Option<Ending> {
    let critical = known.iter().filter(|one| one.has_been_critical);
    if critical.clone().any(|one| one.ended_at.is_none()) {
        return None;
    }
    let endings = critical.filter_map(|one| Some(faults.ending_of(one)?.how));
    previous.or(endings.max_by_key(|how| *how != Ending::Recovered))
}

/// Describes an ending, after the text of its fault.
#[must_use]
pub fn describe_ending(how: Ending) -> &'static str {
    match how {
        Ending::Recovered => "recovered",
        Ending::Removed => "was removed, and did not recover",
        Ending::Moved => "moved to another resource",
        Ending::NoData => "has had no data, and no recovery was measured",
        Ending::Dismissed => "was dismissed, and no recovery was measured",
    }
}
