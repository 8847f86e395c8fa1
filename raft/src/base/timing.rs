//! Heartbeat and election timing on a node that has enough CPU (SEMANTICS 25).
//!
//! `group/slowdown.rs` multiplies all of these by one factor when the node or its peers are slow.

use std::time::Duration;

/// Interval between a leader's heartbeats.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(100);
/// The leader lease. A follower rejects candidates for this long after a heartbeat, and a leader without a quorum
/// response for this long may have been replaced.
pub(crate) const LEASE: Duration = Duration::from_millis(500);
/// Timeout of a heartbeat.
pub(crate) const RPC_TIMEOUT: Duration = Duration::from_millis(240);
/// The largest factor. It bounds the lease to 8 s.
pub(crate) const MAX_SLOWDOWN: u32 = 16;

/// Converts to milliseconds, the unit of openraft's configuration.
pub(crate) const fn millis(span: Duration) -> u64 {
    span.as_secs() * 1_000 + span.subsec_millis() as u64
}
