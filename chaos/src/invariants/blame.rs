//! **U**: a fault of the monitor is never reported as a failure of the target. Every verdict needs a matching response
//! from the target.
//!
//! The checker counts responses instead of comparing times, because a fault may change the node's clocks.

use harness::oracle::ParsedEvent;

use crate::history::{HealthObservation, History, TargetLog};

pub(super) fn violations(history: &History) -> Vec<String> {
    let reported = history.targets.iter().flat_map(|target| target_violations(history, target));
    reported.chain(history.sightings.iter().filter_map(misreported)).collect()
}

/// Checks the health that was reported during a fault.
fn misreported(health_observation: &HealthObservation) -> Option<String> {
    let HealthObservation { at, under, row, expected } = health_observation;
    let has_reason = expected != "UNKNOWN" || !row.reason.is_empty();
    (row.health != *expected || !has_reason).then(|| {
        format!(
            "{}: {under}: reported as {} ({:?}) at {at} ms, expected {expected} with a reason",
            row.id, row.health, row.reason
        )
    })
}

fn target_violations(history: &History, target: &TargetLog) -> Vec<String> {
    let events: Vec<&ParsedEvent> =
        history.state.events.iter().filter(|event| event.subject == target.id).collect();
    let mut problems = Vec::new();
    for (up, status) in [(true, "HEALTHY"), (false, "CRITICAL")] {
        let mut changes = events.iter().filter(|event| is_new(event, status));
        let (reported, spells) = (changes.clone().count(), state_entries(target, up));
        if reported > spells {
            let last = changes.next_back().map(ToString::to_string).unwrap_or_default();
            problems.push(format!(
                "{}: reported as {status} {reported} times, but the target entered that state {spells} times; last: {last}",
                target.id
            ));
        }
        let never = !target.probes.iter().any(|(_, response)| *response == up);
        if let Some(event) = events.iter().find(|event| never && event.status == status) {
            problems.push(format!("no response of the target supports this event: {event}"));
        }
    }
    problems
}

/// Returns true for a change from the opposite verdict. A change from UNKNOWN needs no new kind of response.
fn is_new(event: &ParsedEvent, status: &str) -> bool {
    let opposite = if status == "HEALTHY" { "CRITICAL" } else { "HEALTHY" };
    event.status == status && event.previous.as_deref() == Some(opposite)
}

/// Counts how often the target's responses changed to the state `up`.
fn state_entries(target: &TargetLog, up: bool) -> usize {
    let mut before = !up;
    let mut spells = 0;
    for (_, response) in &target.probes {
        spells += usize::from(*response == up && before != up);
        before = *response;
    }
    spells
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::Row,
        invariants::fixture::{make_event, valid_history},
    };

    #[test]
    fn healthy_target_reported_as_critical_is_detected() {
        let mut history = valid_history();
        assert!(violations(&history).is_empty());
        history.state.events.push(make_event("http:1", 1, 3, 3, "CRITICAL", Some("HEALTHY")));
        assert!(!violations(&history).is_empty());
    }

    #[test]
    fn a_resource_that_could_not_be_checked_must_be_unknown_with_a_reason() {
        for (health, reason, count) in
            [("UNKNOWN", "resolver failed", 0), ("UNKNOWN", "", 1), ("HEALTHY", "", 1)]
        {
            let mut history = valid_history();
            let row = history.state.rows[0].clone();
            let row = Row { health: health.to_owned(), reason: reason.to_owned(), ..row };
            let (under, expected) = ("no DNS".to_owned(), "UNKNOWN".to_owned());
            history.sightings.push(HealthObservation { at: 1, under, row, expected });
            assert_eq!(violations(&history).len(), count, "{health} {reason}");
        }
    }

    #[test]
    fn second_failure_without_a_second_failed_response_is_detected() {
        let mut history = valid_history();
        history.state.events.push(make_event("http:0", 0, 5, 5, "CRITICAL", Some("HEALTHY")));
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn failing_target_reported_as_healthy_is_detected() {
        let mut history = valid_history();
        history.targets[0].probes = vec![(1_000, false)];
        assert!(!violations(&history).is_empty());
    }
}
