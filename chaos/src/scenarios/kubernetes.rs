//! Row 18: the API server of a watched cluster is killed, is unreachable, hangs, or compacts its history, while objects
//! change continuously. In half of the rounds the watching node is also killed.

mod churn;
mod reading;

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt, join};
use harness::{
    Client, Proxy, component, eventually,
    kubernetes::{ControlPlane, Part},
};
use rand::RngExt;
use serde_json::{Value, json};
use tokio::{runtime::Handle, task::block_in_place};

use self::churn::Churn;
use super::leader_kill::{kill_for_a_while, watcher};
use crate::{
    arena::Arena,
    mechanism::Mechanism,
    scenario::{Fault, Scenario},
    workload::Workload,
};

pub(super) const KUBERNETES: Scenario = Scenario {
    row: 18,
    name: "kubernetes",
    fault: "the API server of a watched cluster is killed, is unreachable, hangs, or compacts its history",
    invariants: "AEPLCMUF",
    nodes: 3,
    // The control plane also needs CPU.
    workload: Workload::LITTLE,
    needs: &[Mechanism { name: "Kubernetes", probe }],
    begin: |site| {
        let watched = block_in_place(|| Handle::current().block_on(Watched::start(site.seed)))?;
        site.config = site.config.clone().extra(&watched.secret());
        Ok(Box::new(watched))
    },
    ..Scenario::USUAL
};

/// The source's name.
const SOURCE: &str = "chaos";
const PODS: &str = "/api/v1/pods";
/// Time limit for the source to report its resources as UNKNOWN.
const BLIND: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_millis(200);
/// Time limit for the initial discovery.
const FOUND: Duration = Duration::from_secs(60);
/// One round in this many blocks all traffic until the source reports it. That takes longer than the other faults.
const DARK: u32 = 5;

fn probe() -> Result<(), String> {
    let mut programs = ["etcd", "kubernetes", "kwok"].into_iter();
    programs.try_for_each(|name| component::find_now(name).map(drop).map_err(|why| why.to_string()))
}

/// A Kubernetes cluster, and the proxy through which the nodes reach it. The churn bypasses the proxy.
struct Watched {
    plane: ControlPlane,
    way: Proxy,
    churn: Churn,
}

impl Watched {
    async fn start(seed: u64) -> Result<Self> {
        let programs = ControlPlane::available().await?;
        let plane = ControlPlane::start(programs, &[Part::Store, Part::Server]).await?;
        let way = Proxy::start(plane.address()).await?;
        let churn = Churn::start(plane.api(), seed).await?;
        Ok(Self { plane, way, churn })
    }

    /// Returns the `secrets` section that the nodes need for the cluster.
    fn secret(&self) -> String {
        let (token, _) = self.plane.credentials();
        let origins = [format!("https://{}", self.way.address())];
        format!("secrets: {}", json!({SOURCE: {"file": token, "origins": origins}}))
    }

    /// Declares the source. Idempotent.
    async fn declare(&self, client: &Client) -> Result<()> {
        let (_, authority) = self.plane.credentials();
        let check = json!({"kubernetes": {
            "server": format!("https://{}", self.way.address()),
            "token_secret": SOURCE,
            "certificate_authority": authority,
        }});
        let declaration = json!({"type": "SERVICE", "name": SOURCE, "check": check});
        let id = format!("source:{SOURCE}");
        client.put_until_acknowledged(&id, &declaration, &id, FOUND).await.map(drop)
    }
}

impl Fault for Watched {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            self.declare(&arena.node().client()).await?;
            let Self { plane, way, churn } = self;
            churn.begin().await?;
            until_found(&arena.node().client()).await?;
            let over = AtomicBool::new(false);
            let hurt = async {
                let done = hurt(plane, way, arena).await;
                over.store(true, Ordering::Relaxed);
                done
            };
            join(hurt, churn.go_on(&over)).await.0?;
            arena.whole().await?;
            arena.history.objects = Some(churn.read(SOURCE).await?);
            Ok(())
        }
        .boxed()
    }
}

async fn hurt(plane: &mut ControlPlane, way: &Proxy, arena: &mut Arena) -> Result<()> {
    let moment = arena.random().random_range(500..2_000);
    arena.run(Duration::from_millis(moment)).await?;
    if arena.round() % DARK == DARK / 2 {
        return darken(way, arena).await;
    }
    // Cycle through the faults, starting at one that depends on the seed.
    match (arena.round() + u32::from(arena.history.seed.to_le_bytes()[0])) % 3 {
        0 => {
            arena.fault("kill -9 of the API server");
            plane.kill(Part::Server)?;
            meanwhile(arena).await?;
            plane.launch(Part::Server).await
        }
        1 => forget(plane, way, arena).await,
        _ => stall(way, arena).await,
    }
}

/// Lets the fault last a while. In half of the rounds, kills the watching node meanwhile.
async fn meanwhile(arena: &mut Arena) -> Result<()> {
    if arena.random().random_bool(0.5) {
        let watcher = watcher(arena, SOURCE).await?;
        return kill_for_a_while(arena, watcher).await;
    }
    let span = arena.random().random_range(500..4_000);
    arena.run(Duration::from_millis(span)).await
}

/// Blocks traffic while objects change and the history is compacted, so that a resumed watch gets 410 Gone.
async fn forget(plane: &mut ControlPlane, way: &Proxy, arena: &mut Arena) -> Result<()> {
    arena.fault("the API server is unreachable and compacts its history");
    let pods = plane.api().get(PODS).await?;
    let version = pods["metadata"]["resourceVersion"].as_str().context("the list has no resourceVersion")?;
    way.stall();
    way.cut();
    meanwhile(arena).await?;
    plane.compact().await?;
    plane.kill(Part::Server)?;
    plane.launch(Part::Server).await?;
    let watch = format!("{PODS}?watch=true&timeoutSeconds=1&resourceVersion={version}");
    let answer = format!("{:?}", plane.api().get(&watch).await);
    ensure!(answer.contains("410"), "expected 410 Gone after the compaction: {answer}");
    way.flow();
    Ok(())
}

/// Stalls all connections without closing them.
async fn stall(way: &Proxy, arena: &mut Arena) -> Result<()> {
    let is_lost = arena.random().random_bool(0.5);
    let then = if is_lost { "end" } else { "resume" };
    arena.fault(format!("connections to the API server stall, and then {then}"));
    way.stall();
    meanwhile(arena).await?;
    if is_lost {
        way.cut();
    }
    way.flow();
    Ok(())
}

/// Blocks all traffic until the source reports it. The connections either stay open or are cut.
async fn darken(way: &Proxy, arena: &mut Arena) -> Result<()> {
    let is_cut = arena.random().random_bool(0.5);
    let how = if is_cut { "the API server is unreachable" } else { "the API server hangs" };
    arena.fault(format!("{how} until the source reports it"));
    way.stall();
    if is_cut {
        way.cut();
    }
    until_blind(arena, how).await?;
    way.flow();
    Ok(())
}

/// Returns the rows of the discovered objects, without the row of the cluster itself.
async fn found(client: &Client) -> Result<Vec<Value>> {
    let mut rows = client.list(&format!("limit=5000&managed_by=source:{SOURCE}")).await?;
    rows.retain(|row| row["resource_id"] != format!("cluster:{SOURCE}"));
    Ok(rows)
}

/// Waits for the initial discovery, which in the first round has only just started.
async fn until_found(client: &Client) -> Result<()> {
    eventually("the source has discovered the permanent pods", FOUND, async || {
        let found = found(client).await?;
        ensure!(found.len() > churn::STEADY, "it has discovered {} objects", found.len());
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Waits until all discovered objects are UNKNOWN or the wait times out, and records their health.
async fn until_blind(arena: &mut Arena, under: &str) -> Result<()> {
    let (client, began) = (arena.node().client(), Instant::now());
    loop {
        // A shard may be briefly without a leader.
        let found = match found(&client).await {
            Err(_) if began.elapsed() < BLIND => {
                arena.run(LOOK).await?;
                continue;
            }
            found => found?,
        };
        let is_blind = found.iter().all(|row| row["health_status"] == "UNKNOWN");
        if is_blind || began.elapsed() >= BLIND {
            let ids = found.iter().filter_map(|row| row["resource_id"].as_str());
            let expected: BTreeMap<_, _> = ids.map(|id| (id.to_owned(), "UNKNOWN")).collect();
            return arena.sight(under, &expected).await;
        }
        arena.run(LOOK).await?;
    }
}
