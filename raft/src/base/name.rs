//! Display names of Raft groups.

use std::fmt;

/// Displays a group number: 0 is `meta`, and n + 1 is shard n.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupName(pub u64);

impl From<&u64> for GroupName {
    fn from(group: &u64) -> Self {
        Self(*group)
    }
}

impl fmt::Display for GroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.checked_sub(1) {
            None => f.write_str("meta"),
            Some(shard) => write!(f, "shard {shard}"),
        }
    }
}
