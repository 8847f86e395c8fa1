//! A fixture with a node that monitors a Kubernetes cluster with the namespace `shop`.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node,
    control::note,
    eventually,
    kubernetes::{User, objects::namespace},
};
use serde_json::{Value, json};

use crate::{
    reports::Reports,
    support::{Plane, WAIT_TIMEOUT, add_nodes, plane},
};

/// After this long without a change, an action is assumed to have no further effects.
const SETTLE_TIME: Duration = Duration::from_secs(4);

/// The control plane, the Bellwether node and the recorded changes.
pub(crate) struct KubernetesFixture {
    pub(crate) plane: Plane,
    node: Node,
    reports: Option<Reports>,
}

impl KubernetesFixture {
    /// Starts with these Kubernetes nodes and waits until they are HEALTHY. Returns `None` if no control plane is
    /// available.
    pub(crate) async fn open(nodes: &[&str]) -> Result<Option<Self>> {
        Self::open_with_source(nodes, "", &[]).await
    }

    /// Like [`KubernetesFixture::open`], with a second source and the environment variables that it needs.
    pub(crate) async fn open_with_source(
        nodes: &[&str],
        other: &str,
        variables: &[(&str, String)],
    ) -> Result<Option<Self>> {
        let Some(plane) = plane().await? else { return Ok(None) };
        add_nodes(&plane, nodes).await?;
        plane.api().apply(&namespace("shop")).await?;
        let kubeconfig = plane.kubeconfig(User::Admin, None)?;
        let source = json!({"kubernetes": {"name": "test", "kubeconfig_file": kubeconfig}});
        let mut node =
            Node::prepare(&Config::new().extra(&format!("sources: [{source}, {other}]")))?;
        variables.iter().for_each(|(name, value)| node.launcher().set(name, value));
        node.launch().await?;
        let fixture = Self { plane, node, reports: None };
        for name in nodes {
            fixture.until(&format!("node:test:{name}"), "HEALTHY").await?;
        }
        Ok(Some(fixture))
    }

    /// Creates an object and waits until its resource is HEALTHY.
    pub(crate) async fn run(&self, object: &Value, id: &str) -> Result<()> {
        self.plane.api().apply(object).await?;
        self.until(id, "HEALTHY").await
    }

    /// Waits until a resource has this status.
    pub(crate) async fn until(&self, id: &str, status: &str) -> Result<()> {
        self.row(&format!("{id} is {status}"), id, |row| row["health_status"] == status).await
    }

    /// Waits until a resource's reason contains `words`.
    pub(crate) async fn until_reason(&self, id: &str, words: &str) -> Result<()> {
        let has_reason =
            |row: &Value| row["reason"].as_str().is_some_and(|reason| reason.contains(words));
        self.row(&format!("the reason of {id} contains {words:?}"), id, has_reason).await
    }

    /// Waits until a resource has a pending problem with this status and `words` in its reason.
    pub(crate) async fn until_pending(&self, id: &str, status: &str, words: &str) -> Result<()> {
        let is_it = |one: &Value| {
            one["health_status"] == status
                && one["reason"].as_str().is_some_and(|reason| reason.contains(words))
        };
        let will_be =
            |row: &Value| row["pending"].as_array().is_some_and(|all| all.iter().any(is_it));
        self.row(&format!("{id} is pending {status} with {words:?}"), id, will_be).await
    }

    /// Waits until a resource no longer exists.
    pub(crate) async fn until_gone(&self, id: &str) -> Result<()> {
        eventually(&format!("{id} is gone"), WAIT_TIMEOUT, async || {
            let rows = self.node.client().list("cluster_id=test").await?;
            ensure!(rows.iter().all(|row| row["resource_id"] != id), "it still exists");
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// Waits until a resource satisfies the predicate.
    pub(crate) async fn row(
        &self,
        what: &str,
        id: &str,
        predicate: impl Fn(&Value) -> bool,
    ) -> Result<()> {
        let client = self.node.client();
        eventually(what, WAIT_TIMEOUT, async || {
            let row = client.resource(id).await?;
            ensure!(predicate(&row), "{row}");
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// Starts recording health changes.
    pub(crate) async fn start_recording(&mut self) -> Result<()> {
        let mut watch = self.node.client().watch(None, "cluster_id=test").await?;
        watch.snapshot(WAIT_TIMEOUT).await?;
        self.reports = Some(Reports::of(watch));
        Ok(())
    }

    /// Waits until changes stop, then checks that exactly the `expected` resources would have paged.
    pub(crate) async fn expect_pages(&self, title: &str, expected: &[&str]) -> Result<()> {
        let reports = self.reports.as_ref().expect("recording was started");
        eventually("the changes stop", WAIT_TIMEOUT, async || {
            ensure!(reports.quiet() >= SETTLE_TIME, "{}", reports.table());
            Ok::<_, anyhow::Error>(())
        })
        .await?;
        note(&format!("{title}:\n{}", reports.table()));
        ensure!(
            reports.pages() == expected,
            "paged for {:?}, expected {expected:?}",
            reports.pages()
        );
        Ok(())
    }
}
