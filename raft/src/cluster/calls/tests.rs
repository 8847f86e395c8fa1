//! Dispatch by name, and both directions between this version and earlier ones.

use std::{sync::Arc, time::Duration};

use model::NodeId;
use serde::Deserialize;
use tokio::time::Instant;

use super::{PeerCallError, legacy, outcome, request};
use crate::{
    cluster::{ClusterManager, node_rpc::NODE},
    group::peer::{PeerError, decode, encode},
    simulation::{Cluster, run},
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const TIME_LIMIT: Duration = Duration::from_millis(100);
/// The calls of version 0.2.0, with bodies as it sends them.
const RELEASED: [(&str, &[u8]); 4] = [
    (legacy::HOST_CHECK, br#"{"host":{"node":"cost"}}"#),
    (legacy::REGION_CHECK, br#"{"declared":{"check":{"tcp":{}},"name":"cost"}}"#),
    (legacy::COST, br#"{"cost":["account:declared",{}]}"#),
    (legacy::HISTORY, b"\0history\x03\x01\x07"),
];

/// `NodeRequest` of version 0.2.0, without the fields of the variants that these tests do not send.
#[derive(Debug, PartialEq, Deserialize)]
enum ReleasedRequest {
    Report,
    Finish,
    Change,
    Sinks,
    Examine { what: Vec<u8>, millis: u64 },
}

/// A message of protocol version 2 with an enum variant, a short byte string and further fields.
fn frame(variant: u8, bytes: &[u8], rest: &[u8]) -> Vec<u8> {
    let message = [&[variant, u8::try_from(bytes.len()).unwrap()], bytes, rest].concat();
    [&[2, u8::try_from(message.len()).unwrap(), 0, 0, 0], &message[..]].concat()
}

/// Registers a handler that responds with its name and the request body.
fn register_echo(node: &ClusterManager, name: &'static str) {
    node.handlers.register(
        name,
        Arc::new(move |body, deadline| {
            assert_eq!(deadline - Instant::now(), TIME_LIMIT);
            Box::pin(async move { Ok([name.as_bytes(), &body].concat()) })
        }),
    );
}

#[test]
fn a_call_reaches_the_handler_with_its_name() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let (caller, callee) = (cluster.node(NODES[0]), cluster.node(NODES[1]));
        // The body of a legacy call, which must not affect the dispatch.
        let body = RELEASED[2].1;
        let call = |name| {
            caller.manager().call_node(NODES[1], name, body.to_vec(), TIME_LIMIT, 9 * TIME_LIMIT)
        };
        for name in ["one", "two", legacy::COST] {
            register_echo(callee.manager(), name);
        }
        for name in ["one", "two", legacy::COST] {
            assert_eq!(call(name).await, Ok([name.as_bytes(), body].concat()));
        }
    });
}

#[test]
fn version_0_4_0_gets_a_failure_as_text() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let callee = cluster.node(NODES[1]);
        // The name, an empty body and the time limit.
        let request = frame(5, b"one", &[0, 100]);
        let call = || callee.handle_peer_request(NODES[0], NODE, &request);
        assert_eq!(call().await, Err("this node is starting".to_owned()));
        register_echo(callee.manager(), "two");
        assert!(call().await.unwrap_err().contains("no handler for the call `one`"));
        register_echo(callee.manager(), "one");
        assert_eq!(call().await, Ok(frame(3, b"one", &[])));
    });
}

fn rejected(detail: &str) -> PeerCallError {
    let rejection = PeerError::Rejected { node: NODES[1], detail: detail.to_owned() };
    outcome(NODES[1], "newer", Err(rejection), |_| "eu-1".to_owned()).unwrap_err()
}

#[test]
fn an_error_has_the_name_of_the_node() {
    assert_eq!(rejected("busy").to_string(), "node eu-1 rejected the request: busy");
}

#[test]
fn rejections_of_version_0_4_0_are_classified_unless_a_handler_passes_them_on() {
    let missing =
        "this node has no handler for the call `newer`; upgrade it if it runs an older version";
    let starting = "this node is starting";
    assert!(matches!(rejected(missing), PeerCallError::Unsupported(_)));
    assert!(matches!(rejected(starting), PeerCallError::NotSent(_)));
    for reason in [missing, starting] {
        let passed_on = format!("node 3 rejected the request: {reason}");
        assert!(matches!(rejected(&passed_on), PeerCallError::Unknown(_)), "{passed_on}");
    }
}

#[test]
fn unnamed_requests_of_version_0_2_0_are_served_in_its_encoding() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let callee = cluster.node(NODES[1]);
        for name in legacy::NAMES {
            register_echo(callee.manager(), name);
        }
        for (name, body) in RELEASED {
            let response =
                callee.handle_peer_request(NODES[0], NODE, &frame(4, body, &[100])).await;
            assert_eq!(response, Ok(frame(3, &[name.as_bytes(), body].concat(), &[])));
        }
    });
}

#[test]
fn version_0_2_0_reads_its_own_calls_and_rejects_newer_ones() {
    let read = |name, body: &[u8]| {
        decode::<ReleasedRequest>(&encode(&request(name, body.to_vec(), TIME_LIMIT), 0))
    };
    for (name, body) in RELEASED {
        let expected = ReleasedRequest::Examine { what: body.to_vec(), millis: 100 };
        assert_eq!(read(name, body), Ok(expected));
        let error = rejected(&read("newer", body).unwrap_err().to_string());
        assert!(matches!(error, PeerCallError::Unsupported(_)), "{error:?}");
    }
}
