//! Contract tests of the API, over real in-memory shards.

mod access;
mod backup;
mod bulk;
mod errors;
mod fields;
mod graphql;
mod grpc;
mod guards;
mod hosts;
mod list;
mod maintenance;
mod metrics;
mod openapi;
mod operations;
mod pages;
mod proxy;
mod recent;
mod resources;
mod response;
mod round_trip;
mod serve;
mod situation;
mod sources;
mod support;
mod watch;
mod writes;
