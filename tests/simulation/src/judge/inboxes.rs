//! The alerts that are open at the receivers.

use std::collections::{BTreeMap, BTreeSet};

use crate::world::{Id, Inbox, Line, Message, Seconds, Severity, World};

/// An alert under one key of one receiver.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) inbox: Inbox,
    pub(super) key: String,
    pub(super) about: Id,
    /// False for the alert that the resource cannot be checked.
    pub(super) is_outage: bool,
}

#[derive(Debug, Clone)]
pub(super) struct OpenAlert {
    /// The worst severity that was received.
    pub(super) severity: Option<Severity>,
    pub(super) opened_at: Seconds,
    group_key: String,
    /// The time and the day of the last message.
    pub(super) received_at: Seconds,
    pub(super) received_on: u32,
    pub(super) is_confirmed: bool,
    /// The time and the summary of each message that got a person's attention.
    pub(super) alerted: Vec<(Seconds, String)>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Inboxes {
    open: BTreeMap<Place, OpenAlert>,
    /// The open keys for which a pager no longer rings.
    acknowledged: BTreeSet<(Inbox, String)>,
}

impl Place {
    pub(super) fn of(line: &Line, message: &Message) -> Self {
        Self {
            inbox: message.inbox,
            key: message.key.clone(),
            about: line.about,
            is_outage: line.severity.is_some(),
        }
    }

    pub(super) fn is_under(&self, message: &Message) -> bool {
        self.inbox == message.inbox && self.key == message.key
    }
}

impl Inboxes {
    pub(super) fn all(&self) -> impl Iterator<Item = (&Place, &OpenAlert)> {
        self.open.iter()
    }

    pub(super) fn get(&self, place: &Place) -> Option<&OpenAlert> {
        self.open.get(place)
    }

    /// Returns the open alerts for the same thing at the same receiver, under any key.
    pub(super) fn like(&self, place: &Place) -> impl Iterator<Item = &OpenAlert> {
        let is_like = |other: &Place| {
            other.inbox == place.inbox
                && other.about == place.about
                && other.is_outage == place.is_outage
        };
        self.all().filter(move |(other, _)| is_like(other)).map(|(_, alert)| alert)
    }

    /// Returns the alerts that are open under the key of a message.
    pub(super) fn under(&self, message: &Message) -> Vec<Place> {
        self.open.keys().filter(|place| place.is_under(message)).cloned().collect()
    }

    /// Closes the alerts up to a severity that a webhook cannot tell from the one that a message resolves.
    pub(super) fn close_twins(&mut self, place: &Place, message: &Message, worst: Severity) {
        let is_twin = |other: &Place, alert: &OpenAlert| {
            Place { key: place.key.clone(), ..other.clone() } == *place
                && alert.group_key == message.group_key
                && alert.severity <= Some(worst)
        };
        self.open.retain(|other, alert| place.inbox.deduplicates() || !is_twin(other, alert));
    }

    pub(super) fn acknowledge(&mut self, id: Id) {
        let outages = self.open.keys().filter(|place| place.about == id && place.is_outage);
        let paged = outages.filter(|place| place.inbox.deduplicates());
        self.acknowledged.extend(paged.map(|place| (place.inbox, place.key.clone())));
    }

    pub(super) fn fire(&mut self, line: &Line, message: &Message, world: &World) {
        let alert = self.open.entry(Place::of(line, message)).or_insert(OpenAlert {
            severity: None,
            opened_at: world.now,
            group_key: message.group_key.clone(),
            received_at: world.now,
            received_on: world.days,
            is_confirmed: true,
            alerted: Vec::new(),
        });
        alert.severity = alert.severity.max(line.severity);
        alert.received_at = world.now;
        alert.received_on = world.days;
        alert.is_confirmed = message.is_confirmed;
        if !self.acknowledged.contains(&(message.inbox, message.key.clone())) {
            alert.alerted.push((world.now, line.summary.clone()));
        }
    }

    pub(super) fn close(&mut self, place: &Place) {
        self.open.remove(place);
        let is_same_key = |other: &Place| other.inbox == place.inbox && other.key == place.key;
        if !self.open.keys().any(is_same_key) {
            self.acknowledged.remove(&(place.inbox, place.key.clone()));
        }
    }
}
