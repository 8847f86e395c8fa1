//! The cluster configuration that is applied over the API.

use std::collections::BTreeSet;

use api::AppliedConfig;
use config::applied::{self, Applied};
use model::decode::Problem;
use serde_json::Value;

use crate::kinds::{KINDS, omitted};

/// The node-specific sections, in addition to those of kinds.
const NODE_SECTIONS: [&str; 15] = [
    "cluster",
    "node",
    "listen",
    "peers",
    "tls",
    "auth",
    "sinks",
    "secrets",
    "targets",
    "history",
    "actions",
    "analysis",
    "tracing",
    "status_pages",
    "links",
];

/// Decodes a document. `secrets` are the names that checks may use.
///
/// # Errors
/// Every problem, each with its pointer.
pub(crate) fn read(
    document: &Value,
    secrets: &BTreeSet<String>,
) -> Result<AppliedConfig, Vec<Problem>> {
    let alerts = Some(&document["alerts"]).filter(|section| !section.is_null());
    let of_alerts = alerts.and_then(|section| pager::Settings::decode_applied(section).err());
    match (applied::read(document, KINDS, &omitted(), &NODE_SECTIONS, secrets), of_alerts) {
        (Ok(Applied { digest, document, resources }), None) => {
            Ok(AppliedConfig { digest, document, resources })
        }
        (others, of_alerts) => Err(others.err().into_iter().chain(of_alerts).flatten().collect()),
    }
}
