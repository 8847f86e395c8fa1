//! Tests of NTP checks against mock servers.

use std::time::SystemTime;

use serde_json::json;

use super::*;
use crate::testing::{
    BRIEF, KINDS, TEST_TIMEOUT, assert_passed, decode, metric, miss, probes, reason, run_check,
    run_check_from, run_check_within, shared_with_policy, spec,
};

fn reply(origin: &[u8], received: u64, transmitted: u64) -> Vec<u8> {
    [&[0x24, 2][..], &[0; 22], origin, &received.to_be_bytes(), &transmitted.to_be_bytes()].concat()
}

/// Starts a server whose clock is a minute ahead. `edit` changes each reply.
async fn server(mut edit: impl FnMut(&mut Vec<u8>) + Send + 'static) -> String {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let mut request = [0; 48];
        while let Ok((_, client)) = socket.recv_from(&mut request).await {
            let now = packet::timestamp(SystemTime::now() + Duration::from_secs(60));
            let mut reply = reply(&request[40..], now, now);
            edit(&mut reply);
            socket.send_to(&reply, client).await.unwrap();
        }
    });
    address
}

#[tokio::test]
async fn offset_and_stratum_are_measured_and_limited() {
    let address = server(|_| {}).await;
    let result =
        run_check(json!({"ntp": {"address": address, "max_offset": "2m", "max_stratum": 2}})).await;
    assert_passed(&result);
    assert!((metric(&result, "offset_ms").unwrap() - 60_000.0).abs() < 5_000.0);
    let result = run_check(json!({"ntp": {"address": address, "max_offset": "1s"}})).await;
    assert!(reason(result).ends_with("ahead of the monitor's; the limit is 1s"));
    let result = run_check(json!({"ntp": {"address": address, "max_stratum": 1}})).await;
    assert_eq!(reason(result), "the server has stratum 2; the limit is 1");
}

#[tokio::test]
async fn unsynchronized_server_fails_but_a_rate_limit_is_a_miss() {
    let run = async |flags: u8, stratum: u8, code: &'static [u8; 4]| {
        let address = server(move |reply| {
            (reply[0], reply[1]) = (flags, stratum);
            reply[12..16].copy_from_slice(code);
        });
        let address = address.await;
        run_check(json!({"ntp": {"address": address}})).await
    };
    assert!(reason(run(0xe4, 2, b"LOCL").await).ends_with("is not synchronized"));
    assert!(reason(run(0x24, 16, b"INIT").await).ends_with("is not synchronized"));
    assert!(reason(run(0xe4, 0, b"DENY").await).ends_with("denies access"));
    assert!(miss(run(0xe4, 0, b"RATE").await).1.contains("raise `interval`"));
}

#[tokio::test]
async fn invalid_reply_is_ignored_and_the_request_is_retried() {
    let address = server(|reply| reply[24] ^= 1).await;
    let result = run_check_within(&probes(), json!({"ntp": {"address": address}}), BRIEF).await;
    assert!(reason(result).starts_with("timed out"));
    let mut length = 47;
    let address = server(move |reply| reply.truncate(std::mem::replace(&mut length, 48))).await;
    assert_passed(&run_check(json!({"ntp": {"address": address}})).await);
}

#[tokio::test]
async fn address_policy_applies() {
    let (address, node) =
        (server(|_| {}).await, kit::Probes::new(shared_with_policy(&[], &[]), &KINDS));
    let result =
        run_check_from(&node, Origin::Api, json!({"ntp": {"address": address}}), TEST_TIMEOUT)
            .await;
    assert!(miss(result).1.contains("`targets.allow`"));
}

#[test]
fn offset_is_correct_across_the_rollover_in_2036() {
    let (sent, reply) = (u64::from(u32::MAX) << 32, reply(&[0; 8], 5 << 32, 6 << 32));
    let sample = Sample::parse(&reply, 0, sent, Duration::from_secs(3)).unwrap();
    assert_eq!((sample.offset_ms, sample.delay_ms), (5_000.0, 2_000.0));
}

#[test]
fn port_defaults_to_123() {
    let check = |address| json!({"ntp": {"address": address}});
    assert_eq!(spec(&check("[::1]")).check.document()["address"], "[::1]:123");
    for address in ["::1", "ntp://time", "time:0"] {
        assert!(decode(&check(address)).is_err(), "{address}");
    }
}

#[test]
fn mutated_replies_cause_no_panic() {
    mutate::short("ntp_reply", 2_000, packet::fuzz);
}

#[tokio::test]
async fn root_distance_that_clients_reject_is_a_warning_unless_it_is_allowed() {
    // A root delay of 4 s and a root dispersion of 2 s.
    let address = server(|reply| reply[4..12].copy_from_slice(&[0, 4, 0, 0, 0, 2, 0, 0])).await;
    let result = run_check(json!({"ntp": {"address": address}})).await;
    assert!(reason(result).contains("root distance is 4000 ms"));
    for limit in ["5s", "0s"] {
        let check = json!({"ntp": {"address": address, "max_root_distance": limit}});
        assert_passed(&run_check(check).await);
    }
}
