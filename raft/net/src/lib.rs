//! The transport between nodes: tonic over mutual TLS, with one connection per pair of nodes.
//!
//! The node with the lower id dials, and [`Links`] multiplexes the calls of both nodes over that connection. Call
//! bodies are opaque here; `raft` creates and handles them. While a connection is broken, other nodes relay its calls.
//!
//! Invariants:
//! - every peer needs a certificate that the cluster's CA has signed and that contains its node name;
//! - a snapshot never delays a heartbeat by more than one of its chunks;
//! - every queue, message and wait is bounded.

mod address_book;
mod client;
mod connection_limit;
mod dial;
mod hello;
mod host;
mod join;
mod link;
mod links;
mod listen;
mod metrics;
mod pending_handshakes;
mod relay;
mod routes;
mod serve;
#[cfg(test)]
mod tests;
mod text;
pub mod tls;
mod tls_connection;
mod wire;

pub use address_book::AddressBook;
pub use client::DialError;
pub use dial::Dialer;
pub use hello::{LocalNode, PeerRejection};
pub use host::{Host, Joined, Joining, Member, Outcome, Standing};
pub use join::{query_membership, query_removal, request_join};
pub use links::{LinkState, Links};
pub use listen::{ListenError, Listener};
pub use metrics::PeerMetrics;
pub use tls::{Credentials, TlsFiles};
