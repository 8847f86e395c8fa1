//! Part of **L**: a node without a quorum serves no linearizable read, accepts no write, states the age of its stale
//! responses, and reports that it is not ready.

use crate::history::{History, Minority, MinorityRequest, RequestKind};

/// Deadline in ms for the node to reject a read and a write sent after it detected the loss of quorum. The first is
/// sent by 1.6 s, and the node may hold each for 2 s.
const REJECT_DEADLINE_MS: u64 = 3_700;
/// Deadline in ms for the node to report that it is not ready. It allows 2 s for an election.
const UNREADY_DEADLINE_MS: u64 = 2_500;
/// Rounding tolerance between two millisecond clocks on the same machine.
const ROUNDING_TOLERANCE_MS: u64 = 5;

pub(super) fn violations(history: &History) -> Vec<String> {
    history.minorities.iter().flat_map(|minority| minority_violations(history, minority)).collect()
}

fn minority_violations(history: &History, minority: &Minority) -> Vec<String> {
    let Minority { node, from, until, unready, asked: minority_request } = minority;
    let mut problems: Vec<String> = minority_request
        .iter()
        .filter_map(|minority_request| wrong_response(minority, minority_request))
        .collect();
    problems.extend(client_violations(history, *from, *until));
    let span = until - from;
    let late = unready.map_or(span, |at| at.saturating_sub(*from));
    if late > UNREADY_DEADLINE_MS {
        problems.push(format!(
            "{node} had no quorum for {span} ms, and reported ready for {late} ms of that"
        ));
    }
    for what in [RequestKind::Fresh, RequestKind::Write, RequestKind::Stale] {
        if span > REJECT_DEADLINE_MS
            && !minority_request.iter().any(|minority_request| minority_request.what == what)
        {
            problems.push(format!(
                "{node} had no quorum for {span} ms, and responded to no {what:?} request"
            ));
        }
    }
    problems
}

fn wrong_response(minority: &Minority, minority_request: &MinorityRequest) -> Option<String> {
    let MinorityRequest { what, at, answered: responded, status, age } = minority_request;
    let alone = at.saturating_sub(minority.from);
    let right = match what {
        RequestKind::Fresh | RequestKind::Write => *status == 503,
        RequestKind::Stale => {
            *status == 200 && age.is_some_and(|age| age + ROUNDING_TOLERANCE_MS >= alone)
        }
    };
    (!right && responded <= &minority.until).then(|| {
        format!(
            "{} had no quorum for {alone} ms when it got a {what:?} request at {at} ms: status {status}, age {age:?}",
            minority.node
        )
    })
}

/// Finds client operations that succeeded while there was no quorum.
fn client_violations(history: &History, from: u64, until: u64) -> Vec<String> {
    let within =
        |minority_request: u64, responded: u64| minority_request > from && responded < until;
    let reads = history.reads.iter().filter(|read| within(read.asked, read.answered));
    let writes = history.writes.iter();
    let written =
        writes.filter(|write| write.acknowledged.is_some_and(|at| within(write.asked, at)));
    let reported = |what: &str, id: &str, at: u64| {
        format!(
            "{what} of {id} at {at} ms succeeded, although there was no quorum from {from} to {until} ms"
        )
    };
    let reads = reads.map(|read| reported("a read", &read.id, read.asked));
    reads.chain(written.map(|write| reported("a write", &write.id, write.asked))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    fn minority_request(what: RequestKind, status: u16, age: Option<u64>) -> MinorityRequest {
        MinorityRequest { what, at: 2_500, answered: 2_600, status, age }
    }

    fn history_without_quorum() -> History {
        let minority_request = vec![
            minority_request(RequestKind::Fresh, 503, None),
            minority_request(RequestKind::Write, 503, None),
            minority_request(RequestKind::Stale, 200, Some(1_510)),
        ];
        let node = "n1".to_owned();
        let minority = Minority {
            node,
            from: 1_000,
            until: 4_800,
            unready: Some(1_900),
            asked: minority_request,
        };
        History { minorities: vec![minority], ..valid_history() }
    }

    #[test]
    fn response_that_needs_a_quorum_is_detected() {
        assert_eq!(violations(&history_without_quorum()), Vec::<String>::new());
        for (n, status, age) in [(0, 200, None), (1, 200, None), (2, 200, None), (2, 200, Some(9))]
        {
            let mut history = history_without_quorum();
            let response = &mut history.minorities[0].asked[n];
            (response.status, response.age) = (status, age);
            assert_eq!(violations(&history).len(), 1, "{n} {status} {age:?}");
        }
    }

    #[test]
    fn client_success_without_a_quorum_is_detected() {
        let mut history = history_without_quorum();
        history.writes[1].asked = 1_200;
        history.writes[1].acknowledged = Some(1_300);
        history.reads[0].asked = 1_200;
        history.reads[0].answered = 1_300;
        assert_eq!(violations(&history).len(), 2);
    }

    #[test]
    fn node_that_stays_ready_or_does_not_respond_is_detected() {
        let mut history = history_without_quorum();
        history.minorities[0].unready = None;
        history.minorities[0].asked.remove(0);
        assert_eq!(violations(&history).len(), 2);
    }
}
