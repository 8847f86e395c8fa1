//! The outcomes of a call, and calls between versions whose messages differ.

use std::future::{pending, ready};

use serde::Deserialize;

use super::*;
use crate::simulation::{Cluster, run};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const CALLEE: NodeId = NODES[1];
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Older {
    count: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Newer {
    count: u32,
    #[serde(default)]
    note: Option<String>,
}

/// Runs a test with the calling node and with [`CALLEE`].
fn with_two_nodes(test: impl AsyncFnOnce(Shards, Shards)) {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        test(cluster.node(NODES[0]), cluster.node(CALLEE)).await;
    });
}

#[test]
fn a_call_to_an_unreachable_or_starting_node_is_not_sent() {
    with_two_nodes(async |caller, _| {
        let call = PeerCall::<(), ()>::json("any");
        for node in [NodeId(9), CALLEE] {
            let outcome = call.call(&caller, node, &(), TIMEOUT).await;
            assert!(matches!(outcome, Err(PeerCallError::NotSent(_))), "{node}: {outcome:?}");
        }
    });
}

#[test]
fn the_outcome_is_unknown_once_the_handler_has_started() {
    with_two_nodes(async |caller, callee| {
        PeerCall::<(), u32>::json("hangs").register(&callee, (), |(), (), _| pending());
        let fail = |(), (), _| ready(Err("the disk is full".to_owned()));
        PeerCall::<(), u32>::json("fails").register(&callee, (), fail);
        PeerCall::<(), bool>::json("differs").register(&callee, (), |(), (), _| ready(Ok(true)));
        for (name, reason) in
            [("hangs", "did not respond"), ("fails", "disk is full"), ("differs", "cannot decode")]
        {
            let outcome = PeerCall::<(), u32>::json(name).call(&caller, CALLEE, &(), TIMEOUT).await;
            let Err(PeerCallError::Unknown(text)) = outcome else { panic!("{name}: {outcome:?}") };
            assert!(text.contains(reason), "{text}");
        }
    });
}

#[test]
fn an_unknown_name_or_request_is_unsupported() {
    with_two_nodes(async |caller, callee| {
        PeerCall::<bool, ()>::json("differs").register(&callee, (), |(), _, _| ready(Ok(())));
        for name in ["newer", "differs"] {
            let outcome = PeerCall::<u32, ()>::json(name).call(&caller, CALLEE, &7, TIMEOUT).await;
            assert!(matches!(outcome, Err(PeerCallError::Unsupported(_))), "{name}: {outcome:?}");
        }
    });
}

#[test]
fn an_older_handler_ignores_a_new_field_and_its_response_has_the_default() {
    with_two_nodes(async |caller, callee| {
        let versions: [(PeerCall<Older, Older>, PeerCall<Newer, Newer>); 2] = [
            (PeerCall::json("text"), PeerCall::json("text")),
            (PeerCall::postcard("binary"), PeerCall::postcard("binary")),
        ];
        for (older, newer) in versions {
            older.register(&callee, (), |(), request, _| ready(Ok(request)));
            let request = Newer { count: 7, note: Some("new".to_owned()) };
            let response = newer.call(&caller, CALLEE, &request, TIMEOUT).await;
            assert_eq!(response, Ok(Newer { count: 7, note: None }));
        }
    });
}

#[test]
fn an_older_caller_ignores_a_new_field_and_its_request_has_the_default() {
    with_two_nodes(async |caller, callee| {
        let versions: [(PeerCall<Older, Older>, PeerCall<Newer, Newer>); 2] = [
            (PeerCall::json("text"), PeerCall::json("text")),
            (PeerCall::postcard("binary"), PeerCall::postcard("binary")),
        ];
        for (older, newer) in versions {
            newer.register_on(Handle::current(), &callee, (), |(), request, _| {
                assert_eq!(request, Newer { count: 7, note: None });
                ready(Ok(Newer { count: 8, note: Some("new".to_owned()) }))
            });
            let response = older.call(&caller, CALLEE, &Older { count: 7 }, TIMEOUT).await;
            assert_eq!(response, Ok(Older { count: 8 }));
        }
    });
}

#[test]
fn an_empty_request_can_gain_its_first_field() {
    with_two_nodes(async |caller, callee| {
        let newer = PeerCall::<Older, Older>::json_response("poll");
        newer.register(&callee, (), |(), request, _| ready(Ok(request)));
        let older = PeerCall::<(), Older>::json_response("poll");
        assert_eq!(older.call(&caller, CALLEE, &(), TIMEOUT).await, Ok(Older { count: 0 }));
    });
}
