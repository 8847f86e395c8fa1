//! What every layer stands on: clocks, errors, names, spans of time, fail points.

#[cfg(feature = "chaos")]
pub mod chaos;
pub(crate) mod clock;
pub(crate) mod error;
pub(crate) mod failpoint;
pub(crate) mod name;
pub(crate) mod stalls;
pub(crate) mod timing;
