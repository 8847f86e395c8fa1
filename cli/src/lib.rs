//! The commands of `bellwether` that need nothing of the node's code, with the HTTP client and the output formats.
//!
//! A command's module exports its arguments and `run`. The binary assembles the command line from them, and builds its
//! own commands on [`client`] and [`output`]. Doc comments on argument types are help text.
//!
//! Invariant: this crate has no cargo features and depends on neither `api` nor `raft`, so that it compiles once, and in
//! parallel with them.

pub mod actions;
pub mod add;
pub mod adjust;
pub mod agent;
pub mod alerting;
pub mod analyze;
pub mod approval;
pub mod args;
pub mod audit;
pub mod auth;
pub mod causes;
pub mod certs;
pub mod change;
pub mod client;
pub mod cluster;
pub mod config;
pub mod contacts;
pub mod cost;
pub mod coverage;
pub mod dependencies;
pub mod describe;
pub mod doctor;
pub mod error;
pub mod escalation;
pub mod events;
pub mod findings;
mod follow;
pub mod get;
pub mod history;
pub mod impact;
pub mod import;
pub mod login;
pub mod logs;
pub mod machine;
pub mod maintenance;
pub mod members;
mod metric_names;
pub mod not_in_force;
pub mod objects;
mod offsets;
pub mod output;
mod pending;
mod plan;
pub mod ports;
mod prompt;
pub mod quantity;
pub mod query;
pub mod recommend;
pub mod replay;
pub mod resource;
pub mod route;
pub mod rows;
pub mod series;
mod session;
pub mod short_names;
pub mod sinks;
pub mod sources;
pub mod status;
pub mod subscriptions;
pub mod table;
pub mod text;
pub mod time;
pub mod token;
pub mod topic;
pub mod user;
pub mod verify;
