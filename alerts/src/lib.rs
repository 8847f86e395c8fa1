//! Alerting logic: alert state, routing, muting and notification scheduling. This crate uses no clock and no network.
//!
//! A [`DispatchConfig`] is the configuration, and a [`Dispatcher`] the state. The caller stores the dispatcher's changes before sending
//! its notifications, so that a new leader can resume from the stored state.
//!
//! Invariants:
//! - a receiver that may have got the firing notification also gets the resolved one, even if the alert is muted by
//!   then;
//! - an alert keeps its id, acknowledgement and incident when its labels, routes or receivers change, except that it
//!   leaves an incident whose other alerts belong to another team;
//! - a receiver with a scope gets no alert outside it, and an alert with a scope mutes none outside it;
//! - a notification is sent twice only if the outcome of an attempt is unknown, or its service could not deliver it;
//! - durations are measured in log time, so that a wall clock jump does not affect timers.

mod alert;
mod calendar;
mod config;
mod dispatcher;
mod downtime;
mod escalation;
mod incident;
mod inheritance;
mod labels;
pub mod legacy_text;
mod matcher;
mod mute;
mod objective;
mod obstacle;
mod own_problem;
mod owners;
mod reader;
mod related;
mod routing;
pub mod rules;
mod scalars;
mod scope;
mod silence;
pub mod template;
mod unconfirmed;

pub use alert::{
    Alert, COPY_FOR, DesiredAlert, HEALTH_ALERT_NAME, Level, Outage, PostedAlert, resource_subject,
};
pub use config::{Channel, ChannelKey, DispatchConfig, Now, channel_title};
pub use dispatcher::{
    Acknowledgement, Changes, Delay, Dispatcher, Explanation, Group, Inhibitors, LeaderRequest,
    LinkedGroup, MAX_ALERTS, MAX_INCIDENTS, Muter, Notification, OutageFaults, Outcome, Preview,
    PreviewReceiver, PreviewRoute, PreviewStep, Previewer, Receipt, Recipient, describe_ending,
    digest, records,
};
pub use dispatcher::{
    AcknowledgementMode, Poll, PollTicket, Polling, Progress, Purpose, ServiceRecord, Undelivered,
};
pub use downtime::{Downtime, NamedWindow, Window, Windows};
pub use escalation::{
    EscalationConfig, OnCallStep, OtherRecipient, PagingGap, PagingSubject, Person, Schedule,
    ScheduleHistory, Shift, TEAM_ESCALATION, TEAM_PREFIX, TeamOnCall, UnmetCondition, Unreachable,
    UserDuties,
};
pub use incident::{
    AlertChange, AlertSource, CauseStatistics, Findings, Incident, IncidentAlert, Note,
    SourceStatistics, Statistics, TeamLabels, TeamStatistics, TimelineEntry, TimelineEvent,
};
pub use inheritance::{
    Routable, RoutingLabels, inherited_by_health_alert, inherited_by_rule_alert,
};
pub use labels::{Fingerprint, Labels, NAME, decode_labels, format_labels, labels};
pub use matcher::Matchers;
pub use mute::{Mute, MuteKind, MuteReason, MuteSummary, NamedAlert, NamedSilence};
pub use objective::{Burn, BurnVerdict, EventCounts, Objective, Ratio, Slices};
pub use obstacle::Obstacle;
pub use own_problem::OwnProblem;
pub use reader::{NamedReceiver, Quote, Reader};
pub use related::{Duplicate, Related, Summary, Suppression};
pub use routing::{Route, Routing};
pub use scalars::{BOOLEAN, DURATION, LABELS, human_duration, parse_bool, parse_duration};
pub use scope::{HIDDEN_RESOURCE, MAX_ALERTS_PER_SCOPE, confine, is_within, replace_words};
pub use series::Scope;
pub use silence::{Silence, SilenceMatcher, SilencedMachine};
pub use unconfirmed::{Episode, UNCONFIRMED_BY};
