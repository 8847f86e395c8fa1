//! Explains why a resource has no check result.

use api_types::coverage::CoverageView;
use model::legacy_text;

use super::is_reported_by_source;
use crate::{
    rows::{Resource, format_scalar},
    text::printable,
};

/// Returns an explanation if no check in the last hour had a result.
pub(super) fn explain(resource: &Resource, coverage: &CoverageView) -> Option<String> {
    // A resource that a source reports on already has the explanation in its reason.
    if is_reported_by_source(resource)
        || resource.health_status != "UNKNOWN"
        || coverage.ok + coverage.failed > 0
    {
        return None;
    }
    if let Some(push) = resource.check.get("push") {
        let when = match push.get("schedule") {
            Some(schedule) => format!("at {}", format_scalar(schedule)),
            None => format!("every {}", format_scalar(&push["ttl"])),
        };
        let id = printable(&resource.resource_id);
        let path = format!("POST /api/v1/infrastructure/resources/{id}/observations");
        let is_new = has_never_reported(resource);
        let state = if is_new { "has never reported" } else { "the report is overdue" };
        return Some(format!(
            "{state}; a report is expected {when}, at the ping URL or with {path}"
        ));
    }
    let top_reason = coverage.missed.iter().max_by_key(|(_, n)| **n);
    Some(match top_reason.filter(|(_, n)| **n > 0) {
        None => {
            format!("no check has finished yet; one is scheduled every {}", resource.interval)
        }
        Some((reason, _)) => describe_miss_reason(reason, resource),
    })
}

/// Returns true for a push resource without any report. Its `last_updated` is then the time of its declaration.
pub(super) fn has_never_reported(resource: &Resource) -> bool {
    if resource.check.get("push").is_none() {
        return false;
    }
    match resource.reason_code {
        Some(_) => resource.never_observed == Some(true),
        None => legacy_text::reasons::has_never_reported(&resource.reason),
    }
}

fn describe_miss_reason(reason: &str, resource: &Resource) -> String {
    let because = match reason {
        "resolver" => "the DNS resolver of the monitoring host is not responding",
        "no_route" => "the monitoring host has no route to the target",
        "resources" => "the monitoring host is out of file descriptors, ports or memory",
        "permission" => "the monitoring host does not permit the probe",
        "crashed" => "the probe crashed; see the reason and the node's log",
        "secret" => "a file or a secret that the check needs could not be read",
        "overload" => "the node was overloaded; see `bellwether report coverage`",
        "takeover" | "restart" => "the node was down, or another node had not taken over yet",
        "changed" => "the declaration changed during the check",
        "no_prober" if resource.check["host"].is_object() => {
            let node = format_scalar(&resource.check["host"]["node"]);
            return format!("node `{node}`, which must run this host check, is unreachable");
        }
        "no_prober" => "no node or agent can run this check; see the reason",
        other => return format!("checks were missed: {}", printable(other)),
    };
    because.to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::rows::fixture;

    #[test]
    fn missing_result_is_explained() {
        let row =
            |check: Value| json!({"health_status": "UNKNOWN", "interval": "10s", "check": check});
        let tcp = row(json!({"tcp": {"address": "h:1"}}));
        let none = json!({"expected": 0, "ok": 0, "failed": 0, "missed": {}});
        let why = |row: &Value, coverage: &Value| explain(&fixture(row), &fixture(coverage));
        let reported = |row: &Value, coverage: &Value| why(row, coverage).unwrap_or_default();
        assert!(reported(&tcp, &none).starts_with("no check has finished yet"));
        let missed = json!({"expected": 3, "missed": {"restart": 1, "no_prober": 2}});
        let host = row(json!({"host": {"node": "n7"}}));
        assert_eq!(
            reported(&host, &missed),
            "node `n7`, which must run this host check, is unreachable"
        );
        assert_eq!(why(&tcp, &json!({"ok": 1})), None);
        assert_eq!(why(&row(json!({"source": {"feed": "pods"}})), &none), None);
        assert_eq!(why(&json!({"health_status": "HEALTHY"}), &none), None);
    }

    #[test]
    fn a_job_that_never_reported_is_told_from_an_overdue_one_whatever_its_report_said() {
        let explained = |mut row: Value| {
            row["health_status"] = json!("UNKNOWN");
            row["check"] = json!({"push": {"ttl": "1h"}});
            explain(&fixture(&row), &fixture(&json!({}))).unwrap()
        };
        let new = explained(json!({"reason_code": "overdue", "never_observed": true}));
        assert!(new.starts_with("has never reported"), "{new}");
        let reason = "no report for 1h; the last report was ok: tried twice, and none before";
        let late = explained(json!({"reason_code": "overdue", "reason": reason}));
        assert!(late.starts_with("the report is overdue"), "{late}");
        let of_older_node = explained(json!({"reason": "not checked yet"}));
        assert!(of_older_node.starts_with("has never reported"), "{of_older_node}");
    }
}
