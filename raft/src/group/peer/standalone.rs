//! The transport of a single-node cluster.

use futures_util::future::{self, BoxFuture, FutureExt};
use model::NodeId;

use super::{Call, PeerError, PeerTransport};

/// A transport without peers: every call fails.
#[derive(Debug, Clone, Copy)]
pub struct StandaloneTransport;

impl PeerTransport for StandaloneTransport {
    fn call(&self, node: NodeId, _call: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>> {
        let detail = "this cluster has one node".to_owned();
        future::ready(Err(PeerError::Unreachable { node, detail })).boxed()
    }
}
