//! A fixture with a node that monitors a small company in three mock clouds.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use bellwether_tests::{
    Config, Node,
    clouds::{Cloud, Clouds, World},
    control::skip,
    eventually,
};
use serde_json::{Value, json};

/// Wait timeout, with headroom for a busy machine.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(180);

/// The mock clouds, their resources and the node.
pub(crate) struct CloudFixture {
    pub(crate) clouds: Clouds,
    pub(crate) world: World,
    pub(crate) node: Node,
}

/// Starts and populates the clouds, without a node. Returns `None` if they are not available.
pub(crate) async fn clouds() -> Result<Option<(Clouds, World)>> {
    let programs =
        Clouds::available().await.inspect_err(|reason| skip("clouds", &reason.to_string()));
    let Ok(programs) = programs else { return Ok(None) };
    let clouds = Clouds::start(programs).await?;
    let world = clouds.populate().await?;
    Ok(Some((clouds, world)))
}

/// Returns the configuration of a source with a short refresh interval, extended with the keys in `more`.
/// Requests time out after a quarter of `ttl`, which is long because the mocks are slow on a busy machine.
pub(crate) fn source(cloud: Cloud, more: &Value) -> Value {
    let mut keys = json!({"refresh": "2s", "ttl": "4m"});
    more.as_object().into_iter().flatten().for_each(|(key, value)| keys[key] = value.clone());
    Clouds::source(cloud, &keys)
}

pub(crate) fn config(sources: &[Value]) -> Config {
    Config::new().shards(4).timing("1s", "500ms").extra(&format!("sources: {}", json!(sources)))
}

impl CloudFixture {
    /// Prepares a node with these sources, without starting it.
    pub(crate) async fn prepare(sources: &[Value]) -> Result<Option<Self>> {
        let Some((clouds, world)) = clouds().await? else { return Ok(None) };
        let mut node = Node::prepare(&config(sources))?;
        clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
        Ok(Some(Self { clouds, world, node }))
    }

    /// Starts a node with all three clouds and the keys in `more`, and waits until all resources are discovered.
    pub(crate) async fn open(more: &Value) -> Result<Option<Self>> {
        let Some(mut fixture) = Self::prepare(&Cloud::ALL.map(|cloud| source(cloud, more))).await?
        else {
            return Ok(None);
        };
        fixture.node.launch().await?;
        fixture.until_all_healthy().await?;
        Ok(Some(fixture))
    }

    /// Waits until all cloud resources and the sources are HEALTHY.
    pub(crate) async fn until_all_healthy(&self) -> Result<()> {
        self.until_listed(
            "health_status=HEALTHY",
            World::SIZES.iter().sum::<usize>() + Cloud::ALL.len(),
        )
        .await
    }

    /// Waits until a filter matches exactly `count` resources.
    pub(crate) async fn until_listed(&self, filter: &str, count: usize) -> Result<()> {
        eventually(&format!("{count} resources match {filter}"), WAIT_TIMEOUT, async || {
            let listed = self.node.client().list(filter).await?.len();
            if listed != count {
                let all = self.node.client().list("").await?;
                let line = |row: &Value| {
                    format!("{} {} {}", row["resource_id"], row["health_status"], row["reason"])
                };
                bail!("{listed} match: {:#?}", all.iter().map(line).collect::<Vec<_>>());
            }
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// Waits until a resource has this status, and `words` in its reason.
    pub(crate) async fn until(&self, id: &str, status: &str, words: &str) -> Result<Value> {
        self.row(id, |row| {
            row["health_status"] == status
                && row["reason"].as_str().is_some_and(|reason| reason.contains(words))
        })
        .await
    }

    /// Waits until a resource satisfies the predicate.
    pub(crate) async fn row(&self, id: &str, predicate: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(&format!("{id} is as expected"), WAIT_TIMEOUT, async || {
            let row = self.node.client().resource(id).await?;
            ensure!(predicate(&row), "{row}");
            Ok::<_, anyhow::Error>(row)
        })
        .await
    }

    /// Runs a CLI command and returns its stdout and stderr.
    pub(crate) fn cli_output(&self, arguments: &[&str]) -> Result<String> {
        let mut command = self.node.command();
        let done = command
            .envs(self.clouds.environment())
            .env("BELLWETHER_SERVER", self.node.address())
            .args(arguments)
            .output()?;
        Ok(String::from_utf8(done.stdout)? + &String::from_utf8(done.stderr)?)
    }
}
