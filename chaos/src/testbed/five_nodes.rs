//! Formation of a cluster of five nodes, in which `meta` has more voters than a shard.

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::{
    Cluster,
    cluster::{is_formed, status},
    eventually,
};
use serde_json::Value;

pub(crate) const NODES: usize = 5;
const FORMATION_TIMEOUT: Duration = Duration::from_secs(180);

/// Waits until every node is ready, and reports that the cluster has settled.
pub(crate) async fn formed(cluster: &Cluster) -> Result<()> {
    eventually("all groups are fully placed", FORMATION_TIMEOUT, async || {
        for client in cluster.clients() {
            let cluster_status = status(&client).await?;
            ensure!(has_settled(&cluster_status), "{cluster_status}");
            ensure!(client.is_ready().await, "a node is not ready");
        }
        Ok(())
    })
    .await
}

/// Returns true if five nodes respond, `meta` has five voters and each shard three, and no rebalancing is pending.
pub(crate) fn has_settled(cluster_status: &Value) -> bool {
    let meta = &cluster_status["meta"];
    let voters = meta["voters"].as_array().map_or(0, Vec::len);
    // `is_formed` expects the same number of voters in every group.
    let mut shards = cluster_status.clone();
    shards["meta"] = cluster_status["shards"][0].clone();
    voters == NODES && !meta["leader"].is_null() && is_formed(&shards, 3).is_ok()
}
