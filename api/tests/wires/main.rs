//! Contract tests of the API, over real in-memory shards.

mod access;
mod as_read;
mod backup;
mod errors;
mod graphql;
mod grpc;
mod guards;
mod hosts;
mod list;
mod maintenance;
mod many;
mod metrics;
mod narrow;
mod openapi;
mod operations;
mod outside;
mod pages;
mod recent;
mod resources;
mod response;
mod serve;
mod situation;
mod sources;
mod support;
mod watch;
mod writes;
