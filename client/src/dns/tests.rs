//! Tests of name resolution against well-behaved and faulty name servers.

mod servers;

use std::{net::SocketAddr, time::Duration};

use hickory_proto::{
    op::ResponseCode,
    rr::RecordType::{A, AAAA},
};
use model::Miss;
use tokio::time::Instant;

use self::servers::{BROKEN, EMPTY, MockAnswer, NO_NAME, raw_server, server, tcp_server};
use super::{Loaded, Resolver, State};
use crate::{budget::Budget, error::ProbeError};

const TEST_TIMEOUT: Duration = Duration::from_secs(10);
const BRIEF: Duration = Duration::from_millis(300);

fn resolver(servers: &[SocketAddr], resolv_conf: &str) -> Resolver {
    Resolver::fixed(servers, "", &format!("search .\n{resolv_conf}"))
}

async fn resolve(resolver: &Resolver, name: &str) -> Result<Vec<String>, ProbeError> {
    resolve_within(resolver, name, TEST_TIMEOUT).await
}

async fn resolve_within(
    resolver: &Resolver,
    name: &str,
    time: Duration,
) -> Result<Vec<String>, ProbeError> {
    let mut addresses = resolver.addresses(name, Budget::until(Instant::now() + time)).await?;
    let mut found = Vec::new();
    while let Some(address) = addresses.next().await {
        found.push(address.to_string());
    }
    Ok(found)
}

fn found(addresses: &[&str]) -> Result<Vec<String>, ProbeError> {
    Ok(addresses.iter().map(ToString::to_string).collect())
}

fn is_miss(result: &Result<Vec<String>, ProbeError>) -> bool {
    matches!(result, Err(ProbeError::Missed { reason: Miss::Resolver, .. }))
}

#[tokio::test]
async fn both_families_are_found_in_turn_and_ipv4_comes_first() {
    let server = server(|name, kind| match (name, kind) {
        ("shop.example.", A) => MockAnswer::V4(1),
        ("shop.example.", AAAA) => MockAnswer::V6(1),
        _ => NO_NAME,
    })
    .await;
    let found_here = resolve(&resolver(&[server], ""), "shop.example").await;
    assert_eq!(found_here, found(&["127.0.0.1", "::1"]));
    let without = resolve(&resolver(&[server], "options no-aaaa"), "shop.example").await;
    assert_eq!(without, found(&["127.0.0.1"]));
}

#[tokio::test]
async fn one_familys_silence_does_not_hold_up_the_other() {
    let server =
        server(|_, kind| if kind == A { MockAnswer::V4(1) } else { MockAnswer::Nothing }).await;
    let resolver = resolver(&[server], "");
    let budget = Budget::until(Instant::now() + BRIEF);
    let mut found = resolver.addresses("shop.example", budget).await.expect("there is one");
    assert!(budget.remaining() > Duration::ZERO);
    assert_eq!(found.next().await.map(|address| address.to_string()), Some("127.0.0.1".into()));
}

#[tokio::test]
async fn semantics_4_negative_answer_is_a_failure_and_a_server_error_is_a_miss() {
    let server = server(|name, kind| match (name, kind) {
        ("empty.example.", _) | ("half.example.", A) => EMPTY,
        ("half.example." | "broken.example.", _) => BROKEN,
        _ => NO_NAME,
    })
    .await;
    let resolver = resolver(&[server], "");
    for (name, reason) in [
        ("gone.example", "NXDOMAIN: gone.example does not exist"),
        ("müller.example", "NXDOMAIN: müller.example does not exist"),
        ("empty.example", "empty.example has no address"),
    ] {
        assert_eq!(resolve(&resolver, name).await, Err(ProbeError::no_address(reason)));
    }
    let invalid = ProbeError::failed("a b is not a valid DNS name");
    assert_eq!(resolve(&resolver, "a b").await, Err(invalid));
    assert!(is_miss(&resolve(&resolver, "broken.example").await));
    assert!(is_miss(&resolve(&resolver, "half.example").await));
}

#[tokio::test]
async fn semantics_4_a_broken_candidate_is_not_hidden_by_the_search_list() {
    let server = server(|name, kind| match (name, kind) {
        ("shop.example.", _) => BROKEN,
        ("db.corp.example.", A) => MockAnswer::V4(9),
        _ => NO_NAME,
    })
    .await;
    let resolver = Resolver::fixed(&[server], "", "search lab.example corp.example");
    assert!(is_miss(&resolve(&resolver, "shop.example").await));
    assert_eq!(resolve(&resolver, "db").await, found(&["127.0.0.9"]));
    assert_eq!(
        resolve(&resolver, "db.").await,
        Err(ProbeError::no_address("NXDOMAIN: db. does not exist"))
    );
}

#[tokio::test]
async fn names_that_this_host_knows_need_no_server() {
    let resolver = Resolver::fixed(&[], "127.0.0.7 shop\nfe80::1%lo printer\n", "");
    assert_eq!(resolve(&resolver, "shop").await, found(&["127.0.0.7"]));
    assert_eq!(resolve(&resolver, "printer").await, found(&["fe80::1%lo"]));
    for name in ["localhost", "web.localhost"] {
        assert_eq!(resolve(&resolver, name).await, found(&["127.0.0.1", "::1"]));
    }
    assert!(is_miss(&resolve(&resolver, "other").await));
}

#[tokio::test]
async fn a_server_that_is_slow_once_is_not_silent() {
    let first = server(|name, kind| match (name, kind) {
        ("db.example.", A) => {
            MockAnswer::Later(Duration::from_millis(150), Box::new(MockAnswer::V4(9)))
        }
        ("db.example.", _) => MockAnswer::Later(Duration::from_millis(150), Box::new(EMPTY)),
        _ => NO_NAME,
    })
    .await;
    let second = server(|_, _| NO_NAME).await;
    for time in [BRIEF, TEST_TIMEOUT] {
        let resolver = resolver(&[first, second], "");
        assert_eq!(resolve_within(&resolver, "db.example", time).await, found(&["127.0.0.9"]));
    }
}

#[tokio::test]
async fn next_server_is_queried_after_a_timeout_or_an_error() {
    let second = server(|_, kind| if kind == A { MockAnswer::V4(9) } else { EMPTY }).await;
    for mock_answer in [MockAnswer::Nothing, BROKEN, MockAnswer::Code(ResponseCode::Refused)] {
        let first = server(move |_, _| mock_answer.clone()).await;
        let resolver = resolver(&[first, second], "");
        let found_here = resolve_within(&resolver, "db.example", 3 * BRIEF).await;
        assert_eq!(found_here, found(&["127.0.0.9"]));
    }
}

#[tokio::test]
async fn fallback_nxdomain_is_trusted_once_the_primary_is_unresponsive() {
    let silent = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(true));
    let is_silent = std::sync::Arc::clone(&silent);
    let first = server(move |_, kind| {
        let is_silent = is_silent.load(std::sync::atomic::Ordering::Relaxed);
        if is_silent {
            MockAnswer::Nothing
        } else if kind == A {
            MockAnswer::V4(9)
        } else {
            EMPTY
        }
    })
    .await;
    let second = server(|_, _| NO_NAME).await;
    let resolver = resolver(&[first, second], "options timeout:1");
    assert!(is_miss(&resolve_within(&resolver, "db.example", BRIEF).await));
    let until = |expected: Result<Vec<String>, ProbeError>| {
        let resolver = &resolver;
        let polling = async move {
            while resolve_within(resolver, "db.example", BRIEF).await != expected {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, polling)
    };
    until(Err(ProbeError::no_address("NXDOMAIN: db.example does not exist")))
        .await
        .expect("the first server is marked unresponsive");
    silent.store(false, std::sync::atomic::Ordering::Relaxed);
    until(found(&["127.0.0.9"])).await.expect("the first server is used again");
}

#[tokio::test]
async fn positive_and_negative_answers_are_cached_for_their_ttl() {
    let requested = std::sync::Arc::new(std::sync::atomic::AtomicU32::new(0));
    let count = std::sync::Arc::clone(&requested);
    let server = server(move |name, _| {
        count.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        match name {
            "brief.example." => MockAnswer::Brief(9),
            "shop.example." => MockAnswer::V4(9),
            "gone.example." => MockAnswer::GoneFor(900),
            _ => NO_NAME,
        }
    })
    .await;
    let resolver = resolver(&[server], "options no-aaaa");
    for (name, times) in
        [("shop.example", 1), ("gone.example", 1), ("brief.example", 3), ("other.example", 3)]
    {
        requested.store(0, std::sync::atomic::Ordering::Relaxed);
        for _ in 0..3 {
            resolve(&resolver, name).await.ok();
        }
        assert_eq!(requested.load(std::sync::atomic::Ordering::Relaxed), times, "{name}");
    }
}

#[tokio::test]
async fn query_falls_back_from_edns() {
    for rejection in [MockAnswer::Code(ResponseCode::FormErr), MockAnswer::Nothing] {
        let server = raw_server(move |requested| {
            match (&requested.edns, requested.queries[0].query_type()) {
                (Some(_), _) => rejection.clone(),
                (None, A) => MockAnswer::V4(9),
                (None, _) => EMPTY,
            }
        })
        .await;
        let resolver = resolver(&[server], "options edns0");
        assert_eq!(resolve(&resolver, "shop.example").await, found(&["127.0.0.9"]));
    }
}

#[tokio::test]
async fn use_vc_option_queries_over_tcp_only() {
    let server = tcp_server(|_, kind| if kind == A { MockAnswer::V4(9) } else { EMPTY }).await;
    let over_tcp = resolver(&[server], "options use-vc");
    assert_eq!(resolve(&over_tcp, "shop.example").await, found(&["127.0.0.9"]));
    assert!(is_miss(&resolve_within(&resolver(&[server], ""), "shop.example", BRIEF).await));
}

#[tokio::test]
async fn srv_records_come_from_the_first_server_that_responds() {
    // Bound but not listening, so that connections are refused.
    let down = tokio::net::TcpSocket::new_v4().expect("a socket");
    down.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let server = tcp_server(|name, _| match name {
        "_node._tcp.example." => MockAnswer::Service(9100),
        "broken.example." => BROKEN,
        _ => NO_NAME,
    })
    .await;
    let budget = Budget::until(Instant::now() + TEST_TIMEOUT);
    let both = resolver(&[down.local_addr().expect("it is bound"), server], "");
    for name in ["_node._tcp.example.", "_node._tcp.example"] {
        assert_eq!(both.services(name, budget).await, Ok(vec![("a.example".to_owned(), 9100)]));
    }
    let one = resolver(&[server], "");
    assert_eq!(one.services("gone.example", budget).await, Ok(Vec::new()));
    assert!(one.services("broken.example", budget).await.is_err());
}

#[tokio::test]
async fn rotate_option_alternates_servers() {
    let first = server(|_, _| MockAnswer::Brief(1)).await;
    let second = server(|_, _| MockAnswer::Brief(2)).await;
    let resolver = resolver(&[first, second], "options rotate no-aaaa");
    let one = resolve(&resolver, "shop.example").await;
    let other = resolve(&resolver, "shop.example").await;
    assert_eq!([one, other], [found(&["127.0.0.1"]), found(&["127.0.0.2"])]);
}

#[tokio::test]
async fn files_that_could_not_be_read_are_read_again_although_they_have_not_changed() {
    let error = "cannot read it".to_owned();
    let state = std::sync::Arc::new(State::new(Err(error.clone()), Err(error)));
    let failed = Loaded { checked_at: Instant::now(), stamps: [None; 2], state };
    assert!(failed.is_outdated([None; 2]));
}
