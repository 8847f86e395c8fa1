//! Row 18: the API server of a watched cluster is killed, is unreachable, hangs, or compacts its history, while objects
//! change continuously. In half of the rounds the watching node is also killed.

mod churn;
mod oracle;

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
use super::leader_kill::{kill_and_restart, source_leader};
use crate::{
    mechanism::Mechanism,
    scenario::{Fault, Scenario},
    testbed::Testbed,
    workload::Workload,
};

pub(super) const KUBERNETES: Scenario = Scenario {
    row: 18,
    name: "kubernetes",
    fault: "the API server of a watched cluster is killed, is unreachable, hangs, or compacts its history",
    invariants: "AEPLCMUF",
    nodes: 3,
    // The control plane also needs CPU.
    workload: Workload::LIGHT,
    needs: &[Mechanism { name: "Kubernetes", probe }],
    begin: |site| {
        let watched =
            block_in_place(|| Handle::current().block_on(KubernetesFault::start(site.seed)))?;
        site.config = site.config.clone().extra(&watched.secret());
        Ok(Box::new(watched))
    },
    ..Scenario::DEFAULTS
};

/// The source's name.
const SOURCE: &str = "chaos";
const PODS: &str = "/api/v1/pods";
/// Time limit for the source to report its resources as UNKNOWN.
const UNKNOWN_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time limit for the initial discovery.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// One round in this many blocks all traffic until the source reports it. That takes longer than the other faults.
const BLACKOUT_EVERY: u32 = 5;

fn probe() -> Result<(), String> {
    let mut programs = ["etcd", "kubernetes", "kwok"].into_iter();
    programs.try_for_each(|name| {
        component::find_blocking(name).map(drop).map_err(|reason| reason.to_string())
    })
}

/// A Kubernetes cluster, and the proxy through which the nodes reach it. The churn bypasses the proxy.
struct KubernetesFault {
    plane: ControlPlane,
    proxy: Proxy,
    churn: Churn,
}

impl KubernetesFault {
    async fn start(seed: u64) -> Result<Self> {
        let programs = ControlPlane::available().await?;
        let plane = ControlPlane::start(programs, &[Part::Store, Part::Server]).await?;
        let proxy = Proxy::start(plane.address()).await?;
        let churn = Churn::start(plane.api(), seed).await?;
        Ok(Self { plane, proxy, churn })
    }

    /// Returns the `secrets` section that the nodes need for the cluster.
    fn secret(&self) -> String {
        let (token, _) = self.plane.credentials();
        let origins = [format!("https://{}", self.proxy.address())];
        format!("secrets: {}", json!({SOURCE: {"file": token, "origins": origins}}))
    }

    /// Declares the source. Idempotent.
    async fn declare(&self, client: &Client) -> Result<()> {
        let (_, ca_file) = self.plane.credentials();
        let check = json!({"kubernetes": {
            "server": format!("https://{}", self.proxy.address()),
            "token_secret": SOURCE,
            "certificate_authority": ca_file,
        }});
        let declaration = json!({"type": "SERVICE", "name": SOURCE, "check": check});
        let id = format!("source:{SOURCE}");
        client.put_until_acknowledged(&id, &declaration, &id, DISCOVERY_TIMEOUT).await.map(drop)
    }
}

impl Fault for KubernetesFault {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            self.declare(&testbed.node().client()).await?;
            let Self { plane, proxy, churn } = self;
            churn.begin().await?;
            wait_for_discovery(&testbed.node().client()).await?;
            let over = AtomicBool::new(false);
            let hurt = async {
                let done = inject_fault(plane, proxy, testbed).await;
                over.store(true, Ordering::Relaxed);
                done
            };
            join(hurt, churn.run(&over)).await.0?;
            testbed.wait_until_formed().await?;
            testbed.history.objects = Some(churn.read(SOURCE).await?);
            Ok(())
        }
        .boxed()
    }
}

async fn inject_fault(
    plane: &mut ControlPlane,
    proxy: &Proxy,
    testbed: &mut Testbed,
) -> Result<()> {
    let moment = testbed.random().random_range(500..2_000);
    testbed.run(Duration::from_millis(moment)).await?;
    if testbed.round() % BLACKOUT_EVERY == BLACKOUT_EVERY / 2 {
        return black_out(proxy, testbed).await;
    }
    // Cycle through the faults, starting at one that depends on the seed.
    match (testbed.round() + u32::from(testbed.history.seed.to_le_bytes()[0])) % 3 {
        0 => {
            testbed.record_fault("kill -9 of the API server");
            plane.kill(Part::Server)?;
            hold_fault(testbed).await?;
            plane.launch(Part::Server).await
        }
        1 => compact_history(plane, proxy, testbed).await,
        _ => stall(proxy, testbed).await,
    }
}

/// Lets the fault last a while. In half of the rounds, kills the watching node meanwhile.
async fn hold_fault(testbed: &mut Testbed) -> Result<()> {
    if testbed.random().random_bool(0.5) {
        let watcher = source_leader(testbed, SOURCE).await?;
        return kill_and_restart(testbed, watcher).await;
    }
    let span = testbed.random().random_range(500..4_000);
    testbed.run(Duration::from_millis(span)).await
}

/// Blocks traffic while objects change and the history is compacted, so that a resumed watch gets 410 Gone.
async fn compact_history(
    plane: &mut ControlPlane,
    proxy: &Proxy,
    testbed: &mut Testbed,
) -> Result<()> {
    testbed.record_fault("the API server is unreachable and compacts its history");
    let pods = plane.api().get(PODS).await?;
    let version =
        pods["metadata"]["resourceVersion"].as_str().context("the list has no resourceVersion")?;
    proxy.stall();
    proxy.cut();
    hold_fault(testbed).await?;
    plane.compact().await?;
    plane.kill(Part::Server)?;
    plane.launch(Part::Server).await?;
    let watch = format!("{PODS}?watch=true&timeoutSeconds=1&resourceVersion={version}");
    let response = format!("{:?}", plane.api().get(&watch).await);
    ensure!(response.contains("410"), "expected 410 Gone after the compaction: {response}");
    proxy.resume();
    Ok(())
}

/// Stalls all connections without closing them.
async fn stall(proxy: &Proxy, testbed: &mut Testbed) -> Result<()> {
    let is_lost = testbed.random().random_bool(0.5);
    let then = if is_lost { "end" } else { "resume" };
    testbed.record_fault(format!("connections to the API server stall, and then {then}"));
    proxy.stall();
    hold_fault(testbed).await?;
    if is_lost {
        proxy.cut();
    }
    proxy.resume();
    Ok(())
}

/// Blocks all traffic until the source reports it. The connections either stay open or are cut.
async fn black_out(proxy: &Proxy, testbed: &mut Testbed) -> Result<()> {
    let is_cut = testbed.random().random_bool(0.5);
    let how = if is_cut { "the API server is unreachable" } else { "the API server hangs" };
    testbed.record_fault(format!("{how} until the source reports it"));
    proxy.stall();
    if is_cut {
        proxy.cut();
    }
    wait_until_unknown(testbed, how).await?;
    proxy.resume();
    Ok(())
}

/// Returns the rows of the discovered objects, without the row of the cluster itself.
async fn discovered_rows(client: &Client) -> Result<Vec<Value>> {
    let mut rows = client.list(&format!("limit=5000&managed_by=source:{SOURCE}")).await?;
    rows.retain(|row| row["resource_id"] != format!("cluster:{SOURCE}"));
    Ok(rows)
}

/// Waits for the initial discovery, which in the first round has only just started.
async fn wait_for_discovery(client: &Client) -> Result<()> {
    eventually("the source has discovered the permanent pods", DISCOVERY_TIMEOUT, async || {
        let found = discovered_rows(client).await?;
        ensure!(found.len() > churn::STEADY, "it has discovered {} objects", found.len());
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Waits until all discovered objects are UNKNOWN or the wait times out, and records their health.
async fn wait_until_unknown(testbed: &mut Testbed, under: &str) -> Result<()> {
    let (client, started_at) = (testbed.node().client(), Instant::now());
    loop {
        // A shard may be briefly without a leader.
        let found = match discovered_rows(&client).await {
            Err(_) if started_at.elapsed() < UNKNOWN_TIMEOUT => {
                testbed.run(POLL_INTERVAL).await?;
                continue;
            }
            found => found?,
        };
        let all_unknown = found.iter().all(|row| row["health_status"] == "UNKNOWN");
        if all_unknown || started_at.elapsed() >= UNKNOWN_TIMEOUT {
            let ids = found.iter().filter_map(|row| row["resource_id"].as_str());
            let expected: BTreeMap<_, _> = ids.map(|id| (id.to_owned(), "UNKNOWN")).collect();
            return testbed.record_health(under, &expected).await;
        }
        testbed.run(POLL_INTERVAL).await?;
    }
}
