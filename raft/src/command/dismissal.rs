//! The request to end a fault whose subject can no longer be measured.

use model::ResourceId;
use serde::{Deserialize, Serialize};

/// The fault to dismiss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dismissal {
    /// The resource.
    pub resource: ResourceId,
    /// The fault's code.
    pub code: String,
    /// The fault's subject, if it has one.
    pub subject: Option<String>,
}
