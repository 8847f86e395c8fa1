//! Histories of three nodes.

use std::{
    panic::{catch_unwind, resume_unwind},
    thread,
    time::Duration,
};

use model::{NodeId, ShardId};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Cluster,
    history::{NODES, SHARDS, declare, has, history, read},
    random_in, run,
};
use crate::{
    base::error::ProposeError,
    fixture::{registration, spec},
    group::{Role, members::MembershipError},
    shards::Shards,
};

fn simulated<T>(history: impl Future<Output = T>) -> T {
    run(1, history)
}

#[test]
fn acknowledged_writes_reach_all_three_nodes() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        for number in 0..20 {
            let id = format!("r{number}");
            assert!(declare(&cluster, &id).await);
            assert!(
                read(&cluster, &id.parse().unwrap()).await,
                "all nodes serve reads without faults"
            );
        }
        cluster.settle().await;
        for node in NODES {
            let shards = cluster.node(node);
            for number in 0..20 {
                assert!(has(&shards, &format!("r{number}")).await, "r{number} on node {node}");
            }
        }
        cluster.close().await;
    });
}

#[test]
fn leadership_is_transferred_only_to_a_caught_up_voter() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        assert!(declare(&cluster, "r1").await);
        let group = Shards::group_number(ShardId::of(&"r1".parse().unwrap(), SHARDS));
        let leader = cluster.node(NODES[0]);
        let itself = leader.transfer(group, NODES[0]).await.unwrap_err();
        assert!(matches!(itself, MembershipError::NotCaughtUp { .. }), "{itself}");
        let stranger = leader.transfer(group, NodeId(9)).await.unwrap_err();
        assert!(stranger.to_string().contains("not a voter"), "{stranger}");
        let leaves = leader.set_voters(group, &NODES[1..].iter().copied().collect()).await;
        assert!(matches!(leaves, Err(MembershipError::IsLeader { .. })), "{leaves:?}");
        cluster.settle().await;
        leader.transfer(group, NODES[1]).await.unwrap();
        assert!(declare(&cluster, "r2").await, "the group still accepts writes");
        cluster.close().await;
    });
}

#[test]
fn a_leadership_transfer_costs_one_election() {
    simulated(async {
        let cluster = Cluster::of(&NODES, 1).await;
        let term = async |node: NodeId| {
            let mut role = cluster.node(node).role(ShardId(0));
            let led = timeout(Duration::from_secs(5), role.wait_for(Role::is_leader)).await;
            let led = led.expect("the target node becomes the leader").unwrap();
            let Role::Leader(leadership) = *led else {
                unreachable!("the wait ended with this role")
            };
            leadership.term.0
        };
        let mut previous = term(NODES[0]).await;
        for (from, to) in (0..300).map(|n| (NODES[n % 3], NODES[(n + 1) % 3])) {
            // Wait until the leases of previous leaders have expired.
            sleep(Duration::from_millis(random_in(1_000..1_300))).await;
            cluster.settle().await;
            cluster.node(from).transfer(Shards::group_number(ShardId(0)), to).await.unwrap();
            let now = term(to).await;
            assert_eq!(now, previous + 1, "one election for each transfer");
            previous = now;
        }
        cluster.close().await;
    });
}

#[test]
fn a_node_that_comes_back_has_all_entries_soon() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        for round in 0..10 {
            cluster.kill(NODES[2]).await;
            assert!(declare(&cluster, &format!("r{round}")).await);
            sleep(Duration::from_secs(5)).await;
            cluster.restart_the_dead().await;
            let began = Instant::now();
            cluster.settle().await;
            assert!(began.elapsed() < Duration::from_millis(400), "{:?}", began.elapsed());
        }
        cluster.close().await;
    });
}

#[test]
fn time_advances_in_an_idle_shard() {
    simulated(async {
        let cluster = Cluster::of(&NODES, 1).await;
        cluster.settle().await;
        let applied = || cluster.node(NODES[1]).groups().group(ShardId(0)).replica.revision().0;
        let before = applied();
        sleep(Duration::from_secs(61)).await;
        let ticks = applied() - before;
        assert!((5..=7).contains(&ticks), "{ticks} entries in a minute");
        cluster.close().await;
    });
}

#[test]
fn a_minority_acknowledges_nothing_and_catches_up() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        assert!(declare(&cluster, "before").await);
        // The first node leads all groups.
        cluster.isolate(NODES[0]);
        let cut_off = cluster.node(NODES[0]);
        let lost = cut_off.declare(registration(spec("within")), None);
        let lost = timeout(Duration::from_secs(2), lost).await;
        assert!(
            !lost.is_ok_and(|response| response.is_ok()),
            "nothing is acknowledged by a minority"
        );
        cluster.wait_for_other_leaders(NODES[0]).await;
        let shard = ShardId::of(&"within".parse().unwrap(), SHARDS);
        sleep(Duration::from_millis(200)).await;
        let deposed = cut_off.role(shard).borrow().is_leader();
        assert!(!deposed, "a leader without a quorum steps down");
        assert!(declare(&cluster, "after").await, "the majority still accepts writes");
        cluster.heal();
        cluster.settle().await;
        assert!(has(&cut_off, "after").await);
        assert!(!has(&cut_off, "within").await, "the unacknowledged write is discarded");
        cluster.close().await;
    });
}

#[test]
fn a_write_forwarded_to_an_isolated_leader_is_retried_on_the_next() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        assert!(declare(&cluster, "before").await);
        cluster.isolate(NODES[0]);
        let began = Instant::now();
        let other = cluster.node(NODES[1]);
        let named = other.declare(registration(spec("within")), Some("a key".to_owned()));
        let nameless = other.declare(registration(spec("beside")), None);
        let (named, nameless) = tokio::join!(named, nameless);
        assert!(named.is_ok(), "{named:?}");
        assert!(matches!(nameless, Err(ProposeError::Unknown(_))), "{nameless:?}");
        assert!(began.elapsed() < Duration::from_secs(3), "{:?}", began.elapsed());
        cluster.close().await;
    });
}

#[test]
fn a_leader_with_a_stalled_disk_is_replaced() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        assert!(declare(&cluster, "before").await);
        let began = Instant::now();
        // The first node leads all groups.
        cluster.hang_disk(NODES[0], Duration::from_secs(20));
        let other = cluster.node(NODES[1]);
        // The stall is only detected during a write.
        let _ =
            timeout(Duration::from_secs(1), other.declare(registration(spec("r1")), None)).await;
        cluster.wait_for_other_leaders(NODES[0]).await;
        assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
        assert!(other.declare(registration(spec("within")), None).await.is_ok());
        assert!(began.elapsed() < Duration::from_secs(6), "{:?}", began.elapsed());
        let hung = cluster.node(NODES[0]);
        let leads = |shard| hung.role(shard).borrow().is_leader();
        assert!(!(0..SHARDS).map(ShardId).any(leads), "the node has stepped down");
        cluster.settle().await;
        assert!(has(&hung, "within").await, "the node catches up when its disk recovers");
        cluster.close().await;
    });
}

#[test]
fn followers_with_stalled_disks_are_no_quorum() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        assert!(declare(&cluster, "before").await);
        for follower in &NODES[1..] {
            cluster.hang_disk(*follower, Duration::from_secs(20));
        }
        let leader = cluster.node(NODES[0]);
        let write = leader.declare(registration(spec("r1")), None);
        assert!(!matches!(timeout(Duration::from_secs(5), write).await, Ok(Ok(_))));
        sleep(Duration::from_secs(5)).await;
        let shard = ShardId::of(&"r1".parse().unwrap(), SHARDS);
        assert!(!leader.role(shard).borrow().is_leader(), "it cannot commit, so it must not lead");
        cluster.settle().await;
        assert!(declare(&cluster, "after").await);
        cluster.close().await;
    });
}

#[test]
fn semantics_1_a_failover_adds_and_loses_no_time_despite_clock_skew() {
    simulated(async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        assert!(declare(&cluster, "r1").await);
        let shard = ShardId::of(&"r1".parse().unwrap(), SHARDS);
        cluster.settle().await;
        let (began, before) = (Instant::now(), cluster.shard_time(shard));
        cluster.kill(NODES[0]).await;
        cluster.wait_for_other_leaders(NODES[0]).await;
        let passed = cluster.shard_time(shard).since(before).0;
        let real = u64::try_from(began.elapsed().as_millis()).unwrap();
        assert!(passed.abs_diff(real) < 200, "{passed} ms of shard time in {real} ms");
        cluster.close().await;
    });
}

/// Waits for a condition and returns how long that took.
async fn until(holds: impl Fn() -> bool) -> Duration {
    let began = Instant::now();
    let waiting = async {
        while !holds() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(20), waiting).await.expect("the condition becomes true");
    began.elapsed()
}

#[test]
fn semantics_16_a_node_that_was_just_started_is_not_ready_until_it_knows_all_leaders() {
    simulated(async {
        let cluster = Cluster::of(&NODES, 2).await;
        cluster.settle().await;
        let [first, second, third] = NODES;
        cluster.node(first).transfer(Shards::group_number(ShardId(1)), second).await.unwrap();
        cluster.settle().await;
        for heals in [true, false] {
            cluster.kill(third).await;
            // The node can reach only one of the two leaders.
            cluster.net.cut(second, third);
            cluster.net.cut(third, second);
            cluster.restart_the_dead().await;
            let (began, started) = (Instant::now(), cluster.node(third));
            let hears = |shard| started.groups().group(ShardId(shard)).since_quorum().is_some();
            until(|| hears(0)).await;
            assert!(!hears(1) && !started.groups().is_ready());
            if heals {
                cluster.heal();
            }
            until(|| started.groups().is_ready()).await;
            let waited = began.elapsed();
            assert_eq!(hears(1), heals);
            assert_eq!(waited < Duration::from_secs(5), heals, "{waited:?}");
        }
        cluster.close().await;
    });
}

#[test]
fn one_seed_gives_one_history() {
    let seed = mutate::seed();
    for seed in (0..10).map(|n| seed.wrapping_add(n)) {
        assert_eq!(run(seed, history()), run(seed, history()), "BELLWETHER_SEED={seed}");
    }
}

/// Runs 300 histories, or `BELLWETHER_HISTORIES`.
#[test]
fn nothing_acknowledged_is_lost_in_any_history() {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let share = |thread: usize| {
        for seed in mutate::seeds(300).skip(thread).step_by(threads) {
            let held = catch_unwind(|| run(seed, history()));
            assert!(held.is_ok(), "reproduce with BELLWETHER_SEED={seed} BELLWETHER_HISTORIES=1");
        }
    };
    thread::scope(|all| {
        let running: Vec<_> = (0..threads).map(|n| all.spawn(move || share(n))).collect();
        for thread in running {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
}
