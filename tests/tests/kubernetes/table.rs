//! Checks each row of the health table on an API server without controllers. Each object has the status that the test
//! sets, as validated, defaulted and served by the API server.
//!
//! Volume usage comes from a kubelet, and a claim's `healthStatus` needs a later Kubernetes version. The source's own
//! tests cover those two rows.

mod machines;
mod workloads;

use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node,
    control::{note, skip},
    eventually,
    kubernetes::{ControlPlane, Part, User, path},
};
use model::WallTime;
use serde_json::{Value, json};

use crate::support::WAIT_TIMEOUT;

const NAMESPACE: &str = "default";

/// An object and its expected health.
struct Row {
    object: Value,
    status: Value,
    is_deleted: bool,
    expected: Option<Expected>,
}

struct Expected {
    health: &'static str,
    words: &'static str,
    /// True if the status is expected as pending: only the API server can set its start time, so it cannot be
    /// backdated.
    is_pending: bool,
}

impl Row {
    fn of(object: Value, status: Value) -> Self {
        Self { object, status, is_deleted: false, expected: None }
    }

    /// Sets the value at a path such as `spec.paused`.
    fn with(mut self, path: &str, value: impl Into<Value>) -> Self {
        *path.split('.').fold(&mut self.object, |object, key| &mut object[key]) = value.into();
        self
    }

    fn deleted(self) -> Self {
        Self { is_deleted: true, ..self }
    }

    fn is(self, health: &'static str, words: &'static str) -> Self {
        Self { expected: Some(Expected { health, words, is_pending: false }), ..self }
    }

    fn will_be(self, health: &'static str, words: &'static str) -> Self {
        Self { expected: Some(Expected { health, words, is_pending: true }), ..self }
    }

    async fn make(&self, plane: &ControlPlane) -> Result<()> {
        let path = path(&self.object).context("the object has no name")?;
        plane.api().apply(&self.object).await?;
        if !self.status.is_null() {
            plane.api().patch(&format!("{path}/status"), &json!({"status": self.status})).await?;
        }
        if self.is_deleted {
            plane.api().delete(&format!("{path}?gracePeriodSeconds=0")).await?;
        }
        Ok(())
    }

    /// Describes how the object's resource differs from the expectation. Object names are unique.
    fn difference(&self, resources: &[Value]) -> Option<String> {
        let Expected { health, words, is_pending } = self.expected.as_ref()?;
        let name = self.object["metadata"]["name"].as_str().unwrap_or_default();
        let is_its = |id: &str| id.ends_with(&format!(":{name}"));
        let found = resources.iter().find(|one| one["resource_id"].as_str().is_some_and(is_its));
        let found = found.unwrap_or(&Value::Null);
        let is_expected = |one: &Value| {
            one["health_status"] == *health && one["reason"].to_string().contains(words)
        };
        let pending = found["pending"].as_array().map_or(&[][..], Vec::as_slice);
        let is_match = if *is_pending {
            pending.iter().any(is_expected)
        } else {
            is_expected(found) && (*health != "HEALTHY" || pending.is_empty())
        };
        let seen = json!([found["health_status"], found["reason"], pending]);
        (!is_match).then(|| format!("{name}: {seen}, expected {health} with {words:?}"))
    }
}

fn object(version: &str, kind: &str, name: &str) -> Value {
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}})
}

fn ago(minutes: i64) -> Value {
    let now =
        SystemTime::UNIX_EPOCH.elapsed().expect("the clock is after 1970").as_secs().cast_signed();
    json!(WallTime((now - minutes * 60) * 1_000))
}

fn condition(name: &str, status: &str, reason: &str, minutes: i64) -> Value {
    json!({"type": name, "status": status, "reason": reason, "lastTransitionTime": ago(minutes)})
}

fn owner(version: &str, kind: &str, name: &str) -> Value {
    json!([{"apiVersion": version, "kind": kind, "name": name, "uid": name, "controller": true}])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_every_row_holds_for_an_object_of_a_real_api_server() -> Result<()> {
    let programs = match ControlPlane::available().await {
        Ok(programs) => programs,
        Err(reason) => {
            skip("kubernetes", &reason.to_string());
            return Ok(());
        }
    };
    let plane = ControlPlane::start(programs, &[Part::Store, Part::Server]).await?;
    let rows: Vec<Row> = machines::rows().chain(workloads::rows()).collect();
    let mut rejected = Vec::new();
    for row in &rows {
        rejected.extend(row.make(&plane).await.err().map(|reason| reason.to_string()));
    }
    ensure!(rejected.is_empty(), "{}", rejected.join("\n"));
    let kubeconfig = plane.kubeconfig(User::Admin, None)?;
    let source = json!({"kubernetes": {"name": "test", "kubeconfig_file": kubeconfig}});
    let node = Node::start(&Config::new().extra(&format!("sources: [{source}]"))).await?;
    eventually("all resources match the table", WAIT_TIMEOUT, async || {
        let resources = node.client().list("limit=500").await?;
        let invalid: Vec<String> =
            rows.iter().filter_map(|row| row.difference(&resources)).collect();
        ensure!(invalid.is_empty(), "{}", invalid.join("\n"));
        Ok::<_, anyhow::Error>(())
    })
    .await?;
    note(&format!(
        "{} objects have the expected health",
        rows.iter().flat_map(|row| &row.expected).count()
    ));
    Ok(())
}
