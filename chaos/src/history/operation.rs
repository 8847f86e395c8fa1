//! Operations on registers that several clients write and read at the same time.

use serde::{Deserialize, Serialize};

use super::{Moment, ReadRecord, WriteRecord};

/// One operation of one client on one register: a resource's label, or a maintenance window.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The client.
    pub client: u64,
    /// The register.
    pub key: String,
    /// The request and, for a read, its result.
    pub did: RegisterOp,
    /// When it was called, in microseconds since the run began.
    pub called: u64,
    /// When it returned, in the same unit; `None` if the outcome is unknown.
    pub returned: Option<u64>,
}

/// The action of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegisterOp {
    /// Writes a value, which no other operation on the register writes.
    Put(u64),
    /// Empties the register.
    Clear,
    /// Reads the register; `None` if it is empty.
    Get(Option<u64>),
}

impl Operation {
    /// Converts a write to a single-writer resource.
    pub(crate) fn from_write(write: &WriteRecord) -> Self {
        Self {
            client: 0,
            key: write.id.clone(),
            did: RegisterOp::Put(write.version),
            called: micros(write.asked),
            returned: write.acknowledged.map(micros),
        }
    }

    /// Converts a read of a single-writer resource.
    pub(crate) fn from_read(read: &ReadRecord) -> Self {
        Self {
            client: 1,
            key: read.id.clone(),
            did: RegisterOp::Get(read.version),
            called: micros(read.asked),
            returned: Some(micros(read.answered)),
        }
    }
}

fn micros(at: Moment) -> u64 {
    at.saturating_mul(1_000)
}
