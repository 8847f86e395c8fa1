//! **T**: a deduplicating consumer of the topic gets every event, in order, exactly once. Duplicates in the topic are
//! reported, but are a violation only if no fault was injected. A broker that rejects one message and accepts the next
//! reorders them; even then, none may be lost.

use std::collections::{BTreeMap, BTreeSet};

use harness::oracle::ParsedEvent;

use crate::history::History;

use super::CheckResult;

pub(super) fn check(history: &History) -> CheckResult {
    match &history.state.topic {
        None => {
            let reason = "the run had no topic consumer".to_owned();
            CheckResult { broken: Vec::new(), not_judged: Some(reason) }
        }
        Some(topic) => {
            let mut problems = violations(&history.state.events, topic);
            if !history.bounds.refusals {
                problems.extend(out_of_order(topic));
            }
            if history.bounds.planned && history.state.repeats > 0 {
                let repeats = history.state.repeats;
                problems.push(format!(
                    "{repeats} messages were duplicated although no fault was injected"
                ));
            }
            problems.into()
        }
    }
}

fn out_of_order(topic: &[ParsedEvent]) -> Vec<String> {
    let mut problems = Vec::new();
    let mut last: BTreeMap<u64, u64> = BTreeMap::new();
    for event in topic {
        let before = last.entry(event.shard).or_default();
        if event.offset <= *before {
            problems.push(format!("out of order in the topic, after offset {before}: {event}"));
        }
        *before = event.offset.max(*before);
    }
    problems
}

/// Compares complete events, because the id gives an event's position for its resource but not its content.
fn violations(committed: &[ParsedEvent], topic: &[ParsedEvent]) -> Vec<String> {
    let position = |event: &ParsedEvent| (event.shard, event.offset);
    let by_position: BTreeMap<_, _> =
        committed.iter().map(|event| (position(event), event)).collect();
    let published: BTreeSet<_> = topic.iter().map(position).collect();
    let missing = committed.iter().filter(|event| !published.contains(&position(event)));
    let missing = missing.map(|event| format!("not in the topic: {event}"));
    let problems = topic.iter().filter_map(|event| match by_position.get(&position(event)) {
        None => Some(format!("in the topic, but never committed: {event}")),
        Some(committed) if *committed != event => {
            Some(format!("the topic has {event}, but {committed} was committed"))
        }
        Some(_) => None,
    });
    missing.chain(problems).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    fn tampered(tamper: impl FnOnce(&mut Vec<ParsedEvent>)) -> History {
        let mut history = valid_history();
        let mut topic = history.state.events.clone();
        tamper(&mut topic);
        history.state.topic = Some(topic);
        history
    }

    fn violation_count(tamper: impl FnOnce(&mut Vec<ParsedEvent>)) -> usize {
        check(&tampered(tamper)).broken.len()
    }

    #[test]
    fn missing_reordered_or_altered_events_are_detected() {
        assert_eq!(violation_count(|_| {}), 0);
        assert_eq!(violation_count(|topic| drop(topic.remove(1))), 1);
        assert!(violation_count(|topic| topic.swap(0, 1)) > 0);
        assert_eq!(violation_count(|topic| topic[0].id = "another".to_owned()), 1);
        assert_eq!(violation_count(|topic| topic[0].reason = "another".to_owned()), 1);
        let last = valid_history().state.events.last().unwrap().clone();
        let undecided = ParsedEvent { offset: last.offset + 1, ..last };
        assert_eq!(violation_count(|topic| topic.push(undecided)), 1);
    }

    #[test]
    fn rejecting_broker_may_reorder_but_not_lose_events() {
        let mut history = tampered(|topic| topic.swap(0, 1));
        history.bounds.refusals = true;
        assert!(check(&history).held());
        history.state.topic.as_mut().unwrap().remove(0);
        assert!(!check(&history).held());
    }

    #[test]
    fn duplicates_without_a_fault_are_detected() {
        let mut history = tampered(|_| {});
        history.state.repeats = 1;
        assert!(check(&history).held());
        history.bounds.planned = true;
        assert!(!check(&history).held());
    }

    #[test]
    fn invariant_does_not_hold_without_a_consumer() {
        assert!(!check(&valid_history()).held());
    }
}
