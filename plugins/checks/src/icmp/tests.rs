//! Tests of ICMP checks and their TCP fallback against this host.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use client::{Budget, ProbeError};
use futures_util::future::join_all;
use model::{Miss, Outcome, Severity, kind::open, spec::Origin};
use serde_json::json;
use tokio::time::Instant;

use super::{
    EchoSockets, IcmpCheck, IcmpProbe,
    fallback::tcp_ping_ports,
    series::{PingStats, Reply},
};
use crate::testing::{
    TEST_TIMEOUT, assert_passed, closed_port, metric, probes, run_check_within, serve, shared, spec,
};

/// Budget for replies that are ready immediately.
const BRIEF: Duration = Duration::from_millis(100);
const HERE: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 0);

fn budget(time: Duration) -> Budget {
    Budget::until(Instant::now() + time)
}

#[tokio::test]
async fn localhost_replies_to_echo_or_over_tcp() {
    let result =
        run_check_within(&probes(), json!({"icmp": {"host": "127.0.0.1"}}), TEST_TIMEOUT).await;
    assert_passed(&result);
    assert_eq!(metric(&result, "loss_percent"), Some(0.0));
    assert!(metric(&result, "rtt_avg_ms").is_some_and(|ms| ms > 0.0));
    assert!(metric(&result, "rtt_max_ms") >= metric(&result, "rtt_avg_ms"));
}

#[tokio::test]
async fn many_pingers_of_one_address_do_not_confuse_each_other() {
    let probes = probes();
    let check = || json!({"icmp": {"host": "127.0.0.1", "count": 3}});
    let findings =
        join_all((0..20).map(|_| run_check_within(&probes, check(), TEST_TIMEOUT))).await;
    for result in findings {
        assert_passed(&result);
        assert_eq!(metric(&result, "loss_percent"), Some(0.0));
    }
}

#[tokio::test]
async fn a_refused_connection_is_a_sign_of_life() {
    let rejected = closed_port().await;
    let open = serve(|stream| async { drop(stream) }).await;
    for ports in [&[rejected.port()][..], &[open.port()]] {
        let ping_stats =
            tcp_ping_ports(HERE, 3, budget(TEST_TIMEOUT), ports).await.expect("it lives");
        assert_eq!((ping_stats.received(), ping_stats.loss_percent()), (3, 0.0));
    }
}

#[tokio::test]
async fn semantics_4_no_response_to_the_tcp_fallback_is_a_miss() {
    let nobody = tcp_ping_ports(HERE, 2, budget(Duration::from_millis(50)), &[]).await;
    let Err(ProbeError::Missed { reason: Miss::Permission, detail }) = nobody.map(|_| ()) else {
        panic!("no port was tried, so the result must be a miss");
    };
    assert!(detail.contains("CAP_NET_RAW"), "{detail}");
}

#[tokio::test]
async fn loss_is_the_share_of_requests_without_a_reply() {
    let replies = [Reply::After(Duration::from_millis(2)), Reply::Lost, Reply::Lost];
    let requests = replies.into_iter().map(|reply| std::future::ready(Ok(reply))).collect();
    let ping_stats = PingStats::run(requests, budget(BRIEF)).await.expect("one got a reply");
    assert!((ping_stats.loss_percent() - 66.666).abs() < 0.001);
    let expected = Duration::from_millis(2);
    assert_eq!(ping_stats.round_trips(), Some((expected, expected)));
}

#[tokio::test]
async fn semantics_4_requests_with_a_local_error_are_not_counted() {
    let error = || Err(ProbeError::missed(Miss::NoRoute, "no route"));
    let none = vec![std::future::ready(error()), std::future::ready(Ok(Reply::Lost))];
    assert_eq!(PingStats::run(none, budget(BRIEF)).await.err(), error().map(|_: Reply| ()).err());
    let responded = Ok(Reply::After(Duration::from_millis(1)));
    let some = vec![std::future::ready(error()), std::future::ready(responded)];
    let ping_stats = PingStats::run(some, budget(BRIEF)).await.expect("one got a reply");
    assert_eq!((ping_stats.sent, ping_stats.received(), ping_stats.loss_percent()), (1, 1, 0.0));
    assert!(ping_stats.local_error.is_some());
}

#[test]
fn reason_reports_the_loss_or_the_routers_error() {
    let probe = probe(3, 30.0);
    for (ping_stats, expected) in [
        (series(0, None), "no reply to 3 echo requests (127.0.0.1)"),
        (series(2, None), "1 of 3 echo requests were lost (127.0.0.1)"),
        (series(0, Some("host unreachable: 127.0.0.1")), "host unreachable: 127.0.0.1"),
        (series(1, Some("host unreachable")), "2 of 3 echo requests were lost (127.0.0.1)"),
    ] {
        assert_eq!(probe.check_loss(&ping_stats, HERE).unwrap_err().into_detail(), expected);
    }
    assert_eq!(probe.check_loss(&series(3, None), HERE), Ok(()));
    let tolerant = self::probe(3, 40.0);
    assert_eq!(tolerant.check_loss(&series(2, None), HERE), Ok(()));
    // If some requests could not be sent, the loss may be local.
    let own = ProbeError::missed(Miss::Overload, "too many echo requests are waiting");
    let ping_stats = PingStats { local_error: Some(own.clone()), ..series(2, None) };
    assert_eq!(probe.check_loss(&ping_stats, HERE), Err(own));
    assert_eq!(tolerant.check_loss(&ping_stats, HERE), Ok(()));
}

#[test]
fn one_lost_packet_is_no_outage_unless_configured() {
    let warned = Some(Severity::Warning);
    let down = Some(Severity::Critical);
    for (declared, has_thresholds, by_answers) in [
        (None, false, [down, warned, None, None]),
        // With thresholds on the loss, only total loss fails the check.
        (None, true, [down, None, None, None]),
        (Some(0.0), false, [down, down, down, None]),
        (Some(40.0), true, [down, down, None, None]),
    ] {
        let mut icmp = json!({"host": "127.0.0.1"});
        if let Some(loss) = declared {
            icmp["max_loss_percent"] = json!(loss);
        }
        let check = open(&spec(&json!({"icmp": icmp})).check).expect("it is one");
        let both = (Arc::new(shared()), Arc::new(EchoSockets::new()));
        let probe = IcmpProbe::new(both, &check, Origin::Config, has_thresholds);
        for (responses, expected) in by_answers.into_iter().enumerate() {
            let severity = match probe.check_loss(&series(responses, None), HERE) {
                Ok(()) => None,
                Err(ProbeError::Failed { severity, .. }) => Some(severity),
                Err(missed) => panic!("{missed:?}"),
            };
            assert_eq!(severity, expected, "{declared:?} {has_thresholds} {responses}");
        }
    }
}

#[test]
fn next_address_is_tried_only_after_total_loss() {
    let probe = self::probe(3, 0.0);
    let verdict = |responded| probe.verdict(&series(responded, None), HERE, Outcome::passed());
    assert!(verdict(0).is_err(), "the next address may reply");
    assert!(verdict(1).is_ok_and(|verdict| verdict.is_err()), "the next one would hide the loss");
    assert_eq!(verdict(3), Ok(Ok(Outcome::passed())));
}

#[tokio::test]
async fn jitter_is_the_mean_difference_of_consecutive_round_trips() {
    let replies = [3, 1, 5].map(|ms| Reply::After(Duration::from_millis(ms)));
    let requests = replies.into_iter().map(|reply| std::future::ready(Ok(reply))).collect();
    let three = PingStats::run(requests, budget(BRIEF)).await.expect("all got a reply");
    assert_eq!(three.jitter(), Some(Duration::from_millis(3)));
    assert_eq!(series(1, None).jitter(), None);
}

fn series(responded: usize, rejection: Option<&str>) -> PingStats {
    PingStats {
        sent: 3,
        times: vec![Duration::from_millis(1); responded],
        unreachable_reason: rejection.map(str::to_owned),
        local_error: None,
    }
}

fn probe(count: u16, max_loss_percent: f64) -> IcmpProbe {
    let host = "127.0.0.1".to_owned();
    let check = IcmpCheck { host, count, max_loss_percent: Some(max_loss_percent) };
    IcmpProbe::new(
        (Arc::new(shared()), Arc::new(EchoSockets::new())),
        &check,
        Origin::Config,
        false,
    )
}
