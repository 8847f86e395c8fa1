//! Alerting logic: alert state, routing, muting and notification scheduling. This crate uses no clock and no network.
//!
//! A [`Plan`] is the configuration, and a [`Desk`] the state. The caller stores the dispatcher's changes before sending
//! its notifications, so that a new leader can resume from the stored state.
//!
//! Invariants:
//! - a receiver that may have got the firing notification also gets the resolved one, even if the alert is muted by
//!   then;
//! - an alert keeps its id, acknowledgement and incident when its labels, routes or receivers change;
//! - a notification is sent twice only if the outcome of an attempt is unknown;
//! - durations are measured in log time, so that a wall clock jump does not affect timers.

mod alert;
mod calendar;
mod desk;
mod incident;
mod labels;
mod matcher;
mod objective;
mod people;
mod plan;
mod routing;
pub mod rules;
mod scalars;
mod silence;
pub mod template;

pub use alert::{Alert, HEALTH, Level, Outage, Posted, Wanted, resource_subject};
pub use desk::{
    Acknowledgement, Changes, Desk, Explanation, Group, Hush, INCIDENTS_KEPT, Letter, MOST_ALERTS,
    Note, Outcome, Receipt, digest, pages,
};
pub use incident::{Incident, Member, Moment};
pub use labels::{Fingerprint, Labels, NAME, decode_labels, labels, shown};
pub use matcher::Matchers;
pub use objective::{Burn, Objective};
pub use people::{People, Schedule};
pub use plan::{Channel, Now, Plan};
pub use routing::{Route, Routing};
pub use scalars::{BOOLEAN, DURATION, LABELS, human_duration, span, truth};
pub use silence::{Condition, Silence};
