//! Sends an outbound request from another node if this node cannot reach the server. Only the request moves: its
//! schedule, its caches and the use of its response stay here.
//!
//! Invariants:
//! - a peer contacts only servers of its own settings, with its own credentials;
//! - a request for a node-local address never moves, because it would reach another server.

mod call;
mod race;
mod route;

use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};
use url::{Position, Url};

use crate::Shared;
pub(crate) use call::{MAX_CALLS, MAX_RESPONSE_BYTES, register};
pub(crate) use endpoint::Failure;
pub(crate) use route::{Route, SendError};

/// A request that any node can send, and that is safe to repeat.
pub(crate) trait Outbound: Clone + Send + Sync + 'static {
    /// Name of the call between nodes.
    const CALL: &'static str;
    const OVERLAP: Overlap;
    /// Identifies the request to a peer.
    type Reference: Serialize + DeserializeOwned + Send;
    type Response: Serialize + DeserializeOwned + Send;

    fn reference(&self) -> Self::Reference;

    /// Builds a peer's request from this node's settings, if they have its server.
    fn resolve(shared: &Shared, reference: Self::Reference) -> Option<Self>;

    /// Names the server in alerts. Returns `None` if the request must not move.
    fn server(&self) -> Option<String>;

    /// Returns the time that a peer has for the request.
    fn timeout(&self) -> Duration;

    /// Returns a request without an effect, which tests whether a node reaches the server.
    fn probe(&self) -> Self {
        self.clone()
    }

    /// Sends the request from this node.
    fn send(&self, shared: &Shared)
    -> impl Future<Output = Result<Self::Response, Failure>> + Send;
}

/// The condition under which several nodes may have a request in flight.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Overlap {
    /// The server must receive requests in order.
    Never,
    /// One node has failed. A server that is merely slow gets no additional load.
    AfterFailure,
    /// Also if a probe fails during the request, whose own timeout is too long to wait for.
    AfterFailedProbe,
}

/// Returns the host and port of a URL, unless they mean a different server on each node.
pub(crate) fn shared_address(url: &Url) -> Option<String> {
    let is_local = client::is_node_local(url.host_str()?);
    (!is_local).then(|| url[Position::BeforeHost..Position::AfterPort].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_local_addresses_do_not_move_and_others_are_named_without_secrets() {
        let address = |host: &str| {
            shared_address(&format!("http://ann:secret@{host}:9100/m?key=secret").parse().unwrap())
        };
        for local in
            ["LocalHost.", "a.localhost", "127.0.1.1", "0.0.0.0", "[::ffff:127.0.0.1]", "[fe80::1]"]
        {
            assert_eq!(address(local), None, "{local}");
        }
        for shared in ["localhost.example", "192.0.2.1", "[2001:db8::1]"] {
            assert_eq!(address(shared), Some(format!("{shared}:9100")));
        }
    }
}
