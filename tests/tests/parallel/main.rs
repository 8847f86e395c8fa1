//! End-to-end tests that can run in parallel.

mod access_log;
mod backup;
mod bad_input;
mod clients;
mod cluster;
mod config_apply;
mod configuration;
mod crate_graph;
mod grpcurl;
mod guards;
mod heartbeats;
mod inventory;
mod lifecycle;
mod maintenance;
mod manual;
mod orchestration;
mod outage;
mod quickstart;
mod released;
mod replay;
mod schemathesis;
mod scripts;
mod sinks;
mod teams;
mod traces;
mod watch;
