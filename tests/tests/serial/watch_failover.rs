//! A watch survives the loss of its node: resumed on another node with its cursor, it neither misses nor repeats a
//! transition, over both server-sent events and gRPC.

mod follower;

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicI64, AtomicUsize, Ordering},
    time::{Duration, SystemTime},
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config,
    control::{note, rounds, seeded},
    eventually,
};
use follower::{Follower, Grpc, Sse};
use model::WallTime;
use rand::{RngExt, rngs::StdRng};
use serde_json::json;
use tokio::time::sleep;

const RESOURCES: usize = 20;
/// Time limit for a write to be accepted, including a leader election.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

fn id(n: usize) -> String {
    format!("service:{n}")
}

/// Pushes observations that flip a resource's health each time.
struct Flips {
    clients: Vec<Client>,
    is_healthy: [bool; RESOURCES],
    observed: AtomicI64,
}

impl Flips {
    /// Flips a resource. A retry resends the identical observation, so it counts only once.
    async fn flip(&mut self, n: usize) -> Result<()> {
        self.is_healthy[n] = !self.is_healthy[n];
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_millis();
        let now = i64::try_from(now)?.max(self.observed.load(Ordering::Relaxed) + 1);
        self.observed.store(now, Ordering::Relaxed);
        let outcome = if self.is_healthy[n] { "ok" } else { "critical" };
        let report = json!({"outcome": outcome, "observed_at": WallTime(now).to_string()});
        let next_client = AtomicUsize::new(n);
        eventually("the observation is accepted", WAIT_TIMEOUT, async || {
            let client =
                &self.clients[next_client.fetch_add(1, Ordering::Relaxed) % self.clients.len()];
            let response = client.observe(&id(n), &report).await?;
            let accepted = response.status.is_success() || response.status.as_u16() == 409;
            ensure!(accepted, "{} {}", response.status, response.text);
            Ok(())
        })
        .await
    }

    async fn flip_random(&mut self, random: &mut StdRng, count: usize) -> Result<()> {
        for _ in 0..count {
            self.flip(random.random_range(0..RESOURCES)).await?;
        }
        Ok(())
    }
}

/// Returns each resource's event count, according to a node.
async fn sequences(client: &Client) -> Result<BTreeMap<String, u64>> {
    let rows = client.list("").await?;
    let of = |row: &serde_json::Value| {
        Some((row["resource_id"].as_str()?.to_owned(), row["sequence"].as_u64()?))
    };
    Ok(rows.iter().filter_map(of).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_13_a_watch_resumes_on_another_node_over_sse_and_grpc() -> Result<()> {
    let _serial = crate::serial_lock().await;
    let (_, mut random) = seeded("watch_failover");
    let mut cluster = Cluster::start(3, &Config::new().shards(4)).await?;
    let (clients, grpc) = (cluster.clients(), (0..3).map(|n| cluster.grpc(n)).collect());
    for n in 0..RESOURCES {
        let declaration = json!({"type": "SERVICE", "name": id(n), "failures": 1, "successes": 1,
            "check": {"push": {"ttl": "1h"}}});
        clients[0]
            .put_until_acknowledged(&id(n), &declaration, &format!("put-{n}"), WAIT_TIMEOUT)
            .await?;
    }
    let mut flips = Flips {
        clients: clients.clone(),
        is_healthy: [false; RESOURCES],
        observed: AtomicI64::new(0),
    };
    let sse = Follower::start(Sse::new(clients.clone()));
    let messages = Follower::start(Grpc::new(grpc));
    sse.wait_for_snapshot(WAIT_TIMEOUT).await?;
    messages.wait_for_snapshot(WAIT_TIMEOUT).await?;
    let rounds = rounds(5);
    for round in 0..rounds {
        flips.flip_random(&mut random, 20).await?;
        // Kill the node that one of the two watches is connected to.
        let victim = if round % 2 == 0 { sse.node() } else { messages.node() };
        cluster.nodes[victim].kill()?;
        flips.flip_random(&mut random, 20).await?;
        sleep(Duration::from_millis(random.random_range(0..500))).await;
        cluster.nodes[victim].launch().await?;
        cluster.formed().await?;
    }
    let wanted = sequences(&clients[0]).await?;
    ensure!(wanted.len() == RESOURCES, "{wanted:?}");
    for (name, follower) in [("sse", sse), ("gRPC", messages)] {
        let seen = follower.until(&wanted, WAIT_TIMEOUT).await.with_context(|| name.to_owned())?;
        ensure!(
            seen.transitions > u64::from(rounds) * 20,
            "{name} received {} transitions",
            seen.transitions
        );
        ensure!(seen.resumed >= u64::from(rounds) / 2, "{name} resumed {} times", seen.resumed);
        note(&format!(
            "watch_failover: {name}: {} transitions, resumed {} times",
            seen.transitions, seen.resumed
        ));
    }
    Ok(())
}
