//! A random history of writes and faults on three nodes.

use std::time::Duration;

use model::{NodeId, ResourceId};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Cluster,
    leaders::{Leaders, Seen},
    links::LinkFaults,
    random_in,
};
use crate::{
    command::{DeclareOutcome, Reply},
    fixture::{registration, spec},
    groups::query::Consistency,
    shards::Shards,
};

pub(super) const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
pub(super) const SHARDS: u32 = 2;
const PAUSE: Duration = Duration::from_millis(20);
/// Timeout after which a client gives up.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(4);

/// Declares a resource, retrying on random nodes. Returns true if the write was acknowledged.
pub(super) async fn declare(cluster: &Cluster, id: &str) -> bool {
    let id: ResourceId = id.parse().unwrap();
    let attempts = async {
        loop {
            let request = Some(format!("declare-{id}"));
            let any = cluster.any();
            let attempt = any.declare(registration(spec(id.as_str())), request);
            // An isolated node never responds.
            if let Ok(Ok(response)) = timeout(Duration::from_secs(1), attempt).await {
                let Reply::Declared { outcome, .. } = response.reply else {
                    panic!("{response:?}")
                };
                assert_eq!(outcome, DeclareOutcome::Created, "a retry gets the first reply");
                return;
            }
            sleep(PAUSE).await;
        }
    };
    if timeout(CLIENT_TIMEOUT, attempts).await.is_err() {
        return false;
    }
    // Any node that serves a linearizable read must have the write. An isolated node returns an error.
    read(cluster, &id).await;
    true
}

/// Reads an acknowledged resource from a random node. Returns true if the node served the read.
pub(super) async fn read(cluster: &Cluster, id: &ResourceId) -> bool {
    let read = cluster.any().get(id, Consistency::Linearizable).await;
    if let Ok(read) = &read {
        assert!(read.value.is_some(), "a linearizable read on another node misses {id}");
    }
    read.is_ok()
}

pub(super) async fn has(shards: &Shards, id: &str) -> bool {
    let id = id.parse().unwrap();
    shards.get(&id, Consistency::Stale).await.unwrap().value.is_some()
}

/// The summary of a history. A difference between two runs of one seed reveals nondeterminism.
#[derive(Debug, PartialEq)]
pub(super) struct HistorySummary {
    acknowledged: Vec<String>,
    applied: Vec<u64>,
    took: Duration,
}

async fn inject_fault(cluster: &Cluster) {
    let node = || NODES[usize::try_from(random_in(0..3)).unwrap()];
    let victim = node();
    match random_in(0..8) {
        0 => cluster.kill(victim).await,
        1 => cluster.isolate(victim),
        2 => cluster.net.cut(victim, node()),
        3 => cluster.shuffle_leaders().await,
        5 => cluster.shuffle_voters().await,
        6 => cluster.hang_disk(victim, Duration::from_millis(random_in(100..6_000))),
        4 => cluster.set_link_faults(LinkFaults {
            delay: Duration::from_millis(random_in(1..150)),
            lost: random_in(0..200),
            repeated: random_in(0..200),
        }),
        _ => {
            cluster.kill(victim).await;
            cluster.kill(node()).await;
        }
    }
}

/// Injects kills, power cuts, disk stalls, symmetric and asymmetric partitions, loss, duplicates, delays, leadership
/// transfers and membership changes, with logs so short that a returning node needs a snapshot. Checks that no
/// acknowledged write is lost, that results are fenced by term, and that the replicas end up equal.
pub(super) async fn history() -> HistorySummary {
    let began = Instant::now();
    let cluster = Cluster::of(&NODES, SHARDS).await;
    let seen = Seen::default();
    let leaders = Leaders::watch(&cluster.net, &seen);
    let mut acknowledged = Vec::new();
    for round in 0..6 {
        // Writes are in flight during the fault.
        let writes = async {
            let mut acked = Vec::new();
            for number in 0..4 {
                let id = format!("r{round}-{number}");
                if declare(&cluster, &id).await {
                    seen.acknowledge(&id.parse().unwrap());
                    acked.push(id);
                }
            }
            acked
        };
        let after = Duration::from_millis(random_in(0..30));
        let (acked, ()) = tokio::join!(writes, async {
            sleep(after).await;
            inject_fault(&cluster).await;
        });
        acknowledged.extend(acked);
        cluster.heal();
        cluster.restart_the_dead().await;
    }
    drop(leaders);
    cluster.all_vote().await;
    cluster.settle().await;
    for node in NODES {
        let shards = cluster.node(node);
        for id in &acknowledged {
            assert!(has(&shards, id).await, "{id} is lost on node {node}");
        }
    }
    assert!(!acknowledged.is_empty(), "no write was acknowledged");
    let invalid = seen.violations();
    assert!(invalid.is_empty(), "{}", invalid.join("\n"));
    cluster.assert_equal();
    let first = cluster.node(NODES[0]);
    let applied = first.shard_ids().map(|shard| first.applied(shard).borrow().0).collect();
    cluster.close().await;
    HistorySummary { acknowledged, applied, took: began.elapsed() }
}
