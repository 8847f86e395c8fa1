//! A single OpenSearch node on loopback, from the component `opensearch`.
//!
//! It starts in a few seconds, because Java is run directly, and with no module but the HTTP server.
//! OpenSearch refuses to run as root, so it then runs as `nobody`, from a copy of the component.

use std::{
    fs,
    os::unix::{fs::chown, process::CommandExt},
    path::Path,
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Client, component, control, ports::free_port, process::Process};

const NOBODY: u32 = 65_534;
const START_TIMEOUT: Duration = Duration::from_secs(300);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const HEAP: [&str; 3] = ["-Xms512m", "-Xmx512m", "-XX:+UseSerialGC"];
const JAVA_OPTIONS: &str = "-XX:-UsePerfData \
    -javaagent:agent/opensearch-agent.jar -Dlog4j2.disable.jmx=true -Dopensearch.distribution.type=tar -cp lib/*";
const SETTINGS: &str = "discovery.type: single-node\nnetwork.host: 127.0.0.1\n\
    cluster.routing.allocation.disk.threshold_enabled: false\n";
const LOGGING: &str = "appender.c.type=Console\nappender.c.name=c\nrootLogger.level=info\n\
    rootLogger.appenderRef.c.ref=c\n";

/// An OpenSearch server without authentication.
#[derive(Debug)]
pub struct OpenSearch {
    port: u16,
    process: Option<Process>,
    dir: TempDir,
}

impl OpenSearch {
    /// Starts a server. Returns `None`, after a `skipped:` line, if this machine does not have the component.
    ///
    /// # Errors
    ///
    /// Fails with the tail of the server's log if it does not start.
    pub async fn start() -> Result<Option<Self>> {
        let test = std::thread::current().name().unwrap_or("opensearch").to_owned();
        let found = component::find("opensearch").await;
        let Ok(component) = found.inspect_err(|missing| control::skip(&test, &missing.0)) else {
            return Ok(None);
        };
        let mut server = Self { port: free_port()?, process: None, dir: tempfile::tempdir()? };
        server.install(&component)?;
        server.restart().await?;
        Ok(Some(server))
    }

    /// The server's URL.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Kills the server with SIGKILL.
    ///
    /// # Errors
    ///
    /// Fails if waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        self.process.take().map_or(Ok(()), |mut process| process.kill())
    }

    /// Starts the server on the same data and port, and waits until its indices are available.
    ///
    /// # Errors
    ///
    /// Fails with the tail of the server's log if it does not start.
    pub async fn restart(&mut self) -> Result<()> {
        self.kill()?;
        let log = self.dir.path().join("log");
        let mut process = Process::start("opensearch", &mut self.command(), &log)?;
        let client = Client::new(&self.url());
        let is_ready = async || {
            let health = client.get("/_cluster/health?wait_for_status=yellow&timeout=1s").await;
            health.is_ok_and(|health| health.status.is_success())
        };
        process.until_ready(START_TIMEOUT, is_ready).await?;
        self.process = Some(process);
        Ok(())
    }

    /// Sends a request, without a body if that is `null`, and returns the response's body.
    ///
    /// # Errors
    ///
    /// Fails unless the status is 2xx.
    pub async fn request(&self, method: Method, path: &str, body: Value) -> Result<Value> {
        let client = Client::new(&self.url()).with_timeout(REQUEST_TIMEOUT);
        let body = (!body.is_null()).then(|| body.to_string());
        Ok(client.send(method, path, &[], body).await?.success()?.json())
    }

    /// Returns all documents in the indices that match a pattern.
    ///
    /// # Errors
    ///
    /// Fails if an index is unavailable, or if there are 10,000 or more.
    pub async fn documents(&self, pattern: &str) -> Result<Vec<Value>> {
        self.request(Method::POST, &format!("/{pattern}/_refresh"), Value::Null).await?;
        let path = format!("/{pattern}/_search?allow_partial_search_results=false");
        let found = self.request(Method::POST, &path, json!({"size": 10_000})).await?;
        let hits = found["hits"]["hits"].as_array().context("no hits")?;
        ensure!(hits.len() < 10_000, "too many documents in {pattern}");
        Ok(hits.iter().map(|hit| hit["_source"].clone()).collect())
    }

    fn install(&self, component: &Path) -> Result<()> {
        let (home, original) = (self.dir.path(), component.join("libexec/opensearch"));
        for name in ["", "modules", "plugins", "config", "logs", "data", "tmp"] {
            fs::create_dir_all(home.join(name))?;
            if is_root() {
                chown(home.join(name), Some(NOBODY), Some(NOBODY))?;
            }
        }
        copy(&component.join("lib"), &home.join("runtime"))?;
        for name in ["lib", "agent", "modules/transport-netty4"] {
            copy(&original.join(name), &home.join(name))?;
        }
        let ports = format!("http.port: {}\ntransport.port: {}\n", self.port, free_port()?);
        fs::write(home.join("config/opensearch.yml"), SETTINGS.to_owned() + &ports)?;
        Ok(fs::write(home.join("config/log4j2.properties"), LOGGING)?)
    }

    fn command(&self) -> Command {
        let home = self.dir.path();
        let mut command = Command::new(home.join("runtime/jvm/bin/java"));
        command
            .current_dir(home)
            .arg(component::JAVA_COMPILER)
            .args(HEAP)
            .args(JAVA_OPTIONS.split(' '));
        for (property, name) in [
            ("opensearch.path.home", ""),
            ("opensearch.path.conf", "config"),
            ("java.io.tmpdir", "tmp"),
        ] {
            command.arg(format!("-D{property}={}", home.join(name).display()));
        }
        command.arg("org.opensearch.bootstrap.OpenSearch");
        if is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Hard links are quicker, but work only within a file system.
fn copy(from: &Path, to: &Path) -> Result<()> {
    let cp = |flags| Command::new("cp").arg(flags).arg(from).arg(to).output();
    let is_copied = cp("-alT")?.status.success() || cp("-aT")?.status.success();
    ensure!(is_copied, "cannot copy {}", from.display());
    Ok(())
}
