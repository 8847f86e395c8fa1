//! Incidents that people open and close, and changes to archived incidents.

use crate::{DesiredAlert, Dispatcher, Incident, Level, NAME, Now, Quote, TimelineEvent};

impl Dispatcher {
    /// Makes an archived incident changeable. The next cleanup archives it again.
    pub fn restore_incident(&mut self, incident: Incident) {
        self.incidents.entry(incident.id).or_insert(incident);
    }

    /// Returns the incident that a [`crate::LeaderRequest::Open`] has opened.
    #[must_use]
    pub fn opened_by(&self, request: &str) -> Option<&Incident> {
        self.incidents.values().rfind(|one| one.opening.as_deref() == Some(request))
    }

    pub(super) fn open_by_hand(
        &mut self,
        request: String,
        mut desired: DesiredAlert,
        by: &str,
        now: Now,
    ) {
        // The previous leader may have stored the incident without deleting the request.
        if self.opened_by(&request).is_some_and(|incident| incident.firing > 0) {
            return;
        }
        // A name of its own keeps it out of the notifications of other incidents.
        let number = self.head.incidents + 1;
        desired.labels.insert(NAME.to_owned(), format!("ManualIncident{number}"));
        // These have their own limit, so that an alert storm does not stop people from calling for help.
        let id = self.create(&desired);
        self.by_origin.entry(Self::MANUAL.to_owned()).or_default().insert(id);
        let Some(alert) = self.alerts.get_mut(&id) else { return };
        Self::MANUAL.clone_into(&mut alert.origin);
        alert.activate(desired, now);
        alert.level = Level::of(alert.label("severity"));
        self.fire(id, now, now);
        if let Some(incident) = self.incident_mut(number) {
            incident.opening = Some(request);
            incident.add_to_timeline(now.wall, TimelineEvent::Opened { by: by.to_owned() });
        }
    }

    pub(super) fn close_by_hand(&mut self, incident: u64, by: &str, comment: &str, now: Now) {
        let found = self
            .entries_of(Self::MANUAL)
            .find(|(_, alert)| alert.incident == incident && alert.is_firing())
            .map(|(id, _)| id);
        let Some(id) = found else { return };
        let event = TimelineEvent::Closed { by: by.to_owned(), comment: Quote::new(comment) };
        self.add_to_timelines([id], now, &event);
        self.end(id, now);
    }
}
