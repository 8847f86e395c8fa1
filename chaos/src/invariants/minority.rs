//! Part of **L**: a node without a quorum serves no linearizable read, accepts no write, states the age of its stale
//! responses, and reports that it is not ready.

use crate::history::{Asked, History, Minority, Question};

/// Deadline in ms for the node to reject a read and a write sent after it detected the loss of quorum. The first is
/// sent by 1.6 s, and the node may hold each for 2 s.
const REFUSES: u64 = 3_700;
/// Deadline in ms for the node to report that it is not ready. It allows 2 s for an election.
const UNREADY: u64 = 2_500;
/// Rounding tolerance between two millisecond clocks on the same machine.
const ROUNDED: u64 = 5;

pub(super) fn violations(history: &History) -> Vec<String> {
    history.minorities.iter().flat_map(|minority| of_minority(history, minority)).collect()
}

fn of_minority(history: &History, minority: &Minority) -> Vec<String> {
    let Minority { node, from, until, unready, asked } = minority;
    let mut wrong: Vec<String> = asked.iter().filter_map(|asked| answer(minority, asked)).collect();
    wrong.extend(clients(history, *from, *until));
    let span = until - from;
    let late = unready.map_or(span, |at| at.saturating_sub(*from));
    if late > UNREADY {
        wrong.push(format!("{node} had no quorum for {span} ms, and reported ready for {late} ms of that"));
    }
    for what in [Question::Fresh, Question::Write, Question::Stale] {
        if span > REFUSES && !asked.iter().any(|asked| asked.what == what) {
            wrong.push(format!("{node} had no quorum for {span} ms, and responded to no {what:?} request"));
        }
    }
    wrong
}

fn answer(minority: &Minority, asked: &Asked) -> Option<String> {
    let Asked { what, at, answered, status, age } = asked;
    let alone = at.saturating_sub(minority.from);
    let right = match what {
        Question::Fresh | Question::Write => *status == 503,
        Question::Stale => *status == 200 && age.is_some_and(|age| age + ROUNDED >= alone),
    };
    (!right && answered <= &minority.until).then(|| {
        format!(
            "{} had no quorum for {alone} ms when it got a {what:?} request at {at} ms: status {status}, age {age:?}",
            minority.node
        )
    })
}

/// Finds client operations that succeeded while there was no quorum.
fn clients(history: &History, from: u64, until: u64) -> Vec<String> {
    let within = |asked: u64, answered: u64| asked > from && answered < until;
    let reads = history.reads.iter().filter(|read| within(read.asked, read.answered));
    let writes = history.writes.iter();
    let written =
        writes.filter(|write| write.acknowledged.is_some_and(|at| within(write.asked, at)));
    let told = |what: &str, id: &str, at: u64| {
        format!("{what} of {id} at {at} ms succeeded, although there was no quorum from {from} to {until} ms")
    };
    let reads = reads.map(|read| told("a read", &read.id, read.asked));
    reads.chain(written.map(|write| told("a write", &write.id, write.asked))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::well;

    fn asked(what: Question, status: u16, age: Option<u64>) -> Asked {
        Asked { what, at: 2_500, answered: 2_600, status, age }
    }

    fn alone() -> History {
        let asked = vec![
            asked(Question::Fresh, 503, None),
            asked(Question::Write, 503, None),
            asked(Question::Stale, 200, Some(1_510)),
        ];
        let node = "n1".to_owned();
        let minority = Minority { node, from: 1_000, until: 4_800, unready: Some(1_900), asked };
        History { minorities: vec![minority], ..well() }
    }

    #[test]
    fn an_answer_that_needs_a_majority_is_found() {
        assert_eq!(violations(&alone()), Vec::<String>::new());
        for (n, status, age) in [(0, 200, None), (1, 200, None), (2, 200, None), (2, 200, Some(9))]
        {
            let mut history = alone();
            let answer = &mut history.minorities[0].asked[n];
            (answer.status, answer.age) = (status, age);
            assert_eq!(violations(&history).len(), 1, "{n} {status} {age:?}");
        }
    }

    #[test]
    fn a_client_that_is_answered_meanwhile_is_found() {
        let mut history = alone();
        history.writes[1].asked = 1_200;
        history.writes[1].acknowledged = Some(1_300);
        history.reads[0].asked = 1_200;
        history.reads[0].answered = 1_300;
        assert_eq!(violations(&history).len(), 2);
    }

    #[test]
    fn a_node_that_stays_ready_or_answers_nothing_is_found() {
        let mut history = alone();
        history.minorities[0].unready = None;
        history.minorities[0].asked.remove(0);
        assert_eq!(violations(&history).len(), 2);
    }
}
