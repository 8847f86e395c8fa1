//! A cluster with a namespace `shop`, and Bellwether on it.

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
    support::{PATIENCE, Plane, add_nodes, plane},
};

/// Once nothing was reported for so long, nothing more comes of what was done.
const QUIET: Duration = Duration::from_secs(4);

/// See the module.
pub(crate) struct Scene {
    pub(crate) plane: Plane,
    node: Node,
    reports: Option<Reports>,
}

impl Scene {
    /// Some nodes that are known to be well; none where this machine cannot have a control plane.
    pub(crate) async fn open(nodes: &[&str]) -> Result<Option<Self>> {
        Self::beside(nodes, "", &[]).await
    }

    /// The same with another source, and what that needs in the environment.
    pub(crate) async fn beside(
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
        let scene = Self { plane, node, reports: None };
        for name in nodes {
            scene.until(&format!("node:test:{name}"), "HEALTHY").await?;
        }
        Ok(Some(scene))
    }

    /// Makes an object, and waits until it is known to be well.
    pub(crate) async fn run(&self, object: &Value, id: &str) -> Result<()> {
        self.plane.api().apply(object).await?;
        self.until(id, "HEALTHY").await
    }

    /// Waits until a resource has a health.
    pub(crate) async fn until(&self, id: &str, status: &str) -> Result<()> {
        self.row(&format!("{id} is {status}"), id, |row| row["health_status"] == status).await
    }

    /// Waits until the reason for its health has these words.
    pub(crate) async fn until_said(&self, id: &str, words: &str) -> Result<()> {
        let says =
            |row: &Value| row["reason"].as_str().is_some_and(|reason| reason.contains(words));
        self.row(&format!("{id} says {words:?}"), id, says).await
    }

    /// Waits until it is known that a resource will be so if something lasts that has these words.
    pub(crate) async fn until_pending(&self, id: &str, status: &str, words: &str) -> Result<()> {
        let is_it = |one: &Value| {
            one["health_status"] == status
                && one["reason"].as_str().is_some_and(|reason| reason.contains(words))
        };
        let will_be =
            |row: &Value| row["pending"].as_array().is_some_and(|all| all.iter().any(is_it));
        self.row(&format!("{id} will be {status} for {words:?}"), id, will_be).await
    }

    /// Waits until there is no such resource.
    pub(crate) async fn until_gone(&self, id: &str) -> Result<()> {
        eventually(&format!("{id} is gone"), PATIENCE, async || {
            let rows = self.node.client().list("cluster_id=test").await?;
            ensure!(rows.iter().all(|row| row["resource_id"] != id), "it is there");
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// Waits until a resource is so.
    pub(crate) async fn row(
        &self,
        what: &str,
        id: &str,
        is_so: impl Fn(&Value) -> bool,
    ) -> Result<()> {
        let client = self.node.client();
        eventually(what, PATIENCE, async || {
            let row = client.resource(id).await?;
            ensure!(is_so(&row), "{row}");
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// From now on everything that is reported counts.
    pub(crate) async fn listen(&mut self) -> Result<()> {
        let mut watch = self.node.client().watch(None, "cluster_id=test").await?;
        watch.snapshot(PATIENCE).await?;
        self.reports = Some(Reports::of(watch));
        Ok(())
    }

    /// Waits until nothing more is reported. People were then told of these resources by themselves, and of no others.
    pub(crate) async fn told(&self, title: &str, expected: &[&str]) -> Result<()> {
        let reports = self.reports.as_ref().expect("the scene was listened to");
        eventually("nothing more is reported", PATIENCE, async || {
            ensure!(reports.quiet() >= QUIET, "{}", reports.table());
            Ok::<_, anyhow::Error>(())
        })
        .await?;
        note(&format!("{title}:\n{}", reports.table()));
        ensure!(reports.pages() == expected, "{:?}, not {expected:?}", reports.pages());
        Ok(())
    }
}
