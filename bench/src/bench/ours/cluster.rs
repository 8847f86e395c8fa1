//! A cluster of three Bellwether nodes, and what benchmarks do with it.

use std::{
    ops::{Deref, DerefMut},
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use harness::{
    Client, Config, Method, Wait,
    cluster::{name, status},
    config::ListenAddresses,
};
use serde_json::Value;
use tempfile::TempDir;
use tokio::task::JoinSet;

use super::set_logging;
use crate::plan::Plan;

/// Number of nodes.
pub(in super::super) const NODES: usize = 3;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for every group to have three voters.
const FORMATION: Wait = Wait::up_to(Duration::from_secs(120)).every(POLL_INTERVAL);
const DECLARE_CONCURRENCY: usize = 32;
/// Time limit for one declaration, including retries.
const DECLARE_TIMEOUT: Duration = Duration::from_secs(30);

/// A running cluster. Dropping it kills the nodes and deletes their data.
pub(in super::super) struct Cluster(harness::Cluster);

impl Deref for Cluster {
    type Target = harness::Cluster;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Cluster {
    /// Starts three fresh nodes, bootstraps the cluster and waits until every group has three voters.
    pub(in super::super) async fn start(plan: &Plan, config: &Config) -> Result<Self> {
        Self::start_with_size(plan, config, NODES).await
    }

    /// Like [`Self::start`], with any number of nodes.
    pub(in super::super) async fn start_with_size(
        plan: &Plan,
        config: &Config,
        size: usize,
    ) -> Result<Self> {
        let addresses = (0..size).map(|_| ListenAddresses::loopback()).collect::<Result<_>>()?;
        let scratch = plan.create_scratch()?;
        let mut cluster =
            harness::Cluster::prepare_in(&scratch, addresses, config, plan.binary()?)?;
        cluster.formation = FORMATION;
        cluster.nodes.iter_mut().for_each(set_logging);
        cluster.launch().await.with_context(|| cluster.nodes[0].log_tail())?;
        Ok(Self(cluster))
    }

    /// Returns the cluster status from the first node that responds.
    pub(in super::super) async fn status(&self) -> Result<Value> {
        for client in self.clients() {
            if let Ok(cluster_status) = status(&client.with_timeout(Duration::from_secs(3))).await {
                return Ok(cluster_status);
            }
        }
        anyhow::bail!("no node returns the cluster status")
    }

    /// Returns the number of shards that each node leads.
    pub(in super::super) async fn leads(&self) -> Result<Vec<u64>> {
        let cluster_status = self.status().await?;
        let nodes =
            cluster_status["nodes"].as_array().context("the cluster status has no nodes")?;
        let leads = |n| {
            let of = nodes.iter().find(|node| node["name"] == name(n).as_str());
            of.and_then(|node| node["leads"].as_u64()).unwrap_or(0)
        };
        Ok((0..NODES).map(leads).collect())
    }

    /// Returns the node that leads the most shards, and their number.
    pub(in super::super) async fn busiest_leader(&self) -> Result<(usize, u64)> {
        let leads = self.leads().await?.into_iter().enumerate();
        leads.max_by_key(|(_, leads)| *leads).context("there are no nodes")
    }

    /// Declares resources by id, spreading the requests over all nodes.
    pub(in super::super) async fn declare(&self, all: Vec<(String, Value)>) -> Result<()> {
        let (clients, all) = (self.clients(), Arc::new(all));
        let mut declaring = JoinSet::new();
        for first in 0..DECLARE_CONCURRENCY {
            let (client, all) = (clients[first % NODES].clone(), Arc::clone(&all));
            declaring.spawn(async move {
                for (id, body) in all.iter().skip(first).step_by(DECLARE_CONCURRENCY) {
                    put(&client, id, body).await.with_context(|| format!("declaring {id}"))?;
                }
                anyhow::Ok(())
            });
        }
        while let Some(declared) = declaring.join_next().await {
            declared??;
        }
        Ok(())
    }

    /// Drains a node, and waits until it leads no shard.
    pub(in super::super) async fn drain(&self, node: usize) -> Result<()> {
        let path = format!("/api/v1/cluster/nodes/{}/drain", name(node));
        self.nodes[0].client().send(Method::POST, &path, &[], None).await?.success()?;
        let drained = async || {
            ensure!(self.leads().await?[node] == 0, "{} is still a leader", name(node));
            Ok(())
        };
        FORMATION.until("the node is drained", drained).await
    }

    /// Lets a drained node lead again.
    pub(in super::super) async fn resume(&self, node: usize) -> Result<()> {
        let path = format!("/api/v1/cluster/nodes/{}/resume", name(node));
        let response = self.nodes[0].client().send(Method::POST, &path, &[], None).await?;
        response.success().map(drop)
    }

    /// Returns the total CPU time of all nodes, in seconds.
    pub(in super::super) fn cpu_seconds(&self) -> Result<f64> {
        self.nodes.iter().map(|node| Ok(node.process()?.resource_usage()?.cpu_seconds)).sum()
    }
}

/// Declares a resource, retrying transient errors such as a leadership transfer.
async fn put(client: &Client, id: &str, body: &Value) -> Result<()> {
    let (path, started_at) = (format!("/api/v1/infrastructure/resources/{id}"), Instant::now());
    loop {
        let response = client.send(Method::PUT, &path, &[], Some(body.to_string())).await?;
        if !response.is_retryable() || started_at.elapsed() > DECLARE_TIMEOUT {
            return response.success().map(drop);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Generates a CA and certificates in a new directory: `ca.pem`, `NAME.pem`, `NAME.key`.
pub(in super::super) fn certificates(plan: &Plan, names: &[&str]) -> Result<TempDir> {
    let directory = plan.directory("certificates-")?;
    let mut command = Command::new(plan.binary()?);
    let made = command.arg("certs").arg("--out").arg(directory.path()).args(names).output()?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    Ok(directory)
}
