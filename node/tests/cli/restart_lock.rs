//! Tests of `cluster wait-to-restart` against a node whose requests fail.

use serde_json::json;

use crate::support::{Canned, Server};

const COMMAND: [&str; 3] = ["cluster", "wait-to-restart", "n3"];

/// Starts a node that responds with these statuses, and then grants the lock.
fn grants_after(statuses: &[u16]) -> Server {
    let granted = Canned::json(&json!({"may_go": true, "reason": "all nodes are up"}));
    let responses = statuses.iter().copied().map(Canned::empty).chain([granted]);
    let path = "/api/v1/cluster/nodes/n3/turn";
    Server::start(responses.map(|response| (path.to_owned(), response)).collect())
}

#[test]
fn temporary_errors_do_not_end_the_wait() {
    let run = grants_after(&[503, 504]).run(&COMMAND);
    assert_eq!(run.code, 0, "{run:?}");
    assert!(run.stderr.contains("n3 may be stopped"), "{run:?}");
}

#[test]
fn rejections_and_lasting_errors_end_the_wait() {
    for statuses in [&[403][..], &[503; 5]] {
        let node = grants_after(statuses);
        let run = node.run(&COMMAND);
        assert_eq!((run.code, node.requests().len()), (1, statuses.len()), "{run:?}");
    }
}

#[test]
fn retries_stop_at_the_time_limit() {
    let run = grants_after(&[503; 2]).run(&[&COMMAND[..], &["--wait", "1s"]].concat());
    assert_eq!(run.code, 1, "{run:?}");
}

#[test]
fn lookup_of_the_local_node_is_retried() {
    let responses = [504, 403].map(|status| ("/api/v1/cluster".to_owned(), Canned::empty(status)));
    let node = Server::start(responses.into());
    let run = node.run(&["cluster", "wait-to-restart"]);
    assert_eq!((run.code, node.requests().len()), (1, 2), "{run:?}");
}
