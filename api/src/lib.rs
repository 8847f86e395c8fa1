//! The API server: REST, gRPC, GraphQL, their streams, and the web UI.
//!
//! Invariants:
//! - every response has `X-Request-Id`, `Bellwether-Revision` and `Bellwether-Consistency`;
//! - every error is returned as problem details (RFC 9457) and includes a remedy, unless its route belongs to another
//!   project's API that has a format of its own;
//! - every body, page, queue and wait is bounded;
//! - no response is sent before the state behind it is durable on a majority, except for a spooled ping.

mod access;
mod actions;
mod adjustments;
mod agents;
mod alerting;
mod analysis;
mod approvals;
mod backup;
mod body;
mod changes;
mod cluster;
mod commit_delay;
mod config;
mod cost;
mod coverage;
mod dashboards;
mod dependencies;
mod docs;
mod error;
mod events;
mod evidence;
mod findings;
mod graphql;
mod grpc;
mod headers;
mod health;
mod hosts;
mod incidents;
mod json_stream;
mod layer;
mod limits;
mod links;
mod logs;
mod machines;
mod maintenance;
mod mcp;
mod metrics;
mod names;
mod objects;
mod on_call;
mod pages;
mod path;
mod ping;
mod prometheus;
mod query;
mod recent;
mod resources;
mod routes;
mod serve;
mod service_profiles;
mod sinks;
mod situation;
mod sources;
mod state;
mod status;
mod uptime;
mod usage;
mod view;
mod waiting;
mod watch;

pub use access::{Group, OidcAuth, ProxyAuth};
pub use cost::CostHook;
pub use grpc::serve_grpc;
pub use hosts::{HostName, Hosts};
pub use limits::Limits;
pub use links::Links;
pub use pages::Pages;
pub use resources::{details::DetailsHook, editor::test_run::TestCheckHook};
pub use routes::{router, undocumented_routes};
pub use serve::{Certificates, serve, serve_local};
pub use sinks::{
    SubscriptionAction, SubscriptionCall, SubscriptionHook, SubscriptionHookError,
    SubscriptionStatus,
};
pub use state::{
    Access, ApiState, DeclarationContext, Declarations, Hooks, MemoryPressureHook, Readiness,
    ReadinessCheck,
};
pub use status::{StatusPage, StatusPages, serve_status};
pub use waiting::{BootstrapHook, WaitingHooks, serve_waiting, serve_waiting_locally};
