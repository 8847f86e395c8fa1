//! The transport between nodes: tonic over mutual TLS, with one connection per pair of nodes.
//!
//! The node with the lower id dials, and [`Links`] multiplexes the calls of both nodes over that connection. Call
//! bodies are opaque here; `raft` creates and handles them.
//!
//! Invariants:
//! - every peer needs a certificate that the cluster's CA has signed and that contains its node name;
//! - a snapshot never delays a heartbeat by more than one of its chunks;
//! - every queue, message and wait is bounded.

mod book;
mod callers;
mod client;
mod dial;
mod doorway;
mod hello;
mod host;
mod join;
mod link;
mod links;
mod listen;
mod metrics;
mod secured;
mod serve;
#[cfg(test)]
mod tests;
mod text;
pub mod tls;
mod wire;

pub use book::AddressBook;
pub use client::DialError;
pub use dial::Dialer;
pub use hello::{Myself, Refused};
pub use host::{Host, Joined, Joining, Member, Outcome, Standing};
pub use join::{ask_standing, ask_to_join};
pub use links::{LinkState, Links};
pub use listen::{ListenError, Listener};
pub use metrics::PeerMetrics;
pub use tls::{Credentials, TlsFiles};
