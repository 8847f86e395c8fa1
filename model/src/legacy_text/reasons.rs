//! Facts that version 0.4.0 and earlier give only in a resource's reason.

use crate::{WallTime, facts::RunState};

/// Returns true if the reason of a push check says that it has never reported.
#[must_use]
pub fn has_never_reported(reason: &str) -> bool {
    reason.starts_with("not checked yet")
        || reason.ends_with("; this check has never reported")
        // The wording of 0.2.0.
        || reason.ends_with(", and none before")
}

/// Returns true if the reason of a healthy port says that it has no link.
pub(crate) fn is_unused_port(reason: &str) -> bool {
    ["not connected", "disabled", "not present"].iter().any(|state| reason.starts_with(state))
}

/// Returns the state in the reason of a healthy pod, which starts with its phase.
pub(crate) fn of_pod(reason: &str) -> RunState {
    if reason.starts_with("Pending") || reason.starts_with("Running, 0 of") {
        RunState::NotReady
    } else if reason.starts_with("Running") {
        RunState::Running
    } else {
        RunState::Stopped
    }
}

/// Returns the state in the reason of a container.
pub(crate) fn of_container(reason: &str) -> RunState {
    let words = ["stopped", "exited", "created", "removed"];
    let is_stopped = words.iter().any(|word| reason.starts_with(word));
    if is_stopped { RunState::Stopped } else { RunState::Running }
}

/// Returns the time that the result of an `agent` check names.
#[must_use]
pub fn silent_since(result: &str) -> Option<WallTime> {
    let (_, rest) = result.split_once("silent since ")?;
    WallTime::parse_rfc3339(rest.split_inclusive('Z').next()?)
}

/// Iterates over the failing rules in a database's reason, which reads `RULE (also RULE, RULE): TEXT`.
pub fn rules_in(reason: &str) -> impl Iterator<Item = &str> {
    let head = reason.split_once(':').map_or("", |(head, _)| head);
    head.split([' ', ',', '(', ')']).filter(|word| !["", "also"].contains(word))
}

/// Returns true if a reason names the metric, as that of a violated threshold does.
#[must_use]
pub fn names_metric(reason: &str, metric: &str) -> bool {
    reason.contains(metric)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_start_of_a_reason_names_rules() {
        let rules = rules_in("full (also lag, saving): see cut_off: now");
        assert_eq!(rules.collect::<Vec<_>>(), ["full", "lag", "saving"]);
    }

    #[test]
    fn the_reasons_of_old_pods_and_containers_give_their_state() {
        assert_eq!(of_pod("Running, 1 of 2 ready, 0 restarts"), RunState::Running);
        assert_eq!(of_pod("Running, 0 of 2 ready, 0 restarts"), RunState::NotReady);
        assert_eq!(of_pod("Succeeded, on node a"), RunState::Stopped);
        assert_eq!(of_container("restarting"), RunState::Running);
        assert_eq!(of_container("exited with code 0"), RunState::Stopped);
    }
}
