//! The kinds, keys and values of checks that version 0.3.0 or 0.4.0 does not know.
//!
//! Invariant: such a check is not stored while that version can lead its shard, because it would not run there, or would
//! run without the key. `tests/tests/parallel/released/interface.rs` compares this list with that version's schema.

use serde_json::Value;

use super::{CheckSpec, SEALING_RULES};
use crate::{fault::FAULT_RULES, machine::MACHINE_RULES};

/// First rules version whose nodes know the additions of version 0.4.0.
const ADDITION_RULES: u32 = 8;
const KINDS: [&str; 3] = ["inventory", "log", "profiles"];
/// The keys that name a secret instead of a certificate or credentials file, as they appear in JSON text at any depth.
const SECRET_KEYS: [&str; 7] = [
    r#""ca_secret":"#,
    r#""cert_secret":"#,
    r#""key_secret":"#,
    r#""client_cert_secret":"#,
    r#""client_key_secret":"#,
    r#""credentials_secret":"#,
    r#""kubeconfig_secret":"#,
];

/// Returns the additions to a kind, in the form of [`has_path`].
fn paths(kind: &str) -> &'static [&'static str] {
    match kind {
        "aws" | "azure" | "google" => &[
            "services",
            "kinds.nats|services|subnets|vpns",
            "metrics.only.dropped_packets_per_sec|port_allocation_errors_per_sec",
        ],
        "docker" => &["max_resources|optional|required|rules"],
        "domain" => &["registrar"],
        "gpu" => &["ignore_xids|max_resources"],
        "host" => &["ignore"],
        "kafka" => &["ignore_stalls|max_resources"],
        "mysql" => &[
            "replicas",
            "rules.commits_hang|connection_limits|corruption|group_member|group_quorum|query_failed|read_only",
            "rules.rejected_logins|rejected_writes|replica_missing|semi_sync|sequences|server_limits",
        ],
        "ntp" => &["max_root_distance"],
        "postgres" => &[
            "replicas",
            "rules.connection_limits|corruption|pool_wait|query_failed|rejected_logins|replica_missing",
            "rules.server_limits|slot_lag|subscription",
        ],
        "redis" => &[
            "replicas",
            "rules.commits_hang|read_only|rejected_logins|replica_missing|sentinel_failover|slow_save",
        ],
        "snmp" => &[
            "ignore_faults|max_resources",
            "profiles.sensors.minimum",
            "profiles.states.bits|count|per_port",
        ],
        "systemd" => &["allow_stopped"],
        _ => &[],
    }
}

/// Like [`paths`], for the additions that need [`FAULT_RULES`].
fn later_paths(kind: &str) -> &'static [&'static str] {
    match kind {
        "http" => &["assert|oauth2"],
        "snmp" => &["profiles.metrics.max|min"],
        _ => &[],
    }
}

impl CheckSpec {
    /// Returns the first rules version whose nodes know the check's additions, if it has any.
    pub(crate) fn addition_rules(&self) -> Option<u32> {
        if self.sealed().is_some() || self.rare_key("secrets").is_some() {
            return Some(SEALING_RULES);
        }
        if self.has_template_with_machine() {
            return Some(MACHINE_RULES);
        }
        let has_any = |paths: &[&str]| paths.iter().any(|path| has_path(&self.document(), path));
        if has_any(later_paths(self.kind())) {
            return Some(FAULT_RULES);
        }
        let has_addition = KINDS.contains(&self.kind())
            || SECRET_KEYS.iter().any(|key| self.document.contains(*key))
            || has_any(paths(self.kind()));
        has_addition.then_some(ADDITION_RULES)
    }

    fn has_template_with_machine(&self) -> bool {
        let Some(Value::Object(templates)) = self.rare_key("templates") else { return false };
        templates.values().any(|template| !template["machine"].is_null())
    }
}

/// Returns true if a document has a path of keys, such as `rules.a|b`, in any item of its lists. The last part has
/// alternatives, and also matches a string value.
#[must_use]
pub fn has_path(document: &Value, path: &str) -> bool {
    if let Value::Array(items) = document {
        return items.iter().any(|item| has_path(item, path));
    }
    match path.split_once('.') {
        Some((key, rest)) => has_path(&document[key], rest),
        None => {
            path.split('|').any(|name| document.as_str() == Some(name) || !document[name].is_null())
        }
    }
}
