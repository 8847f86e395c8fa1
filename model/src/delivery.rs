//! The pure logic of publishing: determines which events a sink holds and where sending resumes.
//!
//! A shard's publisher works in sessions. A session is one connection to the sink, which never reconnects. The
//! publisher opens the connection, takes the session ([`Change::Take`]), which fences all earlier sessions, and reads
//! what the sink holds ([`SinkScan`]). If the sink holds less than the cursor records, the cursor is moved back. Events
//! are then sent in order on that connection only ([`InFlightMessages`]), until anything fails.
//!
//! Invariant (SEMANTICS 10): a consumer that deduplicates by id receives every event of the shard once and in order,
//! whatever happens to publishers, connections, receipts and proposals. This relies on the sink's guarantee for one
//! connection: it holds a prefix of the events sent on it, and accepts no more of them after any loss.

mod cursor;
mod in_flight;
mod reset;
mod scan;
mod subscribe;
mod tail;

#[cfg(test)]
mod tests;

pub use cursor::{Change, SinkCursor, StaleSession};
pub use in_flight::InFlightMessages;
pub use reset::{InvalidResetTarget, ResetTo};
pub use scan::{ReadFrom, SinkBounds, SinkScan};
pub use subscribe::{InvalidStartPosition, SubscribeFrom};
pub use tail::{Span, Tail};
