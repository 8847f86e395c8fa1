//! The checks behind the health probes, and their text format.

use model::ShardId;
use raft::GroupName;

use crate::state::{ApiState, ReadinessCheck};

/// Returns the liveness checks. Responding at all is sufficient.
pub(super) fn live() -> Vec<ReadinessCheck> {
    vec![check("process", true, "is responding")]
}

/// Returns the startup checks. The node serves requests once it has loaded its data. This must not wait for other
/// nodes: restarting this node because of them would prolong the outage.
pub(super) fn started() -> Vec<ReadinessCheck> {
    vec![check("started", true, "has loaded its data")]
}

/// Returns the readiness checks.
pub(super) fn ready(api: &ApiState) -> Vec<ReadinessCheck> {
    // The node's own `running` check fails earlier, while it drains before the shutdown. Report both as one.
    let (running, others): (Vec<_>, Vec<_>) =
        (api.hooks().readiness)().into_iter().partition(|one| one.name == "running");
    let stopping = api.shutdown().is_cancelled() || running.iter().any(|one| !one.ok);
    let has_leader = api.shards().has_any_leader();
    let mut checks = vec![
        check(
            "running",
            !stopping,
            if stopping { "the node is stopping" } else { "is not stopping" },
        ),
        check(
            "quorum",
            has_leader,
            if has_leader {
                "at least one shard is loaded and has a leader"
            } else {
                "no shard is loaded and has a leader yet"
            },
        ),
        catch_up_check(&api.shards().behind()),
    ];
    checks.extend(others);
    let lost = api.shards().status().into_iter().filter(|shard| shard.leader.is_none());
    checks.extend(lost.map(|shard| leaderless(shard.shard)));
    checks
}

/// Formats the checks, one per line.
pub(super) fn format_checks(checks: &[ReadinessCheck]) -> String {
    let mut text: String = checks.iter().map(|check| line(check) + "\n").collect();
    text.push_str("ok\n");
    text
}

/// Formats the failed checks, or all checks if `verbose` is set.
pub(super) fn failures(checks: &[ReadinessCheck], verbose: bool) -> String {
    let displayed = checks.iter().filter(|check| verbose || !check.ok);
    displayed.map(line).collect::<Vec<_>>().join("; ")
}

fn line(check: &ReadinessCheck) -> String {
    let mark = match (check.ok, check.required) {
        (true, _) => "[+]",
        (false, true) => "[-]",
        (false, false) => "[!]",
    };
    format!("{mark} {}: {}", check.name, check.detail)
}

const CATCHING_UP: &str = "is still catching up with the log";

/// Checks that the node has applied everything that was committed when it started.
fn catch_up_check(behind: &[GroupName]) -> ReadinessCheck {
    let detail = match behind {
        [] => "has caught up with the log".to_owned(),
        [first, rest @ ..] => {
            let others = match rest.len() {
                0 => String::new(),
                count => format!(" and {count} more"),
            };
            format!("{CATCHING_UP}: {first}{others}")
        }
    };
    check("level", behind.is_empty(), &detail)
}

fn check(name: &str, ok: bool, detail: &str) -> ReadinessCheck {
    ReadinessCheck { name: name.to_owned(), ok, required: true, detail: detail.to_owned() }
}

fn leaderless(shard: ShardId) -> ReadinessCheck {
    ReadinessCheck {
        name: format!("shard {shard}"),
        ok: false,
        required: false,
        detail: "has no leader".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semantics_16_leaderless_shard_is_reported_but_not_fatal() {
        let checks = [check("quorum", true, "a shard has a leader"), leaderless(ShardId(3))];
        assert_eq!(
            format_checks(&checks),
            "[+] quorum: a shard has a leader\n[!] shard 3: has no leader\nok\n"
        );
    }

    #[test]
    fn semantics_16_lagging_node_names_the_groups() {
        let reported = |groups: &[u64]| {
            let behind: Vec<_> = groups.iter().copied().map(GroupName).collect();
            failures(&[catch_up_check(&behind)], false)
        };
        assert_eq!(reported(&[]), "");
        assert_eq!(reported(&[0]), format!("[-] level: {CATCHING_UP}: meta"));
        assert_eq!(reported(&[1, 2, 3]), format!("[-] level: {CATCHING_UP}: shard 0 and 2 more"));
    }

    #[test]
    fn failed_checks_are_listed() {
        let checks = [check("running", true, "yes"), check("quorum", false, "none yet")];
        assert_eq!(failures(&checks, false), "[-] quorum: none yet");
        assert_eq!(failures(&checks, true), "[+] running: yes; [-] quorum: none yet");
    }
}
