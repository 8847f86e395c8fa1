//! How alerts begin and end.

use std::collections::BTreeSet;

use model::Millis;

use super::{Desk, MOST_ALERTS};
use crate::{Alert, Fingerprint, Incident, Now, Posted, Wanted, incident::cause_of};

/// The origin of alerts whose own is no more.
const ORPHAN: &str = "orphan";

impl Desk {
    /// The origin of alerts that clients send.
    pub const POSTED: &str = "posted";
    /// The origin of alerts about the monitor itself, for which there is always room.
    pub const OWN: &str = "own";

    /// Takes in all that an origin wants now. What it wants no more fires for `keep` longer.
    pub fn raise(&mut self, origin: &str, wanted: Vec<Wanted>, keep: Millis, now: Now) {
        let mut unwanted = self.by_origin.get(origin).cloned().unwrap_or_default();
        for mut one in wanted {
            let Some(fingerprint) = self.admit(origin, &mut one) else { continue };
            unwanted.remove(&fingerprint);
            let impact = std::mem::take(&mut one.impact);
            let former = one
                .follows
                .and_then(|id| self.alerts.get(&id))
                .map(|former| (former.active, former.excuse.clone(), former.excused_until));
            let Some(alert) = self.alerts.get_mut(&fingerprint) else { continue };
            if let Some(former) = former.filter(|_| alert.active.is_none()) {
                (alert.active, alert.excuse, alert.excused_until) = former;
                self.dirty.alerts.insert(fingerprint);
            }
            if (&alert.annotations, &alert.value, alert.hold)
                != (&one.annotations, &one.value, one.hold)
            {
                self.dirty.texts.insert(fingerprint);
            }
            if alert.want(one, now) {
                self.dirty.alerts.insert(fingerprint);
            }
            if alert.is_due(now) {
                self.fire(fingerprint, now, now);
            }
            self.weigh(fingerprint, impact);
        }
        for fingerprint in unwanted {
            let Some(alert) =
                self.alerts.get_mut(&fingerprint).filter(|alert| alert.active.is_some())
            else {
                continue;
            };
            if alert.expires.is_none() {
                alert.expires = Some(now.after(keep));
                self.dirty.alerts.insert(fingerprint);
            }
            if !alert.is_firing() || alert.has_expired(now) {
                self.end(fingerprint, now);
            }
        }
    }

    /// Ends the alerts of origins that are no more, unless another one wants them within `grace`: a rule that has moved.
    pub fn keep_origins(&mut self, exists: impl Fn(&str) -> bool, grace: Millis, now: Now) {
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

    pub(super) fn post(&mut self, posted: Posted, now: Now) {
        let Posted { labels, annotations, link, starts_at, lasts } = posted;
        if lasts.0 == 0 && !self.alerts.contains_key(&Fingerprint::of(&labels)) {
            return;
        }
        let mut wanted = Wanted { labels, annotations, link, ..Wanted::default() };
        let Some(fingerprint) = self.admit(Self::POSTED, &mut wanted) else { return };
        let Some(alert) = self.alerts.get_mut(&fingerprint) else { return };
        alert.want(wanted, now);
        alert.expires = Some(now.after(lasts));
        self.dirty.alerts.insert(fingerprint);
        if lasts.0 == 0 {
            self.end(fingerprint, now);
        } else if !alert.is_firing() {
            self.fire(fingerprint, now.at(starts_at.min(now.wall)), now);
        }
    }

    /// Has a record for what is wanted, unless there is no room or another origin has the same alert.
    fn admit(&mut self, origin: &str, wanted: &mut Wanted) -> Option<Fingerprint> {
        let fingerprint = Fingerprint::of(&wanted.labels);
        // What nobody is told of leaves room for what somebody is.
        let room = if wanted.excuse.is_some() { MOST_ALERTS / 2 } else { MOST_ALERTS };
        if origin != Self::OWN
            && self.alerts.len() >= room
            && !self.alerts.contains_key(&fingerprint)
        {
            self.turned_away += u64::from(wanted.excuse.is_none());
            return None;
        }
        let alert = self.alerts.entry(fingerprint).or_insert_with(|| Alert {
            labels: std::mem::take(&mut wanted.labels),
            ..Alert::default()
        });
        if alert.origin != origin {
            if alert.active.is_some() && alert.origin != ORPHAN {
                return None;
            }
            let former = std::mem::replace(&mut alert.origin, origin.to_owned());
            self.leave_origin(&former, fingerprint);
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

    fn fire(&mut self, fingerprint: Fingerprint, since: Now, now: Now) {
        let Some(alert) = self.alerts.get_mut(&fingerprint) else { return };
        let cause = cause_of(alert);
        let known = self
            .by_cause
            .get(&cause)
            .filter(|id| self.incidents.get(id).is_some_and(|one| one.takes_more(now.time)));
        let id = known.copied().unwrap_or_else(|| {
            (self.head.incidents, self.dirty.head) = (self.head.incidents + 1, true);
            self.by_cause.insert(cause.clone(), self.head.incidents);
            self.head.incidents
        });
        (alert.fired, alert.ended, alert.incident) = (Some(since), None, id);
        let incident = self.incidents.entry(id).or_insert_with(|| Incident {
            id,
            cause,
            started: now.wall,
            ..Incident::default()
        });
        incident.join(fingerprint, alert, now);
        self.dirty.incidents.insert(id);
        self.dirty.alerts.insert(fingerprint);
        self.unplaced.insert(fingerprint);
    }

    /// Tells the incident how much follows from an alert, if that is more than before.
    fn weigh(&mut self, fingerprint: Fingerprint, (count, first): (usize, Vec<String>)) {
        let id = self
            .alerts
            .get(&fingerprint)
            .filter(|alert| alert.is_firing())
            .map_or(0, |alert| alert.incident);
        if self.incidents.get(&id).is_some_and(|incident| incident.impact < count)
            && let Some(incident) = self.incident_mut(id)
        {
            (incident.impact, incident.affected) = (count, first);
        }
    }

    fn end(&mut self, fingerprint: Fingerprint, now: Now) {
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
        }
        (alert.active, alert.expires, alert.excuse, alert.excused_until) = (None, None, None, None);
        (alert.taken_by, alert.taken_until, alert.hushed) = (None, None, None);
        self.dirty.alerts.insert(fingerprint);
        if alert.fired.is_none() {
            self.forget(fingerprint);
        }
    }

    pub(super) fn forget(&mut self, fingerprint: Fingerprint) {
        if let Some(alert) = self.alerts.remove(&fingerprint) {
            self.leave_origin(&alert.origin, fingerprint);
            self.dirty.alerts.insert(fingerprint);
        }
    }

    /// Ends what clients have not sent again, and acknowledgements whose time is over.
    pub(super) fn expire(&mut self, now: Now) {
        let (mut ended, mut lapsed) = (Vec::new(), BTreeSet::new());
        for (fingerprint, alert) in &self.alerts {
            if alert.has_expired(now) && [Self::POSTED, ORPHAN].contains(&&*alert.origin) {
                ended.push(*fingerprint);
            } else if alert.taken_until.is_some_and(|until| until <= now.time) {
                lapsed.insert(*fingerprint);
            }
        }
        for fingerprint in ended {
            self.end(fingerprint, now);
        }
        self.hand(&lapsed, None, "the acknowledgement has expired", now);
    }
}
