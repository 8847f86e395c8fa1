//! A notification as the dispatcher hands it to a sender, and the outcome that it gets back.

use model::Millis;
use serde::{Deserialize, Serialize};

use super::{Group, Purpose, ServiceRecord, group::digest};
use crate::{Alert, Fingerprint, Labels};

/// A notification to send.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Notification {
    /// Must be passed back with the outcome.
    pub receipt: Receipt,
    /// Name of the receiver.
    pub receiver: String,
    /// Idempotency key, which is the same for every retry of this notification.
    pub id: String,
    /// See [`Group::id`].
    pub group_id: String,
    /// See [`Group::key`].
    pub group_key: String,
    /// See [`Group::labels`].
    pub group_labels: Labels,
    /// The `labels` of the group's route. They are templates until the sender has rendered them.
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub route_labels: Labels,
    /// Firing alerts, most urgent first, followed by resolved alerts.
    pub alerts: Vec<(Fingerprint, Alert)>,
    /// Secret that allows its holder to acknowledge the group.
    pub secret: String,
    /// True if the group still has unresolved alerts, including muted ones that are not listed.
    pub is_open: bool,
    /// True if all alerts fired and were resolved before any notification was delivered.
    pub is_late: bool,
    /// True if the notification may have been delivered before.
    pub may_repeat: bool,
    /// The reason for it.
    #[serde(default)]
    pub purpose: Purpose,
    /// What the service has of the group from earlier notifications.
    #[serde(default)]
    pub service: ServiceRecord,
}

/// Identifies a notification attempt and carries its outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// See [`crate::Channel::name`].
    pub channel: String,
    /// See [`Outcome`].
    pub outcome: Outcome,
    /// See [`ServiceRecord::id`]. Version 0.4.0 reports none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_id: Option<String>,
    pub(super) slot: String,
    pub(super) group_id: String,
    /// Attempt number and leader term. A deposed leader may have used the same number.
    pub(super) attempt: (u64, u64),
}

/// Outcome of a notification attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Delivered.
    Sent,
    /// Not delivered, but retryable. Includes the retry delay if the receiver requested one.
    NotSent(String, Option<Millis>),
    /// Rejected. Retries will fail until the configuration or the receiver is fixed.
    Refused(String),
    /// Possibly delivered.
    Unknown(String),
    /// The receiver responded, but neither confirmed nor rejected it. A retry is likely to deliver it twice, or to fail
    /// in the same way. Version 0.4.0 cannot decode this.
    Inconclusive(String),
}

impl Outcome {
    /// Returns the reason, unless it was delivered.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        match self {
            Self::Sent => None,
            Self::NotSent(reason, _)
            | Self::Refused(reason)
            | Self::Unknown(reason)
            | Self::Inconclusive(reason) => Some(reason),
        }
    }

    /// True unless the receiver certainly does not have the notification.
    #[must_use]
    pub fn may_have_arrived(&self) -> bool {
        matches!(self, Self::Sent | Self::Unknown(_) | Self::Inconclusive(_))
    }

    /// Returns the closest outcome that version 0.4.0 knows.
    #[must_use]
    pub fn into_legacy(self) -> Self {
        match self {
            Self::Inconclusive(reason) => Self::Unknown(reason),
            known => known,
        }
    }
}

impl Notification {
    /// Builds a notification of one alert that belongs to no group, for testing a receiver. `id` must be unique.
    #[must_use]
    pub fn standalone(id: &str, receiver: &str, channel: &str, alert: Alert) -> Self {
        Self {
            receipt: receipt("", &Group::default(), channel, (0, 0)),
            receiver: receiver.to_owned(),
            id: digest(&format!("{id} {channel} {}", alert.is_firing())),
            group_id: id.to_owned(),
            group_key: id.to_owned(),
            group_labels: alert.labels.clone(),
            route_labels: Labels::new(),
            is_open: alert.is_firing(),
            alerts: vec![(Fingerprint::of(&alert.labels), alert)],
            secret: String::new(),
            is_late: false,
            may_repeat: false,
            purpose: Purpose::Alerts,
            service: ServiceRecord::default(),
        }
    }
}

impl Receipt {
    /// Returns the receipt with the given outcome.
    #[must_use]
    pub fn with_outcome(self, outcome: Outcome) -> Self {
        Self { outcome, ..self }
    }
}

/// Builds the receipt of an attempt, with an unknown outcome until a real one is reported.
pub(super) fn receipt(slot: &str, group: &Group, channel: &str, attempt: (u64, u64)) -> Receipt {
    Receipt {
        channel: channel.to_owned(),
        outcome: Outcome::Unknown("the sending node did not report the outcome".to_owned()),
        service_id: None,
        slot: slot.to_owned(),
        group_id: group.id.clone(),
        attempt,
    }
}
