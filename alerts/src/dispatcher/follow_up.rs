//! What follows a notification that a service has accepted: its id there, polls of its status, and acknowledgements.
//!
//! Invariant: an alert that is not acknowledged here is never sent under a key that is acknowledged at the service,
//! where it would page no one.

mod acknowledgements;
mod losses;
mod polls;

use serde::{Deserialize, Serialize};

use super::{
    Dispatcher, Group, Notification,
    delivery_state::{Attempt, DeliveryState, Ids},
    notification::receipt,
};
use crate::{Alert, Channel, DispatchConfig, Fingerprint, Now, alert::is_default};
pub use acknowledgements::AcknowledgementMode;
use acknowledgements::Forwarded;
use polls::Watch;
pub use polls::{Poll, PollTicket, Polling, Progress};

/// The reason for a request to a service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Alerts are firing or resolved. Version 0.4.0 would take any other purpose for this one.
    #[default]
    Alerts,
    /// These alerts of the notification have been acknowledged.
    Acknowledgement(Vec<Fingerprint>),
    /// Reads the status of the last notification, and changes nothing.
    Poll,
}

/// What a service has of a group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceRecord {
    /// The id from the service's receipt for the last firing notification.
    pub id: Option<String>,
    /// Number of keys that have been replaced.
    key: u32,
    /// The keys from this one on may be open.
    first_open_key: u32,
    /// True if the service may have stopped paging for the current key.
    is_acknowledged: bool,
}

/// The part of a [`DeliveryState`] that this module maintains. Version 0.4.0 does not store it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FollowUp {
    #[serde(skip_serializing_if = "is_default")]
    pub(super) service: ServiceRecord,
    /// `None` until the integration gets acknowledgements.
    #[serde(skip_serializing_if = "is_default")]
    forwarded: Option<Forwarded>,
    #[serde(skip_serializing_if = "is_default")]
    watch: Option<Watch>,
    /// The reason why an accepted notification reached no one, while its alerts wait for a response.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) loss: Option<String>,
    /// Number of consecutive notifications that were lost.
    #[serde(skip_serializing_if = "is_default")]
    losses: u32,
    /// True if a poll has confirmed the delivery of some notification.
    #[serde(skip_serializing_if = "is_default")]
    has_arrived: bool,
}

impl Notification {
    /// Returns the key of the group's incident at a pager.
    #[must_use]
    pub fn key(&self) -> String {
        self.numbered_key(self.service.key)
    }

    /// Returns the acknowledged keys that [`Self::key`] replaces. They must be closed once it has been sent.
    #[must_use]
    pub fn replaced_keys(&self) -> Vec<String> {
        let numbers = self.service.first_open_key..self.service.key;
        numbers.map(|number| self.numbered_key(number)).collect()
    }

    fn numbered_key(&self, number: u32) -> String {
        match number {
            0 => self.group_id.clone(),
            _ => format!("{}-{number}", self.group_id),
        }
    }
}

impl FollowUp {
    pub(super) fn new(channel: &Channel) -> Self {
        let forwarded = channel.acknowledgements.map(|_| Forwarded::default());
        Self { forwarded, ..Self::default() }
    }

    /// Prepares for an attempt to send firing alerts.
    pub(super) fn begin_firing(&mut self, channel: &Channel, has_unacknowledged: bool) {
        // A pager adds a notification to its acknowledged incident. Other services ring for each one.
        let rings_again = has_unacknowledged || !channel.opens_incidents;
        if !(self.service.is_acknowledged && rings_again) {
            return;
        }
        self.service.is_acknowledged = false;
        self.service.key += u32::from(channel.opens_incidents);
        if let Some(forwarded) = &mut self.forwarded {
            forwarded.restart();
        }
    }

    /// Records that the service has accepted a notification. `is_open` is false if it has no alert left.
    pub(super) fn record_receipt(
        &mut self,
        attempt: &Attempt,
        service_id: Option<&str>,
        is_open: bool,
        now: Now,
    ) {
        self.service.first_open_key = self.service.key;
        if !is_open {
            self.service.id = None;
            self.service.is_acknowledged = false;
            self.watch = None;
            return;
        }
        let Some(id) = service_id.filter(|_| !attempt.firing.is_empty()) else { return };
        let is_new = self.service.id.replace(id.to_owned()).as_deref() != Some(id);
        if is_new || self.watch.is_none() && !self.service.is_acknowledged {
            self.watch = attempt.polling.map(|polling| Watch::new(polling, attempt, now));
        }
    }
}

impl Dispatcher {
    /// Ends what is outdated, and finds the acknowledgements that are due.
    pub(super) fn update_follow_ups(&mut self, config: &DispatchConfig, now: Now) {
        let mut due = Vec::new();
        let mut groups = std::mem::take(&mut self.groups);
        for (slot, group) in &mut groups {
            for (name, delivery) in &mut group.outlets {
                let mut is_changed = delivery.follow_up.expire_watch(now);
                is_changed |= self.end_answered_loss(delivery);
                let channel = config.channel(&delivery.receiver, name);
                if let Some(mode) = channel.and_then(|channel| channel.acknowledgements)
                    && self.follows_up
                {
                    is_changed |= self.track_acknowledgements(delivery);
                    if !self.due_acknowledged(delivery, &group.left, mode, now).is_empty() {
                        due.push((slot.clone(), name.clone()));
                    }
                }
                if is_changed {
                    self.dirty.groups.insert(slot.clone());
                }
            }
        }
        self.groups = groups;
        self.due_acknowledgements = due;
    }

    /// Returns the firing alerts that an integration has been sent, and may still see.
    fn sent_alerts<'a>(
        &'a self,
        delivery: &'a DeliveryState,
    ) -> impl Iterator<Item = (Fingerprint, &'a Alert)> {
        let all = delivery.told.iter().filter_map(|id| Some((*id, self.alerts.get(id)?)));
        all.filter(|(_, alert)| alert.is_firing() && alert.may_reach(&delivery.scope))
    }

    /// Returns those of [`Self::sent_alerts`] that are neither acknowledged nor muted.
    fn unanswered(&self, delivery: &DeliveryState) -> Ids {
        let all = self.sent_alerts(delivery);
        let waiting =
            all.filter(|(id, alert)| alert.taken_by.is_none() && !self.muted.contains_key(id));
        waiting.map(|(id, _)| id).collect()
    }

    /// Builds a request about an earlier notification. It lists the same alerts, because the integration's address may
    /// be a template.
    fn follow_up_request(
        &self,
        (slot, group): (&str, &Group),
        (channel, delivery): (&Channel, &DeliveryState),
        purpose: Purpose,
        config: &DispatchConfig,
        now: Now,
    ) -> Notification {
        let alerts = self.sent_alerts(delivery).map(|(id, alert)| (id, alert.clone()));
        let limit = if purpose == Purpose::Poll && !channel.is_templated { 1 } else { usize::MAX };
        let mut notification = Notification {
            receipt: receipt(slot, group, &channel.name, (delivery.attempts, self.term)),
            receiver: delivery.receiver.clone(),
            id: String::new(),
            group_id: group.id.clone(),
            group_key: group.key.clone(),
            group_labels: group.labels.clone(),
            route_labels: config.routing.route_labels(group.route),
            alerts: alerts.take(limit).collect(),
            secret: String::new(),
            is_open: true,
            is_late: false,
            may_repeat: false,
            purpose,
            service: delivery.follow_up.service.clone(),
        };
        self.confine_notification(&mut notification, (group, channel), config, now);
        notification
    }
}
