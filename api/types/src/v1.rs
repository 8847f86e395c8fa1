//! The gRPC messages, clients and servers, generated from `api/proto`.

use prost::bytes::Bytes;

tonic::include_proto!("bellwether.v1");
include!(concat!(env!("OUT_DIR"), "/methods.rs"));

/// The file descriptor set, for reflection.
pub const DESCRIPTION: &[u8] = tonic::include_file_descriptor_set!("bellwether");

/// `WatchResourcesResponse` with the resource already encoded, so that it is encoded once for all watchers.
#[derive(Clone, PartialEq, prost::Message)]
pub struct WatchMessage {
    /// Message type.
    #[prost(enumeration = "WatchKind", tag = "1")]
    pub kind: i32,
    /// Position after this message.
    #[prost(string, tag = "2")]
    pub cursor: String,
    /// An encoded `Resource`.
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub resource: Option<Bytes>,
    /// For a transition, the previous health status.
    #[prost(enumeration = "HealthStatus", tag = "4")]
    pub previous_status: i32,
    /// For `SYNCED` and `BOOKMARK`: how stale the stream may be.
    #[prost(message, optional, tag = "5")]
    pub age: Option<prost_types::Duration>,
}
