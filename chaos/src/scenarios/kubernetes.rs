//! Row 18: the API server of a watched cluster is killed, out of reach, silent, or has forgotten what has
//! changed, while objects change all the time. In every other round the node that watches is killed, too.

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
    fault: "the API server of a watched cluster is killed, out of reach, silent, or forgets changes",
    invariants: "AEPLCMUF",
    nodes: 3,
    // The control plane needs processors, too.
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
/// How long it may take until the source says that it is blind.
const BLIND: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_millis(200);
/// How long it may take to find everything for the first time.
const FOUND: Duration = Duration::from_secs(60);
/// In one round of so many nothing gets through until the source says so, which takes longer than all else.
const DARK: u32 = 5;

fn probe() -> Result<(), String> {
    let mut programs = ["etcd", "kubernetes", "kwok"].into_iter();
    programs.try_for_each(|name| component::find_now(name).map(drop).map_err(|why| why.to_string()))
}

/// A cluster, and the way by which the nodes reach it. What changes its objects goes another way.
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

    /// What the nodes' configuration has of the cluster.
    fn secret(&self) -> String {
        let (token, _) = self.plane.credentials();
        let origins = [format!("https://{}", self.way.address())];
        format!("secrets: {}", json!({SOURCE: {"file": token, "origins": origins}}))
    }

    /// Declares the source; nothing changes if it is there.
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
    // Each in turn, beginning with any.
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

/// Some time goes by; in every other round the node dies meanwhile that watches.
async fn meanwhile(arena: &mut Arena) -> Result<()> {
    if arena.random().random_bool(0.5) {
        let watcher = watcher(arena, SOURCE).await?;
        return kill_for_a_while(arena, watcher).await;
    }
    let span = arena.random().random_range(500..4_000);
    arena.run(Duration::from_millis(span)).await
}

/// Objects change and go while nobody gets through, and whoever watches on is told 410 (Gone).
async fn forget(plane: &mut ControlPlane, way: &Proxy, arena: &mut Arena) -> Result<()> {
    arena.fault("no way to the API server, which forgets what has changed");
    let pods = plane.api().get(PODS).await?;
    let version = pods["metadata"]["resourceVersion"].as_str().context("a list has a version")?;
    way.stall();
    way.cut();
    meanwhile(arena).await?;
    plane.compact().await?;
    plane.kill(Part::Server)?;
    plane.launch(Part::Server).await?;
    let watch = format!("{PODS}?watch=true&timeoutSeconds=1&resourceVersion={version}");
    let answer = format!("{:?}", plane.api().get(&watch).await);
    ensure!(answer.contains("410"), "the API server has forgotten nothing: {answer}");
    way.flow();
    Ok(())
}

/// Nothing gets through, and nobody is told.
async fn stall(way: &Proxy, arena: &mut Arena) -> Result<()> {
    let is_lost = arena.random().random_bool(0.5);
    let then = if is_lost { "end" } else { "go on" };
    arena.fault(format!("connections to the API server stand still, and then {then}"));
    way.stall();
    meanwhile(arena).await?;
    if is_lost {
        way.cut();
    }
    way.flow();
    Ok(())
}

/// Nothing gets through until the source says so. Connections are open all the time, or end.
async fn darken(way: &Proxy, arena: &mut Arena) -> Result<()> {
    let is_cut = arena.random().random_bool(0.5);
    let how = if is_cut { "no way to the API server" } else { "the API server is silent" };
    arena.fault(format!("{how} until the source says so"));
    way.stall();
    if is_cut {
        way.cut();
    }
    until_blind(arena, how).await?;
    way.flow();
    Ok(())
}

/// The objects that the source has found, as they are shown. The cluster as a whole is none.
async fn found(client: &Client) -> Result<Vec<Value>> {
    let mut rows = client.list(&format!("limit=5000&managed_by=source:{SOURCE}")).await?;
    rows.retain(|row| row["resource_id"] != format!("cluster:{SOURCE}"));
    Ok(rows)
}

/// Waits until there is something to lose: in the first round the source has just begun.
async fn until_found(client: &Client) -> Result<()> {
    eventually("the source has found pods that are always there", FOUND, async || {
        let found = found(client).await?;
        ensure!(found.len() > churn::STEADY, "it has found {}", found.len());
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Waits until all that was found is UNKNOWN, or the time is up, and notes how it is shown then.
async fn until_blind(arena: &mut Arena, under: &str) -> Result<()> {
    let (client, began) = (arena.node().client(), Instant::now());
    loop {
        // A shard may lack a leader for a moment, as always.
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
