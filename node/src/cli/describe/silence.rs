//! Why a resource has no result.

use api::response::CoverageView;

use super::{
    super::{
        rows::{Resource, shown},
        text::printable,
    },
    is_fed,
};

/// A sentence where no check of the last hour had a result; none where one had.
pub(super) fn why(resource: &Resource, coverage: &CoverageView) -> Option<String> {
    // The reason of what a source feeds says why it has not seen it.
    if is_fed(resource) || resource.health_status != "UNKNOWN" || coverage.ok + coverage.failed > 0
    {
        return None;
    }
    if let Some(push) = resource.check.get("push") {
        let ttl = shown(&push["ttl"]);
        let path = "POST /api/v1/infrastructure/resources/ID/observations";
        let has_reported = resource.reason.contains("; the last report was ");
        let state = if has_reported { "the report is overdue" } else { "nobody has reported" };
        return Some(format!("{state}; a report is due every {ttl}, by {path}"));
    }
    let most = coverage.missed.iter().max_by_key(|(_, n)| **n);
    Some(match most.filter(|(_, n)| **n > 0) {
        None => {
            format!("no check has ended yet; one is due every {}", resource.interval)
        }
        Some((reason, _)) => reason_in_words(reason, resource),
    })
}

fn reason_in_words(reason: &str, resource: &Resource) -> String {
    let because = match reason {
        "resolver" => "the resolver of the monitor's host does not answer",
        "no_route" => "the monitor's host has no route to the target",
        "resources" => "the monitor's host has no file descriptors, ports or memory left",
        "permission" => "the monitor's host does not permit the probe",
        "crashed" => "the probe ended without a result; the reason and the node's log say more",
        "secret" => "a file or a secret that the check needs could not be read",
        "overload" => "the node was overloaded; see `bellwether coverage`",
        "takeover" | "restart" => "the node was down, or another node had not taken over yet",
        "changed" => "its declaration changed while it was checked",
        "no_prober" if resource.check["host"].is_object() => {
            let node = shown(&resource.check["host"]["node"]);
            return format!("the node `{node}`, which checks its own host, is away");
        }
        "no_prober" => "the node that leads its shard cannot make this check; the reason says why",
        other => return format!("checks were missed: {}", printable(other)),
    };
    because.to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::cli::rows::fixture;

    #[test]
    fn silence_has_a_reason() {
        let row =
            |check: Value| json!({"health_status": "UNKNOWN", "interval": "10s", "check": check});
        let tcp = row(json!({"tcp": {"address": "h:1"}}));
        let none = json!({"expected": 0, "ok": 0, "failed": 0, "missed": {}});
        let why = |row: &Value, coverage: &Value| why(&fixture(row), &fixture(coverage));
        let told = |row: &Value, coverage: &Value| why(row, coverage).unwrap_or_default();
        assert!(told(&tcp, &none).starts_with("no check has ended yet"));
        let missed = json!({"expected": 3, "missed": {"restart": 1, "no_prober": 2}});
        let host = row(json!({"host": {"node": "n7"}}));
        assert_eq!(told(&host, &missed), "the node `n7`, which checks its own host, is away");
        assert!(
            told(&row(json!({"push": {"ttl": "1h"}})), &missed).starts_with("nobody has reported")
        );
        assert_eq!(why(&tcp, &json!({"ok": 1})), None);
        assert_eq!(why(&row(json!({"source": {"feed": "pods"}})), &none), None);
        assert_eq!(why(&json!({"health_status": "HEALTHY"}), &none), None);
    }
}
