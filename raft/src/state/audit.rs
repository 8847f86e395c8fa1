//! A group's audit log: one line per audited change, in a hash chain.

use serde::{Deserialize, Serialize};

use crate::{command::Token, store::record::Record};

/// The `call` of the entry that records the deletion of old entries.
pub(crate) const EXPIRE_AUDIT_CALL: &str = "ExpireAuditEntries";

/// A line of the log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLine {
    /// The SHA-256 digest of the entry.
    pub digest: [u8; 32],
    /// A single-line JSON object. `previous` is the digest of the preceding entry.
    pub entry: String,
}

impl Record for AuditLine {
    const VERSION: u8 = 1;

    fn size_hint(&self) -> usize {
        64 + self.entry.len()
    }
}

impl Record for Token {
    const VERSION: u8 = 1;
}

/// The end of a group's audit log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct AuditHead {
    /// The number of the last entry. Numbers start at 1.
    pub(crate) number: u64,
    /// The digest of the last entry.
    pub(crate) digest: [u8; 32],
}
