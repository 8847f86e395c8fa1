//! **E**: each resource's events are gapless, ordered and unique, and none is missing at the end. The same event may be
//! in two files, but never twice in one.

use std::collections::BTreeMap;

use harness::oracle::EventFile;

use crate::history::History;

pub(super) fn violations(history: &History) -> Vec<String> {
    let state = &history.state;
    if let Some(torn) = &state.torn {
        return vec![format!("the event file cannot be read: {torn}")];
    }
    let file = EventFile { events: state.events.clone() };
    let mut problems = file.violations();
    let last_sequences = file.last_sequences();
    for row in &state.rows {
        let last = last_sequences.get(&(row.id.clone(), row.incarnation.clone())).copied();
        if last != Some(row.sequence) {
            problems.push(format!(
                "{} is at sequence {}, but its last event is {last:?}",
                row.id, row.sequence
            ));
        }
    }
    problems.extend(decreasing_terms(history));
    problems.extend(duplicates_within_a_file(history));
    problems
}

/// Finds duplicates within a file. A node that regains leadership of a shard must resume after the last event it wrote.
fn duplicates_within_a_file(history: &History) -> Vec<String> {
    let mut problems = Vec::new();
    for (file, offsets) in &history.state.files {
        let mut last: BTreeMap<u64, u64> = BTreeMap::new();
        for (shard, offset) in offsets {
            let before = last.insert(*shard, *offset);
            if before.is_some_and(|before| before >= *offset) {
                problems.push(format!("{file}: shard {shard} offset {offset} after {before:?}"));
            }
        }
    }
    problems
}

/// Finds events of a deposed leader that follow an event of its successor.
fn decreasing_terms(history: &History) -> Vec<String> {
    let mut terms: BTreeMap<u64, u64> = BTreeMap::new();
    let mut problems = Vec::new();
    for event in &history.state.events {
        let highest = terms.entry(event.shard).or_default();
        if event.term < *highest {
            problems.push(format!("event of term {} after term {highest}: {event}", event.term));
        }
        *highest = event.term.max(*highest);
    }
    problems
}

#[cfg(test)]
mod tests {
    use harness::oracle::ParsedEvent;

    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn complete_file_passes() {
        assert_eq!(violations(&valid_history()), Vec::<String>::new());
    }

    #[test]
    fn gaps_duplicates_and_inversions_are_detected() {
        for tamper in [
            |events: &mut Vec<ParsedEvent>| drop(events.remove(2)),
            |events: &mut Vec<ParsedEvent>| events.insert(2, events[1].clone()),
            |events: &mut Vec<ParsedEvent>| events.swap(1, 2),
        ] as [fn(&mut Vec<ParsedEvent>); 3]
        {
            let mut history = valid_history();
            tamper(&mut history.state.events);
            assert!(!violations(&history).is_empty());
        }
    }

    #[test]
    fn missing_last_event_is_detected() {
        let mut history = valid_history();
        history.state.events.pop();
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn duplicate_is_a_violation_within_a_file_but_not_across_files() {
        let mut history = valid_history();
        history.state.files = [("n1", vec![(0, 1), (0, 2)]), ("n2", vec![(0, 2), (1, 1), (0, 3)])]
            .map(|(node, offsets)| (node.to_owned(), offsets))
            .into();
        assert!(violations(&history).is_empty());
        history.state.files.get_mut("n2").unwrap().push((0, 3));
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn event_of_a_deposed_leader_is_detected() {
        let mut history = valid_history();
        history.state.events[0].term = 2;
        assert!(!violations(&history).is_empty());
    }
}
