//! The gRPC API (`api/proto`). It offers the same operations as REST, implemented by the same functions.
//!
//! Invariant: a service only converts the request, calls the shared function and converts the result.

mod cluster;
mod count;
mod coverage;
mod document;
mod fault;
mod guard;
mod health;
mod maintenance;
mod otlp;
mod reply;
mod resources;
mod serve;
mod show;
mod sources;
mod surround;
mod watch;
mod whole;

pub use serve::serve_grpc;
pub use watch::Message as WatchMessage;

/// Code generated from `api/proto`.
pub mod v1 {
    tonic::include_proto!("bellwether.v1");

    /// The file descriptor set, for reflection.
    pub const DESCRIPTION: &[u8] = tonic::include_file_descriptor_set!("bellwether");
}
