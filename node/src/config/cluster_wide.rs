//! The cluster configuration that is applied over the API.

use std::collections::BTreeSet;

use api::AppliedConfig;
use config::applied::{self, Applied};
use model::decode::Problem;
use serde_json::Value;

use crate::kinds::{KINDS, omitted};

/// The node-specific sections, in addition to those of kinds.
const NODE_SECTIONS: [&str; 11] = [
    "cluster", "node", "listen", "peers", "tls", "auth", "sinks", "secrets", "targets", "history",
    "alerts",
];

/// Decodes a document. `secrets` are the names that checks may use.
///
/// # Errors
/// Every problem, each with its pointer.
pub(crate) fn read(
    document: &Value,
    secrets: &BTreeSet<String>,
) -> Result<AppliedConfig, Vec<Problem>> {
    let Applied { digest, document, resources } =
        applied::read(document, KINDS, &omitted(), &NODE_SECTIONS, secrets)?;
    Ok(AppliedConfig { digest, document, resources })
}
