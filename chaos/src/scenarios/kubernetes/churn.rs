//! Continuous object churn: pods are created, deleted and evicted, and nodes are cordoned and stop reporting.
//!
//! No kubelet is simulated, so the objects stop changing as soon as the churn stops.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, SystemTime},
};

use anyhow::{Context, Result};
use harness::kubernetes::{Api, objects};
use model::WallTime;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::oracle;
use crate::history::Objects;

const PODS: &str = "/api/v1/namespaces/default/pods";
/// Number of nodes. The first `STEADY_NODES` never change.
const NODES: usize = 8;
const STEADY_NODES: usize = 4;
/// Number of permanent pods, and maximum number of temporary pods.
pub(super) const STEADY: usize = 20;
const MAX_TEMPORARY_PODS: usize = 40;
const PAUSE: Duration = Duration::from_millis(40);

/// The churn generator.
pub(super) struct Churn {
    api: Api,
    random: StdRng,
    /// The temporary pods.
    pods: Vec<String>,
    /// Names that were reused by a new pod.
    reused_names: BTreeSet<String>,
    /// Number of pod names generated.
    named: usize,
}

impl Churn {
    pub(super) async fn start(api: &Api, seed: u64) -> Result<Self> {
        let (api, random) = (api.clone(), StdRng::seed_from_u64(seed));
        let (pods, reused_names) = (Vec::new(), BTreeSet::new());
        let churn = Self { api, random, pods, reused_names, named: 0 };
        for n in 0..NODES {
            churn.api.apply(&objects::node(&node(n))).await?;
            churn.report(n, "True").await?;
        }
        for n in 0..STEADY {
            churn.add(&format!("steady-{n}"), n % STEADY_NODES).await?;
        }
        Ok(churn)
    }

    /// Makes all nodes healthy again, because a node that stops reporting for minutes would become CRITICAL. Also
    /// relists the pods, because the outcome of a request without a response is unknown.
    pub(super) async fn begin(&mut self) -> Result<()> {
        for n in STEADY_NODES..NODES {
            self.report(n, "True").await?;
            self.cordon(n, false).await?;
        }
        let pods = self.api.get(PODS).await?;
        let pods = pods["items"].as_array().context("not a list of pods")?;
        let names = pods.iter().filter_map(|pod| pod["metadata"]["name"].as_str());
        self.pods = names.filter(|name| name.starts_with("web-")).map(str::to_owned).collect();
        Ok(())
    }

    /// Makes one change after another until `over` is set.
    pub(super) async fn run(&mut self, over: &AtomicBool) {
        while !over.load(Ordering::Relaxed) {
            // The API server may be down.
            let _ = self.change().await;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Reads all current objects.
    pub(super) async fn read(&self, source: &str) -> Result<Objects> {
        oracle::read(&self.api, source, &self.reused_names).await
    }

    async fn change(&mut self) -> Result<()> {
        let (what, node_index) =
            (self.random.random_range(0..10), self.random.random_range(0..NODES));
        let changing_node = self.random.random_range(STEADY_NODES..NODES);
        let pod = self.pods.choose(&mut self.random).cloned();
        match (what, pod) {
            (0..4, _) if self.pods.len() < MAX_TEMPORARY_PODS => {
                self.named += 1;
                let name = format!("web-{}", self.named);
                self.pods.push(name.clone());
                self.add(&name, node_index).await
            }
            (0..6, Some(pod)) => {
                self.pods.retain(|name| *name != pod);
                self.remove(&pod).await
            }
            (6, Some(pod)) => {
                self.reused_names.insert(pod.clone());
                self.remove(&pod).await?;
                self.add(&pod, node_index).await
            }
            (7, Some(pod)) => {
                let reason = "The node was low on resource: memory.";
                let status = json!({"phase": "Failed", "reason": "Evicted", "message": reason});
                self.patch_status(&format!("{PODS}/{pod}"), status).await
            }
            _ => self.change_node(changing_node).await,
        }
    }

    async fn add(&self, name: &str, node_index: usize) -> Result<()> {
        self.api.apply(&objects::pod("default", name, &node(node_index))).await?;
        let conditions = ["PodScheduled", "Initialized", "ContainersReady", "Ready"];
        let conditions = conditions.map(|of| condition(of, "True"));
        self.patch_status(
            &format!("{PODS}/{name}"),
            json!({"phase": "Running", "conditions": conditions}),
        )
        .await
    }

    async fn remove(&self, name: &str) -> Result<()> {
        // There is no kubelet to complete a graceful deletion.
        self.api.delete(&format!("{PODS}/{name}?gracePeriodSeconds=0")).await.map(drop)
    }

    /// Makes a node stop or resume reporting, or cordons or uncordons it.
    async fn change_node(&mut self, n: usize) -> Result<()> {
        match self.random.random_range(0..4) {
            0 => self.report(n, "Unknown").await,
            1 => self.report(n, "True").await,
            what => self.cordon(n, what == 2).await,
        }
    }

    async fn report(&self, n: usize, is_ready: &str) -> Result<()> {
        let status = json!({"conditions": [condition("Ready", is_ready)]});
        self.patch_status(&format!("/api/v1/nodes/{}", node(n)), status).await
    }

    async fn cordon(&self, n: usize, is_cordoned: bool) -> Result<()> {
        let change = json!({"spec": {"unschedulable": is_cordoned}});
        self.api.patch(&format!("/api/v1/nodes/{}", node(n)), &change).await.map(drop)
    }

    async fn patch_status(&self, path: &str, status: Value) -> Result<()> {
        self.api.patch(&format!("{path}/status"), &json!({"status": status})).await.map(drop)
    }
}

fn node(n: usize) -> String {
    format!("n{n}")
}

fn condition(about: &str, status: &str) -> Value {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    let now = WallTime(i64::try_from(now).unwrap_or(i64::MAX)).to_string();
    json!({"type": about, "status": status, "lastTransitionTime": now})
}
