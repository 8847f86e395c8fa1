//! What checks, sources and sinks are to the shard leader that runs them.
//!
//! Invariant: nothing here knows a kind of them by name, or how state is replicated, so that a
//! kind compiles without RocksDB.

#[cfg(feature = "chaos")]
pub mod chaos;
pub mod host_names;
pub mod keys;
pub mod sink;
pub mod source;
#[cfg(feature = "testing")]
pub mod testing;

mod failpoint;
mod probe;
mod prober;
mod probes;

pub use probe::{Finding, Probe, conclude};
pub use prober::{CheckKind, Declared, Prober, Shared, descriptions};
pub use probes::{Idle, Probes};
