//! The Kubernetes cluster that both sides watch, with nodes and pods simulated by kwok.

use std::{path::PathBuf, time::Duration};

use anyhow::{Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::{
    Config, Wait,
    kubernetes::{
        Api, ControlPlane, Part, User,
        objects::{condition, namespace, node, pod},
    },
};
use serde_json::{Value, json};

pub(super) const PODS_PER_NODE: usize = 10;
const NAMESPACES: usize = 20;
/// Maximum number of concurrent requests.
const MAX_CONCURRENCY: usize = 64;
/// Time limit for all created pods to be running.
const READY_TIMEOUT: Duration = Duration::from_secs(300);
/// Long, because the list requests are expensive for the API server.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Name of the cluster in Bellwether's configuration.
const NAME: &str = "bench";

/// The simulated cluster.
pub(super) struct Cluster {
    plane: ControlPlane,
    pub(super) nodes: usize,
    pub(super) pods: usize,
}

impl Cluster {
    /// Creates an empty cluster; see [`Self::fill`].
    pub(super) fn new(plane: ControlPlane, nodes: usize) -> Self {
        Self { plane, nodes, pods: nodes * PODS_PER_NODE }
    }

    pub(super) fn api(&self) -> &Api {
        self.plane.api()
    }

    pub(super) fn kubeconfig(&self) -> Result<PathBuf> {
        self.plane.kubeconfig(User::Admin, None)
    }

    /// Returns the configuration of a Bellwether node that watches the cluster.
    pub(super) fn config(&self) -> Result<Config> {
        let source = json!({"name": NAME, "kubeconfig_file": self.kubeconfig()?});
        Ok(Config::new().extra(&format!("sources: [{}]", json!({"kubernetes": source}))))
    }

    /// Returns the API path of a pod.
    pub(super) fn path(&self, n: usize) -> String {
        let (namespace, name) = self.name(n);
        format!("/api/v1/namespaces/{namespace}/pods/{name}")
    }

    /// Returns the resource id of a pod.
    pub(super) fn id(&self, n: usize) -> String {
        let (namespace, name) = self.name(n);
        format!("pod:{NAME}:{namespace}:{name}")
    }

    fn name(&self, n: usize) -> (String, String) {
        let n = n % self.pods;
        (format!("team-{}", n % NAMESPACES), format!("web-7d9f8b6c5-{n:05}"))
    }

    fn pod(&self, n: usize) -> Value {
        let (namespace, name) = self.name(n);
        let mut pod = pod(&namespace, &name, &format!("n{}", n % self.nodes));
        pod["metadata"]["labels"] = json!({"app": "web", "pod-template-hash": "7d9f8b6c5"});
        pod
    }

    /// Creates all nodes and pods. kwok is stopped once they are ready, so that its later updates are not measured.
    pub(super) async fn fill(&mut self) -> Result<()> {
        self.plane.launch(Part::Nodes).await?;
        self.create((0..NAMESPACES).map(|n| namespace(&format!("team-{n}")))).await?;
        self.create((0..self.nodes).map(|n| node(&format!("n{n}")))).await?;
        self.create((0..self.pods).map(|n| self.pod(n))).await?;
        let wait = Wait::up_to(READY_TIMEOUT).every(POLL_INTERVAL);
        wait.until("all nodes and pods are ready", || self.is_ready()).await?;
        self.plane.kill(Part::Nodes)
    }

    async fn create(&self, objects: impl Iterator<Item = Value>) -> Result<()> {
        let made = objects.map(|object| async move { self.api().apply(&object).await });
        stream::iter(made).buffer_unordered(MAX_CONCURRENCY).try_for_each(async |_| Ok(())).await
    }

    async fn is_ready(&self) -> Result<()> {
        let others = "/api/v1/pods?limit=1&fieldSelector=status.phase%21%3DRunning";
        let others = self.api().get(others).await?;
        ensure!(others["items"] == json!([]), "a pod is not running: {}", others["items"][0]);
        let nodes = self.api().get("/api/v1/nodes").await?;
        let mut nodes = nodes["items"].as_array().into_iter().flatten();
        ensure!(
            nodes.all(|node| condition(node, "Ready")["status"] == "True"),
            "a node is not ready"
        );
        Ok(())
    }
}
