//! Requests and responses of the REST and gRPC APIs, shared by the server and its clients.
//!
//! Invariants:
//! - this crate does not depend on `raft`, so that it compiles in parallel with the store and the services;
//! - doc comments of types and fields are published in the OpenAPI document and the GraphQL schema.

pub mod access;
pub mod actions;
pub mod adjustments;
pub mod agents;
pub mod alerting;
pub mod alertmanager;
pub mod approvals;
pub mod audit_chain;
pub mod causes;
pub mod changes;
pub mod cluster;
pub mod config;
pub mod cost;
pub mod coverage;
pub mod dashboards;
pub mod dependencies;
pub mod doctor;
pub mod events;
pub mod evidence;
pub mod finding_imports;
pub mod findings;
pub mod history_import;
pub mod impact;
pub mod incident_statistics;
pub mod links;
pub mod logs;
pub mod machines;
pub mod maintenance;
pub mod mute;
pub mod not_in_force;
pub mod on_call;
pub mod people;
pub mod ping;
pub mod problem;
pub mod receivers;
pub mod recommendations;
pub mod resources;
pub mod response;
pub mod routing;
pub mod schema;
pub mod sinks;
pub mod situation;
pub mod sources;
pub mod status;
pub mod uptime;
pub mod usage;
pub mod v1;
pub mod watch;
