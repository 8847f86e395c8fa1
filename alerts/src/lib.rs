//! What is an alert, and who is told of it when. Nothing here has a clock or a socket.
//!
//! A [`Plan`] is the configuration, and a [`Desk`] the state. Whoever runs the desk stores what it has changed before
//! sending what it has decided, so that a successor goes on from there.
//!
//! Invariants:
//! - who may have been told that an alert fires is told that it has ended, whatever mutes it by then;
//! - an alert keeps its id, acknowledgement and incident when its labels, routes or receivers change;
//! - a message is sent twice only if the outcome of an attempt is unknown;
//! - durations are measured in the time of the log, so that a clock that jumps moves no timer.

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
