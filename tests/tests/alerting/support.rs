//! Shared helpers of the alerting tests.

use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Config, HttpResponse, Method, Node, component, control, eventually,
    receiver::{Call, Receiver, Reply},
};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// A temporary directory with `routes.yml`.
pub(crate) struct Files(pub(crate) TempDir);

impl Files {
    /// Writes the routes with `group_wait: 500ms` and `group_interval: 1s`.
    pub(crate) fn new(mut routes: Value) -> Result<Self> {
        for (key, value) in [
            ("group_wait", json!("500ms")),
            ("group_interval", json!("1s")),
            ("receiver", routes["receivers"][0]["name"].clone()),
        ] {
            routes["route"][key] = value;
        }
        let files = Self(tempfile::tempdir()?);
        files.write("routes.yml", &routes.to_string())?;
        Ok(files)
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> Result<PathBuf> {
        let file = self.0.path().join(name);
        std::fs::write(&file, text)?;
        Ok(file)
    }

    pub(crate) fn config(&self, mut alerts: Value) -> Config {
        alerts["alertmanager_config_file"] = json!(self.0.path().join("routes.yml"));
        Config::new().shards(2).extra(&format!("alerts: {alerts}"))
    }
}

pub(crate) fn receiver(
    response: impl Fn(&Call) -> Reply + Send + Sync + 'static,
) -> Result<Receiver> {
    Receiver::listen(Ipv4Addr::LOCALHOST.into(), response)
}

pub(crate) fn ok_receiver() -> Result<Receiver> {
    receiver(|_| Reply::of(200, ""))
}

/// Returns a webhook receiver whose URL path is its name.
pub(crate) fn webhook(name: &str, to: &Receiver) -> Value {
    json!({"name": name, "webhook_configs": [{"url": format!("{}/{name}", to.url)}]})
}

/// Returns routes that send every alert named `Test` to each of these receivers.
pub(crate) fn to_all(receivers: &[Value]) -> Value {
    let routes = receivers.iter().map(
        |one| json!({"receiver": one["name"], "matchers": ["alertname=Test"], "continue": true}),
    );
    json!({"route": {"routes": routes.collect::<Value>()}, "receivers": ([&[json!({"name": "nobody"})], receivers].concat())})
}

/// Posts firing or resolved alerts with these labels. Their summary contains several kinds of markup.
pub(crate) async fn post(client: &Client, all: &[Value], fires: bool) -> Result<()> {
    let ends = if fires { "2100-01-01T00:00:00Z" } else { "2000-01-01T00:00:00Z" };
    let body: Value = all
        .iter()
        .map(
            |labels| json!({"labels": labels, "annotations": {"summary": SUMMARY}, "endsAt": ends}),
        )
        .collect();
    client
        .send(Method::POST, "/api/v2/alerts", &[], Some(body.to_string()))
        .await?
        .success()
        .map(drop)
}

/// Sends a JSON body.
pub(crate) async fn send_json(
    client: &Client,
    method: Method,
    path: &str,
    body: &Value,
) -> Result<HttpResponse> {
    client.send(method, path, &[], Some(body.to_string())).await
}

/// A node with authentication.
pub(crate) struct TeamNode {
    pub(crate) admin: Client,
    /// An operator for `team=shop`.
    pub(crate) shop: Client,
    _node: Node,
}

impl TeamNode {
    /// Starts it with this section `alerts`. Checks and the team's receivers may connect to mocks.
    pub(crate) async fn start(alerts: &Value) -> Result<Self> {
        let yaml = format!("auth: {{}}\ntargets: {{allow: [127.0.0.1]}}\nalerts: {alerts}");
        let node = Node::start(&Config::new().shards(1).extra(&yaml)).await?;
        let client = |arguments: &[&str]| node.client().with_token(&node.token(arguments)?);
        let admin = client(&["admin", "--role", "admin"])?;
        let shop = client(&["shop", "--role", "operator", "-l", "team=shop"])?;
        Ok(Self { admin, shop, _node: node })
    }
}

pub(crate) const SUMMARY: &str = "Tür <!channel> & <b>";

/// Waits until `count` requests for `path` have arrived, and returns them.
pub(crate) async fn calls(to: &Receiver, path: &str, count: usize) -> Result<Vec<Call>> {
    eventually(&format!("{path} is called {count} times"), WAIT_TIMEOUT, async || {
        let found = to.calls(path);
        ensure!(found.len() >= count, "it was called {} times", found.len());
        Ok(found)
    })
    .await
}

/// Returns the delivery outcomes of each channel so far, such as `a/slack[0] sent`.
pub(crate) async fn outcomes(node: &Node) -> Result<Vec<String>> {
    let metrics = node.client().get("/metrics").await?.text;
    let lines = metrics
        .lines()
        .filter(|line| line.starts_with("bellwether_notifications_total") && !line.ends_with(" 0"));
    Ok(lines.map(|line| line.split('"').skip(1).step_by(2).collect::<Vec<_>>().join(" ")).collect())
}

pub(crate) fn stdout_of(output: Output) -> Result<String> {
    let text = String::from_utf8(output.stdout)?;
    ensure!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    Ok(text)
}

/// Waits until a CLI command prints `words`, and returns its output.
pub(crate) async fn wait_for_output(
    node: &Node,
    arguments: &[&str],
    words: &str,
) -> Result<String> {
    eventually(&format!("{arguments:?} prints {words:?}"), WAIT_TIMEOUT, async || {
        let text = stdout_of(node.cli(arguments)?)?;
        ensure!(text.contains(words), "{text}");
        Ok(text)
    })
    .await
}

pub(crate) fn run(program: &Path, arguments: &[&str], within: &Path) -> Result<Output> {
    Command::new(program)
        .args(arguments)
        .current_dir(within)
        .output()
        .with_context(|| program.display().to_string())
}

/// Locates a component. Reports a skip and returns `None` if it is not available.
pub(crate) async fn program(name: &str) -> Option<PathBuf> {
    component::find(name).await.map_err(|reason| control::skip(name, &reason.to_string())).ok()
}
