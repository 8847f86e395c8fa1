//! A small company in three clouds, and Bellwether on it.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node,
    clouds::{Cloud, Clouds, World},
    control::skip,
    eventually,
};
use serde_json::{Value, json};

/// Long enough for a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// See the module.
pub(crate) struct Scene {
    pub(crate) clouds: Clouds,
    pub(crate) world: World,
    pub(crate) node: Node,
}

/// The clouds alone; none if this machine cannot have them.
pub(crate) async fn clouds() -> Result<Option<(Clouds, World)>> {
    let programs = Clouds::available().await.inspect_err(|why| skip("clouds", &why.to_string()));
    let Ok(programs) = programs else { return Ok(None) };
    let clouds = Clouds::start(programs).await?;
    let world = clouds.populate().await?;
    Ok(Some((clouds, world)))
}

/// A source that lists often, with more keys.
pub(crate) fn source(cloud: Cloud, more: &Value) -> Value {
    let mut keys = json!({"refresh": "2s", "ttl": "12s"});
    more.as_object().into_iter().flatten().for_each(|(key, value)| keys[key] = value.clone());
    Clouds::source(cloud, &keys)
}

pub(crate) fn config(sources: &[Value]) -> Config {
    Config::new().shards(4).timing("1s", "500ms").extra(&format!("sources: {}", json!(sources)))
}

impl Scene {
    /// With these sources; the node is not started.
    pub(crate) async fn prepare(sources: &[Value]) -> Result<Option<Self>> {
        let Some((clouds, world)) = clouds().await? else { return Ok(None) };
        let mut node = Node::prepare(&config(sources))?;
        clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
        Ok(Some(Self { clouds, world, node }))
    }

    /// With all three clouds, once everything is found.
    pub(crate) async fn open() -> Result<Option<Self>> {
        let Some(mut scene) =
            Self::prepare(&Cloud::ALL.map(|cloud| source(cloud, &json!({})))).await?
        else {
            return Ok(None);
        };
        scene.node.launch().await?;
        scene.until_all_is_well().await?;
        Ok(Some(scene))
    }

    /// Waits until all that the clouds have is HEALTHY, and so are the sources.
    pub(crate) async fn until_all_is_well(&self) -> Result<()> {
        self.until_listed(
            "health_status=HEALTHY",
            World::SIZES.iter().sum::<usize>() + Cloud::ALL.len(),
        )
        .await
    }

    /// Waits until a filter selects so many.
    pub(crate) async fn until_listed(&self, filter: &str, count: usize) -> Result<()> {
        eventually(&format!("{count} are {filter}"), PATIENCE, async || {
            let listed = self.node.client().list(filter).await?.len();
            ensure!(listed == count, "{listed} are:\n{}", self.says(&["get"])?);
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// Waits until a resource has a health, and these words in its reason.
    pub(crate) async fn until(&self, id: &str, status: &str, words: &str) -> Result<Value> {
        self.row(id, |row| {
            row["health_status"] == status
                && row["reason"].as_str().is_some_and(|reason| reason.contains(words))
        })
        .await
    }

    /// Waits until a resource is so.
    pub(crate) async fn row(&self, id: &str, is_so: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(&format!("{id} is as expected"), PATIENCE, async || {
            let row = self.node.client().resource(id).await?;
            ensure!(is_so(&row), "{row}");
            Ok::<_, anyhow::Error>(row)
        })
        .await
    }

    /// What a command prints.
    pub(crate) fn says(&self, arguments: &[&str]) -> Result<String> {
        let mut command = self.node.command();
        let done = command
            .envs(self.clouds.environment())
            .env("BELLWETHER_SERVER", self.node.address())
            .args(arguments)
            .output()?;
        Ok(String::from_utf8(done.stdout)? + &String::from_utf8(done.stderr)?)
    }
}
