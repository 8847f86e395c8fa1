//! Pod update workload: measures its cost for each side, and how soon an update is visible in Bellwether.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::kubernetes::Api;
use serde_json::{Value, json};

use super::{Delay, cluster::Cluster};
use crate::{
    bench::http::Connection,
    load::{Client, Load, Pace, drive},
    plan::Plan,
};

/// Each client has its own pods, and changes and reverts them one at a time.
const CLIENTS: usize = 20;
const PODS: usize = 10;
pub(super) const UPDATES_PER_SECOND: f64 = 200.0;
const WINDOW: Duration = Duration::from_secs(10);
/// Rate of the updates that are polled for until they are visible.
const WATCHED_PER_SECOND: f64 = 20.0;
const VISIBILITY_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A change to a pod, which the next update reverts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// The pod is briefly not ready, which does not change its health.
    Readiness,
    /// The pod is evicted, which changes its health.
    Eviction,
}

impl Change {
    pub(super) const ALL: [Self; 2] = [Self::Readiness, Self::Eviction];

    fn status(self, is_healthy: bool) -> Value {
        match (self, is_healthy) {
            (Self::Eviction, true) => json!({"phase": "Running", "reason": null}),
            (Self::Eviction, false) => json!({"phase": "Failed", "reason": "Evicted"}),
            (Self::Readiness, _) => {
                let ready = if is_healthy { "True" } else { "False" };
                let condition = |(of, status)| json!({"type": of, "status": status});
                let conditions = [
                    ("PodScheduled", "True"),
                    ("Initialized", "True"),
                    ("ContainersReady", ready),
                    ("Ready", ready),
                ];
                json!({"conditions": conditions.map(condition)})
            }
        }
    }
}

async fn offer(plan: &Plan, cluster: &Cluster, change: Change, rate: f64) -> Result<Load> {
    let clients = (0..CLIENTS).map(|n| Updates::new(cluster, n, change)).collect();
    let span = plan.span(WINDOW);
    drive(clients, Pace::Open(rate), Duration::ZERO, span).await
}

/// Updates pods for the measurement window. Returns the number of updates.
pub(super) async fn make(plan: &Plan, cluster: &Cluster, change: Change, rate: f64) -> Result<f64> {
    let load = offer(plan, cluster, change, rate).await?;
    ensure!(
        load.kept_up > 0.9,
        "the API server accepted only a fraction of {} of the updates",
        load.kept_up
    );
    #[expect(clippy::cast_precision_loss, reason = "updates are few")]
    Ok(load.done as f64)
}

/// Measures the time from an update's scheduled time until Bellwether reports the resulting health.
pub(super) async fn visibility_delay(
    plan: &Plan,
    cluster: &Cluster,
    address: &str,
) -> Result<Delay> {
    let alone = watch_updates(plan, cluster, address).await?;
    // The API server may fall behind both loads, which then counts as our delay.
    let churn = offer(plan, cluster, Change::Readiness, UPDATES_PER_SECOND);
    let (under_churn, _) = tokio::try_join!(watch_updates(plan, cluster, address), churn)?;
    Ok(Delay { alone, under_churn })
}

/// Updates other pods than [`make`] does, and polls until each update is visible.
async fn watch_updates(plan: &Plan, cluster: &Cluster, address: &str) -> Result<Load> {
    let mut clients = Vec::new();
    for n in CLIENTS..2 * CLIENTS {
        let updates = Updates::new(cluster, n, Change::Eviction);
        let ids = (0..PODS).map(|pod| cluster.id(n * PODS + pod)).collect();
        clients.push(PollingClient { updates, ids, node: Connection::open(address).await? });
    }
    drive(clients, Pace::Open(WATCHED_PER_SECOND), Duration::ZERO, plan.span(WINDOW)).await
}

/// A client of the API server.
struct Updates {
    api: Api,
    paths: Vec<String>,
    change: Change,
    made: usize,
}

impl Updates {
    fn new(cluster: &Cluster, client: usize, change: Change) -> Self {
        let paths = (0..PODS).map(|pod| cluster.path(client * PODS + pod)).collect();
        Self { api: cluster.api().clone(), paths, change, made: 0 }
    }
}

/// Returns which of a client's pods the next update changes, and true if it makes the pod healthy.
fn next(made: usize) -> (usize, bool) {
    (made / 2 % PODS, !made.is_multiple_of(2))
}

impl Client for Updates {
    async fn run_once(&mut self) -> Result<()> {
        let (pod, is_healthy) = next(self.made);
        let status = json!({"status": self.change.status(is_healthy)});
        self.api.patch(&format!("{}/status", self.paths[pod]), &status).await?;
        self.made += 1;
        Ok(())
    }
}

/// A client that waits until each update is visible on the node.
struct PollingClient {
    updates: Updates,
    ids: Vec<String>,
    node: Connection,
}

impl Client for PollingClient {
    async fn run_once(&mut self) -> Result<()> {
        let ((pod, is_healthy), started_at) = (next(self.updates.made), Instant::now());
        self.updates.run_once().await?;
        let path = format!("/api/v1/infrastructure/resources/{}", self.ids[pod]);
        loop {
            let polling_client: Value = serde_json::from_slice(self.node.get(&path).await?)?;
            if (polling_client["health_status"] == "HEALTHY") == is_healthy {
                return Ok(());
            }
            ensure!(
                started_at.elapsed() < VISIBILITY_TIMEOUT,
                "an update is not visible after {VISIBILITY_TIMEOUT:?}: {polling_client}"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_recovers_before_the_next_one_changes() {
        let expected = [(0, false), (0, true), (1, false), (1, true)];
        assert_eq!([0, 1, 2, 3].map(next), expected);
        assert_eq!(next(2 * PODS), (0, false));
    }
}
