//! **T**: a deduplicating consumer of the topic gets every event, in order, exactly once. Duplicates in the topic are
//! reported, but are a violation only if no fault was injected. A broker that rejects one message and accepts the next
//! reorders them; even then, none may be lost.

use std::collections::{BTreeMap, BTreeSet};

use harness::oracle::Told;

use crate::history::History;

use super::Judgement;

pub(super) fn judge(history: &History) -> Judgement {
    match &history.state.topic {
        None => {
            let why = "the run had no topic consumer".to_owned();
            Judgement { broken: Vec::new(), not_judged: Some(why) }
        }
        Some(topic) => {
            let mut wrong = violations(&history.state.events, topic);
            if !history.bounds.refusals {
                wrong.extend(disorder(topic));
            }
            if history.bounds.planned && history.state.repeats > 0 {
                let repeats = history.state.repeats;
                wrong.push(format!("{repeats} messages were duplicated although no fault was injected"));
            }
            wrong.into()
        }
    }
}

fn disorder(topic: &[Told]) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut last: BTreeMap<u64, u64> = BTreeMap::new();
    for event in topic {
        let before = last.entry(event.shard).or_default();
        if event.offset <= *before {
            wrong.push(format!("out of order in the topic, after offset {before}: {event}"));
        }
        *before = event.offset.max(*before);
    }
    wrong
}

/// Compares complete events, because the id gives an event's position for its resource but not its content.
fn violations(decided: &[Told], topic: &[Told]) -> Vec<String> {
    let place = |event: &Told| (event.shard, event.offset);
    let by_place: BTreeMap<_, _> = decided.iter().map(|event| (place(event), event)).collect();
    let told: BTreeSet<_> = topic.iter().map(place).collect();
    let missing = decided.iter().filter(|event| !told.contains(&place(event)));
    let missing = missing.map(|event| format!("not in the topic: {event}"));
    let wrong = topic.iter().filter_map(|event| match by_place.get(&place(event)) {
        None => Some(format!("in the topic, but never committed: {event}")),
        Some(decided) if *decided != event => {
            Some(format!("the topic has {event}, but {decided} was committed"))
        }
        Some(_) => None,
    });
    missing.chain(wrong).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::well;

    fn doctored(doctor: impl FnOnce(&mut Vec<Told>)) -> History {
        let mut history = well();
        let mut topic = history.state.events.clone();
        doctor(&mut topic);
        history.state.topic = Some(topic);
        history
    }

    fn found(doctor: impl FnOnce(&mut Vec<Told>)) -> usize {
        judge(&doctored(doctor)).broken.len()
    }

    #[test]
    fn what_is_missing_late_or_another_is_found() {
        assert_eq!(found(|_| {}), 0);
        assert_eq!(found(|topic| drop(topic.remove(1))), 1);
        assert!(found(|topic| topic.swap(0, 1)) > 0);
        assert_eq!(found(|topic| topic[0].id = "another".to_owned()), 1);
        assert_eq!(found(|topic| topic[0].reason = "another".to_owned()), 1);
        let last = well().state.events.last().unwrap().clone();
        let undecided = Told { offset: last.offset + 1, ..last };
        assert_eq!(found(|topic| topic.push(undecided)), 1);
    }

    #[test]
    fn a_broker_that_refuses_may_mix_them_up_and_lose_none() {
        let mut history = doctored(|topic| topic.swap(0, 1));
        history.bounds.refusals = true;
        assert!(judge(&history).held());
        history.state.topic.as_mut().unwrap().remove(0);
        assert!(!judge(&history).held());
    }

    #[test]
    fn what_is_sent_again_although_nothing_was_hurt_is_found() {
        let mut history = doctored(|_| {});
        history.state.repeats = 1;
        assert!(judge(&history).held());
        history.bounds.planned = true;
        assert!(!judge(&history).held());
    }

    #[test]
    fn without_a_consumer_nothing_is_held() {
        assert!(!judge(&well()).held());
    }
}
