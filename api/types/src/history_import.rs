//! The response to one batch of `bellwether history import`.

use serde::{Deserialize, Serialize};

/// The outcome of a batch.
#[derive(Debug, Serialize, Deserialize)]
pub struct ImportedView {
    /// Identifies the cluster, its store and the caller's scope. An import resumes only while this stays the same.
    pub destination: String,
    /// Number of samples that are not known to be stored.
    pub rejected: u64,
    /// The reasons for that, with their remedies.
    pub reasons: Vec<String>,
    /// A remark on samples that are stored.
    pub warning: Option<String>,
}
