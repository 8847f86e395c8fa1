//! The code generated from `proto/peer.proto`, and the protocol's limits and timeouts.

use std::time::Duration;

/// Allowance in a frame for everything other than the largest call.
const FRAME_OVERHEAD: usize = 1 << 20;
/// Maximum size of a frame, in bytes.
pub(crate) const MAX_FRAME_BYTES: usize = raft::MAX_CALL_BYTES + FRAME_OVERHEAD;
/// Small messages are batched into a frame up to this many bytes.
pub(crate) const MAX_BATCH_BYTES: usize = 256 << 10;
/// Calls larger than this are sent one at a time, and only when no smaller message is waiting.
pub(crate) const LARGE_CALL_BYTES: usize = 64 << 10;
/// Timeout for opening a connection, including the TLS handshake and the Hello.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval of keep-alive pings on an idle connection. It is closed if a ping gets no response within `KEEP_ALIVE_TIMEOUT`.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// See [`KEEP_ALIVE`].
pub(crate) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(3);
/// HTTP/2 flow-control window of a stream, in bytes.
pub(crate) const WINDOW: u32 = 1 << 20;

#[allow(missing_docs, unreachable_pub, clippy::all)]
pub(crate) mod proto {
    tonic::include_proto!("bellwether.peer.v1");
}
