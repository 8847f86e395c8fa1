//! End-to-end tests that can run in parallel.

mod backup;
mod bad_input;
mod clients;
mod cluster;
mod configured;
mod crate_graph;
mod grpcurl;
mod lifecycle;
mod maintenance;
mod manual;
mod outage;
mod quickstart;
mod released;
mod replay;
mod scheduler;
mod schemathesis;
mod scripts;
mod sinks;
mod watch;
