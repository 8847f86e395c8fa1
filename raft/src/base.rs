//! Foundations of all layers: clocks, errors, byte strings, group names, timing constants and fail points.

pub(crate) mod bytes;
#[cfg(feature = "chaos")]
pub mod chaos;
pub(crate) mod clock;
pub(crate) mod cluster_clock;
pub(crate) mod error;
pub(crate) mod failpoint;
pub(crate) mod name;
pub(crate) mod opaque;
pub(crate) mod poll;
pub(crate) mod timing;

pub(crate) use tasks::stalls;
