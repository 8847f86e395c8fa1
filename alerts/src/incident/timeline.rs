//! The timeline of an incident. Its entries are data, which is rendered for each reader.

#[cfg(test)]
mod tests;

use model::{Millis, WallTime, fault::Ending};
use serde::{Deserialize, Serialize};

use super::Incident;
use crate::{
    Mute, NamedReceiver, Obstacle, Person, Quote, Reader, Summary, legacy_text,
    reader::MAX_TEXT_CHARS,
};

/// Maximum number of timeline entries. Beyond it, the oldest entries after the first twenty are dropped.
const MAX_TIMELINE_ENTRIES: usize = 100;
/// Identical timeline entries within this window are counted instead of repeated.
const MERGE_WINDOW: Millis = Millis::from_secs(60);

/// An entry in an incident's timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    /// Time of the event.
    pub at: WallTime,
    /// Description of the event. The stored one is for a reader without a scope.
    pub text: String,
    /// Number of occurrences within a minute.
    pub times: u64,
    /// The event. Version 0.4.0 does not store this, and drops it when it rewrites the incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event: Option<TimelineEvent>,
}

/// An event in an incident. The names of variants and fields are stored, and a new field needs a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "`render` shows each field in its sentence")]
pub enum TimelineEvent {
    /// An alert started firing.
    Fired(Summary),
    /// An alert was resolved.
    Resolved(Summary),
    /// The level or the labels of a firing alert changed.
    Changed(AlertChange, Summary),
    /// An alert now belongs to another team.
    AlertMoved,
    /// The alert for a resource's less severe faults has become part of its own.
    AlertsMerged,
    /// The resource of a firing alert has another fault.
    NewFault { text: Quote, lifts_acknowledgement: bool },
    /// One fault of a resource has ended.
    FaultEnded { text: Quote, how: Ending },
    /// An alert is muted on all routes.
    Muted(Mute),
    /// An alert is no longer muted.
    Unmuted,
    /// Time intervals mute a route.
    RouteMuted { to: NamedReceiver, intervals: Vec<String> },
    /// A route leads to a receiver without integrations.
    Discarded { to: NamedReceiver },
    /// An escalation step was reached.
    Escalated {
        to: NamedReceiver,
        after: Millis,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_unreachable: bool,
    },
    /// A notification reached an integration of `receiver`.
    Sent {
        to: NamedReceiver,
        receiver: String,
        is_firing: bool,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_removed: bool,
    },
    /// An attempt failed.
    NotSent { to: NamedReceiver, error: Quote },
    /// The outcome of an attempt is unknown.
    MaybeSent { to: NamedReceiver, error: Quote },
    /// A failing integration is no longer retried.
    GivenUp { to: NamedReceiver },
    /// An integration that was notified is no longer configured.
    Abandoned { to: NamedReceiver },
    /// A person acknowledged the alerts.
    Acknowledged { by: String, lasts: Option<Millis>, comment: Quote },
    /// A person withdrew the acknowledgement.
    Unacknowledged { by: String },
    /// A limited acknowledgement ended.
    AcknowledgementExpired,
    /// An acknowledgement ended because it came from a backup.
    AcknowledgementEndedByRestore,
    /// A person set or cleared the assignee.
    Assigned { to: Option<String>, by: String },
    /// A person opened the incident.
    Opened { by: String },
    /// A person closed the incident.
    Closed { by: String, comment: Quote },
    /// The run of an action changed its state. `text` is followed by the obstacle, if there is one.
    Action { text: Quote, obstacle: Option<Obstacle> },
    /// An integration was sent an acknowledgement.
    AcknowledgementSent { to: NamedReceiver },
    /// An attempt to send it failed.
    AcknowledgementNotSent { to: NamedReceiver, error: Quote },
    /// The status of a notification cannot be read from its service.
    PollFailed { to: NamedReceiver, error: Quote },
    /// A variant of a later version. It is stored again unchanged.
    #[serde(untagged)]
    Unknown(serde_json::Value),
}

/// A change of a firing alert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertChange {
    /// Its level rose.
    Worse,
    /// Its level rose, which lifted the acknowledgement.
    WorseThanAcknowledged,
    /// Its level fell.
    Improved,
    /// These labels have new values.
    Relabelled(Quote),
}

impl AlertChange {
    fn render(&self, reader: Reader<'_>) -> String {
        match self {
            Self::Worse => "got worse".to_owned(),
            Self::WorseThanAcknowledged => "got worse, and must be acknowledged again".to_owned(),
            Self::Improved => "improved".to_owned(),
            Self::Relabelled(labels) => format!("labels changed to {}", reader.quote(&labels.0)),
        }
    }
}

impl TimelineEvent {
    pub(super) fn render(&self, reader: Reader<'_>) -> String {
        match self {
            Self::Fired(summary) => format!("fired: {}", summary.render(reader)),
            Self::Resolved(summary) => format!("resolved: {}", summary.render(reader)),
            Self::Changed(change, summary) => {
                format!("{}: {}", change.render(reader), summary.render(reader))
            }
            Self::AlertMoved => "an alert moved to another incident: its labels changed".to_owned(),
            Self::AlertsMerged => "the warnings continue in the resource's own alert".to_owned(),
            Self::NewFault { text, lifts_acknowledgement: false } => {
                format!("new fault: {}", reader.quote(&text.0))
            }
            Self::NewFault { text, lifts_acknowledgement: true } => {
                format!("new fault, which must be acknowledged again: {}", reader.quote(&text.0))
            }
            Self::FaultEnded { text, how } => {
                format!("{}: {}", describe_ending(*how), reader.quote(&text.0))
            }
            Self::Muted(mute) => format!("muted: {}", mute.render(reader)),
            Self::Unmuted => "no longer muted".to_owned(),
            Self::RouteMuted { to, intervals } => format!(
                "not sent to {}: muted by the time interval {}",
                reader.receiver(to),
                intervals.join(", ")
            ),
            Self::Discarded { to } => {
                format!("routed to {}, which has no integrations", reader.receiver(to))
            }
            Self::Escalated { to, after, is_unreachable: true } => format!(
                "not escalated to {} after {after}: the user cannot be paged",
                reader.receiver(to)
            ),
            Self::Escalated { to, after, is_unreachable: false } => {
                format!("escalated to {} after {after}", reader.receiver(to))
            }
            Self::Sent { to, is_removed: true, .. } => {
                format!("sent to {}: removed", reader.receiver(to))
            }
            Self::Sent { to, is_firing, .. } => {
                let state = if *is_firing { "firing" } else { "resolved" };
                format!("sent to {}: {state}", reader.receiver(to))
            }
            Self::NotSent { to, error } => {
                let error = reader.delivery_error(to, &error.0);
                format!("not sent to {}{error}", reader.receiver(to))
            }
            Self::MaybeSent { to, error } => {
                let error = reader.delivery_error(to, &error.0);
                format!("may have been sent to {}{error}", reader.receiver(to))
            }
            Self::GivenUp { to } => {
                format!("given up: {} has failed for too long", reader.receiver(to))
            }
            // A contact method only shows messages, so nothing stays open there.
            Self::Abandoned { to } if to.name.starts_with(Person::PREFIX) => format!(
                "{} can no longer be paged, and will not get the resolved notification",
                reader.receiver(to)
            ),
            Self::Abandoned { to } => format!(
                "{} was removed or changed, and will not get the resolved notification: close the incident there \
                 manually",
                reader.receiver(to)
            ),
            Self::Acknowledged { by, lasts, comment } => {
                let lasts = lasts.map(|lasts| format!(" for {lasts}")).unwrap_or_default();
                format!("acknowledged by {by}{lasts}{}", after_colon(comment))
            }
            Self::Unacknowledged { by } => format!("unacknowledged by {by}"),
            Self::AcknowledgementExpired => "the acknowledgement has expired".to_owned(),
            Self::AcknowledgementEndedByRestore => {
                "the acknowledgement has ended, because the cluster was restored".to_owned()
            }
            Self::Assigned { to, by } => {
                format!("assigned to {} by {by}", to.as_deref().unwrap_or("nobody"))
            }
            Self::Opened { by } => format!("opened by {by}"),
            Self::Closed { by, comment } => format!("closed by {by}{}", after_colon(comment)),
            Self::Action { text, obstacle } => {
                let obstacle = obstacle.as_ref().map(|obstacle| obstacle.render(reader));
                reader.quote(&text.0) + &obstacle.unwrap_or_default()
            }
            Self::AcknowledgementSent { to } => {
                format!("acknowledgement sent to {}", reader.receiver(to))
            }
            Self::AcknowledgementNotSent { to, error } => {
                let error = reader.delivery_error(to, &error.0);
                format!("acknowledgement not sent to {}{error}", reader.receiver(to))
            }
            Self::PollFailed { to, error } => {
                let error = reader.delivery_error(to, &error.0);
                format!("cannot read the status at {}{error}", reader.receiver(to))
            }
            Self::Unknown(_) => "an event that only a newer node can show".to_owned(),
        }
    }

    fn is_state_change(&self) -> bool {
        matches!(
            self,
            Self::Fired(_)
                | Self::Resolved(_)
                | Self::Changed(..)
                | Self::NewFault { .. }
                | Self::FaultEnded { .. }
        )
    }
}

fn describe_ending(how: Ending) -> &'static str {
    match how {
        Ending::Recovered => "fault recovered",
        Ending::Removed => "fault ended, because its subject was removed",
        Ending::Moved => "fault moved to another resource",
        Ending::NoData => "fault ended without data",
        Ending::Dismissed => "fault dismissed",
    }
}

/// A responder writes a comment for the incident's readers, so nothing in it is hidden.
fn after_colon(comment: &Quote) -> String {
    if comment.0.is_empty() { String::new() } else { format!(": {}", comment.0) }
}

impl Incident {
    pub(crate) fn add_to_timeline(&mut self, at: WallTime, event: TimelineEvent) {
        let text = event.render(Reader::UNRESTRICTED);
        self.add_entry(at, &text, Some(event));
    }

    /// Adds an entry. It has no event if a node of version 0.4.0 may have sent it.
    pub(crate) fn add_entry(&mut self, at: WallTime, text: &str, event: Option<TimelineEvent>) {
        let text = format!("{text:.MAX_TEXT_CHARS$}");
        let latest = self.timeline.iter_mut().rev().take(2);
        let mut recent = latest.filter(|entry| at.since(entry.at) < MERGE_WINDOW);
        // Entries are not merged across a change of an alert's state.
        let is_state_change = |entry: &TimelineEntry| match &entry.event {
            Some(event) => event.is_state_change(),
            None => legacy_text::is_state_change(&entry.text),
        };
        match recent.find(|entry| entry.text == text || is_state_change(entry)) {
            Some(same) if same.text == text => same.times += 1,
            _ => self.timeline.push(TimelineEntry { at, text, times: 1, event }),
        }
        if self.timeline.len() > MAX_TIMELINE_ENTRIES {
            self.timeline.remove(MAX_TIMELINE_ENTRIES / 5);
        }
    }
}
