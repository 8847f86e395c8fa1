//! Checks and sources on a simulated cluster, whose leader is n0.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use client::{Phase, ProbeError};
use futures_util::future::{BoxFuture, FutureExt};
use kit::{CheckKind, Idle, Probe, ProbeResult, descriptions};
use model::{
    Kinds, Metrics, Millis, Miss, NodeId, Outcome, ResourceId, attempt::Timing, kind::Kind,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    confirm::ConfirmedProbe,
    moving_source::MovingSource,
    peers::{Peers, Place, with_note},
    reachability::outcome_of,
};
use Sees::{Balancer, Dead, Error, NoPort, NoRoute, Part, Stall, Timeout, Up};

pub(crate) const CHECKS: &[CheckKind] = &[
    checks::host::KIND,
    checks::http::KIND,
    checks::push::KIND,
    checks::exec::KIND,
    hub::KIND,
    source_docker::KIND,
];
const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);
pub(crate) const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);

const TIMEOUT: Duration = Duration::from_secs(3);
const TARGET: &str = "192.0.2.1:80";
const FROM_ALL: &str = "timed out; tried from n0 (eu), n1 (us), n2 (ap)";

/// The result of a node's attempt.
#[derive(Clone, Copy)]
enum Sees {
    Up,
    Error,
    Timeout,
    NoRoute,
    NoPort,
    Stall,
    /// The next backend of a balancer that all nodes share.
    Balancer,
    /// A source misses targets that other nodes reach.
    Part,
    Dead,
}

#[derive(Clone, Default)]
struct Cluster {
    nodes: Arc<Mutex<Vec<Sees>>>,
    attempts: Arc<Mutex<usize>>,
    defers: bool,
    /// True if the latest result was a failure, so that the next would change the health.
    is_failing: Arc<Mutex<bool>>,
    /// For each backend in turn, true if it is up.
    backends: Arc<Mutex<VecDeque<bool>>>,
}

fn place(index: usize) -> Place {
    let region = ["eu", "us", "ap"][index].to_owned();
    Place { node: NodeId(index as u64), name: format!("n{index}"), region }
}

impl Peers for Cluster {
    fn here(&self) -> Option<Place> {
        Some(place(0))
    }

    fn others(&self) -> Vec<Place> {
        (1..self.nodes.lock().len()).map(place).collect()
    }

    fn check(&self, node: NodeId) -> BoxFuture<'_, Option<ProbeResult>> {
        async move {
            *self.attempts.lock() += 1;
            let sees = self.nodes.lock()[usize::try_from(node.0).unwrap()];
            let outcome = match sees {
                Up => Outcome::passed(),
                Error => Outcome::critical("status 500: the database is unreachable"),
                Timeout => return Some(sleep(TIMEOUT).map(|()| timed_out()).await),
                NoRoute | NoPort => {
                    let reason =
                        if matches!(sees, NoRoute) { Miss::NoRoute } else { Miss::Resources };
                    return Some(ProbeResult::Missed { reason, detail: String::new() });
                }
                Stall => {
                    let timeout = Millis::of(TIMEOUT);
                    let timing = Timing {
                        timeout,
                        extension: Millis(0),
                        took: timeout,
                        stalled: Millis(400),
                    };
                    return Some(timed_out().timed(timing));
                }
                Balancer => {
                    let mut backends = self.backends.lock();
                    let is_up = backends[0];
                    backends.rotate_left(1);
                    if !is_up {
                        let closed = ProbeError::closed(Phase::Waiting, TARGET);
                        return Some(connection_failure(closed, "reset"));
                    }
                    Outcome::passed()
                }
                Part => {
                    let metrics = Metrics::default().with(kit::source::REACHED_ELSEWHERE, 1.0);
                    return Some(ProbeResult::Concluded { outcome: Outcome::passed(), metrics });
                }
                Dead => return None,
            };
            Some(ProbeResult::Concluded { outcome, metrics: Metrics::default() })
        }
        .boxed()
    }

    fn is_out_of_time(&self, _: Duration) -> bool {
        self.defers
    }

    fn tolerates_a_failure(&self) -> bool {
        !*self.is_failing.lock()
    }
}

impl Cluster {
    async fn slot(&self, probe: &dyn Probe, nodes: &[Sees]) -> Option<Outcome> {
        *self.nodes.lock() = nodes.to_vec();
        *self.attempts.lock() = 0;
        let local = self.check(NodeId(0)).map(Option::unwrap).boxed();
        let outcome = outcome_of(&probe.with_peers(local).await).cloned();
        *self.is_failing.lock() = outcome.as_ref().is_some_and(|outcome| !outcome.is_passed());
        outcome
    }
}

fn connection_failure(error: ProbeError, reason: &str) -> ProbeResult {
    kit::conclude(Err(error.map_reason(|_| reason.to_owned())), Metrics::default())
}

fn timed_out() -> ProbeResult {
    connection_failure(ProbeError::timed_out(Phase::Waiting, TARGET), "timed out")
}

fn unused() -> Arc<dyn Probe> {
    Arc::new(Idle { reason: Miss::NoProber, detail: String::new() })
}

fn passed(message: &str) -> Option<Outcome> {
    Some(Outcome::Passed { message: message.to_owned() })
}

fn failed(reason: &str) -> Option<Outcome> {
    Some(Outcome::critical(reason))
}

#[tokio::test(start_paused = true)]
async fn semantics_21_a_connection_failure_counts_only_if_no_node_reaches_the_target() {
    for (nodes, expected) in [
        (&[Timeout, Timeout, Up][..], passed("checked from n2 (ap), unreachable from n0 (eu)")),
        (
            &[NoRoute, Error, Dead],
            failed(
                "status 500: the database is unreachable; checked from n1 (us), unreachable from n0 (eu)",
            ),
        ),
        (&[Error, Up, Up], failed("status 500: the database is unreachable")),
        (&[Timeout, Timeout, Timeout], failed(FROM_ALL)),
        (&[NoRoute, Timeout, Timeout], failed(FROM_ALL)),
        (&[Stall, Timeout, Timeout], failed(FROM_ALL)),
        (&[NoPort, Timeout, Up], passed("checked from n2 (ap), unreachable from n0 (eu)")),
        (&[NoPort, Timeout, Timeout], failed(FROM_ALL)),
        (&[Timeout, Dead, Dead], failed("timed out; tried from n0 (eu)")),
        (&[NoRoute, NoRoute, Dead], None),
        (&[Timeout], failed("timed out")),
    ] {
        let cluster = Cluster::default();
        let probe = ConfirmedProbe::new(unused(), cluster.clone());
        for _ in 0..3 {
            assert_eq!(cluster.slot(&probe, nodes).await, expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_check_follows_the_node_that_reaches_its_target_and_warns_meanwhile() {
    let cluster = Cluster::default();
    let probe = ConfirmedProbe::new(unused(), cluster.clone());
    let id = ResourceId::from_natural("endpoint:shop");
    for (nodes, node) in [([Timeout, Up, Timeout], 1), ([Timeout, Dead, Up], 2)] {
        assert!(cluster.slot(&probe, &nodes).await.unwrap().is_passed());
        assert_eq!(probe.moved_to(), Some(NodeId(node)));
        assert_eq!(probe.problem(&id).unwrap().labels["region"], "eu");
    }
    for _ in 0..2 {
        assert_eq!(cluster.slot(&probe, &[Up, Up, Up]).await, passed(""));
    }
    assert!(probe.problem(&id).is_none());
    assert_eq!(*cluster.attempts.lock(), 1);
}

#[tokio::test(start_paused = true)]
async fn confirmation_within_the_retries_takes_no_time_and_few_attempts() {
    let cluster = Cluster { defers: true, ..Cluster::default() };
    let probe = ConfirmedProbe::new(unused(), cluster.clone());
    let began = Instant::now();
    for (reason, attempts) in [("timed out", 1), (FROM_ALL, 3), (FROM_ALL, 2)] {
        assert_eq!(cluster.slot(&probe, &[Timeout; 3]).await, failed(reason));
        assert_eq!(*cluster.attempts.lock(), attempts);
    }
    assert_eq!(began.elapsed(), 3 * TIMEOUT);
    assert!(cluster.slot(&probe, &[Timeout, Timeout, Up]).await.unwrap().is_passed());
}

#[tokio::test(start_paused = true)]
async fn semantics_21_a_balancer_with_dead_backends_fails_as_it_does_from_one_node() {
    for (leader, backends) in [
        (Balancer, &[false, false, true][..]),
        (Balancer, &[false, false, true, true]),
        (Balancer, &[false, false, false, true, true]),
        (NoPort, &[false, false, true]),
    ] {
        let cluster = Cluster::default();
        cluster.backends.lock().extend(backends);
        let probe = ConfirmedProbe::new(unused(), cluster.clone());
        let mut passes = Vec::new();
        for _ in 0..10 {
            let outcome = cluster.slot(&probe, &[leader, Balancer, Balancer]).await;
            passes.push(outcome.unwrap().is_passed());
            assert!(matches!(leader, NoPort) || probe.moved_to().is_none(), "{backends:?}");
        }
        assert!(passes.windows(2).any(|two| two == [false, false]), "{backends:?}: {passes:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn semantics_21_a_flapping_uplink_fails_no_check() {
    let cluster = Cluster::default();
    let probe = ConfirmedProbe::new(unused(), cluster.clone());
    for leader in [Timeout, Timeout, Up].repeat(10) {
        assert!(cluster.slot(&probe, &[leader, Up, Up]).await.unwrap().is_passed());
    }
}

#[test]
fn a_long_reason_leaves_room_for_the_note() {
    let result = kit::conclude(Ok(Outcome::critical("ü".repeat(200))), Metrics::default());
    let expected = format!("{}; n1 or", "ü".repeat(146));
    assert_eq!(outcome_of(&with_note(result, "n1 or")).cloned(), failed(&expected));
}

#[tokio::test(start_paused = true)]
async fn a_source_runs_on_one_node_and_fails_only_after_all_have_tried() {
    let cluster = Cluster::default();
    let run_here = Arc::new(Mutex::new(CancellationToken::new()));
    let latest = Arc::clone(&run_here);
    let start_here = Box::new(move || {
        *latest.lock() = CancellationToken::new();
        latest.lock().clone().drop_guard()
    });
    let source = MovingSource::start(unused(), start_here, cluster.clone());
    let moved = passed("moved to n2 (ap) after a connection failure");
    for expected in [None, moved.clone()] {
        assert_eq!(cluster.slot(&source, &[Timeout, Dead, Up]).await, expected);
        assert!(run_here.lock().is_cancelled());
    }
    let problems = source.problems(&ResourceId::from_natural("source:prod"));
    assert_eq!(problems, [], "a restart of the API looks the same");
    for expected in [None, None, failed(FROM_ALL), failed(FROM_ALL)] {
        assert_eq!(cluster.slot(&source, &[Timeout; 3]).await, expected);
    }
    assert_eq!(cluster.slot(&source, &[Up; 3]).await, moved);
    for expected in [None, passed("")] {
        assert_eq!(cluster.slot(&source, &[Up, Up, Dead]).await, expected);
        assert!(!run_here.lock().is_cancelled());
    }
}

#[tokio::test(start_paused = true)]
async fn a_source_leaves_a_node_that_misses_targets_and_settles_if_all_do() {
    let cluster = Cluster::default();
    let start_here = Box::new(|| CancellationToken::new().drop_guard());
    let source = MovingSource::start(unused(), start_here, cluster.clone());
    let id = ResourceId::from_natural("source:lan");
    for (nodes, node, left) in [([Part, Up, Up], 1, "eu"), ([Part; 3], 2, "us")] {
        for _ in 0..3 {
            cluster.slot(&source, &nodes).await;
            assert_eq!(source.moved_to(), Some(NodeId(node)));
            assert_eq!(source.problems(&id)[0].labels["region"], left);
        }
    }
    sleep(Duration::from_secs(900)).await;
    assert_eq!(source.problems(&id), []);
    cluster.slot(&source, &[Up, Part, Part]).await;
    assert_eq!(source.moved_to(), None);
}
