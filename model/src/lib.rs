//! Bellwether's domain types and pure decision logic.
//!
//! Comments and tests in all crates cite numbered rules from `docs/development/semantics.md`, such as SEMANTICS 9.
//!
//! Invariant: nothing here reads a clock, draws a random number, does I/O, awaits, or depends on hash order. The same
//! inputs give the same bytes on every replica.

pub mod access;
pub mod adjustment;
pub mod agent;
pub mod attempt;
mod backoff;
pub mod change;
pub mod check;
pub mod cost;
pub mod coverage;
pub mod cron;
pub mod cursor;
pub mod decode;
pub mod delivery;
pub mod details;
pub mod diagnosis;
pub mod event;
pub mod facts;
pub mod fault;
#[doc(hidden)]
pub mod fuzzing;
pub mod health;
pub mod heartbeat;
mod hexadecimal;
pub mod host;
pub mod ids;
pub mod infrastructure;
pub mod inheritance;
pub mod kind;
mod legacy;
pub mod legacy_text;
pub mod lifecycle;
pub mod machine;
pub mod maintenance;
pub mod metrics;
pub mod moves;
pub mod not_monitored;
pub mod observation;
pub mod origins;
pub mod outcome;
pub mod pairs;
pub mod pause;
pub mod ports;
pub mod redact;
pub mod replay;
pub mod resource;
pub mod rollup;
pub mod schedule;
pub mod schema_evolution;
pub mod selector;
pub mod short_name;
pub mod size;
pub mod slots;
pub mod spec;
pub mod team;
pub mod terminal;
pub mod threshold;
pub mod time;
pub mod uptime;

pub use backoff::Backoff;
pub use check::CheckSpec;
pub use health::{Health, HealthStatus};
pub use hexadecimal::hexadecimal;
pub use ids::{
    Generation, Incarnation, NodeId, Offset, ResourceId, Revision, Sequence, ShardId, Term,
};
pub use kind::Kinds;
pub use metrics::Metrics;
pub use outcome::{Miss, Outcome, Severity};
pub use pairs::Pairs;
pub use resource::{Labels, Owner, Resource, ResourceType};
pub use spec::{Policy, ResourceSpec};
pub use time::{Millis, ShardTime, WallTime};
