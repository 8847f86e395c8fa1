//! The backlog on disk: a [spool](link::spool) of the agent's records.

#[doc(hidden)]
pub mod fuzzing;
#[cfg(test)]
pub(crate) mod tests;

use link::protocol::Record;
pub(crate) use link::spool::{BATCH_BYTES, Position};

pub(crate) type Spool = link::spool::Spool<Record>;
pub(crate) type Batch = link::spool::Batch<Record>;
