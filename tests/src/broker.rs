//! A standalone Apache Pulsar broker for one test, on loopback or on the test's private network.

mod auth;
mod cluster;

use std::{
    net::{IpAddr, Ipv4Addr},
    path::PathBuf,
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use reqwest::{Method, RequestBuilder, Response};
use serde_json::Value;

pub use auth::BrokerAuth;
pub use cluster::BrokerCluster;

use crate::{
    component::{self, Missing},
    ports::free_port,
    process::Process,
    wait::eventually,
};

/// Startup timeout, with headroom for a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Maximum number of log lines shown after a failed start.
const MAX_ERROR_LINES: usize = 20;
/// Timeout for admin API requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// `PULSAR_MEM` in Pulsar's `conf/pulsar_env.sh`. With the smaller heap of tests, garbage collection delays messages.
const DEFAULT_MEMORY: &str = "-Xms2g -Xmx2g -XX:MaxDirectMemorySize=4g";
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A running broker. It is killed on drop, and when this process exits.
#[derive(Debug)]
pub struct Broker {
    process: Option<Process>,
    program: PathBuf,
    directory: tempfile::TempDir,
    ip: IpAddr,
    port: u16,
    http: u16,
    /// Reused, because building one parses the system's CAs, which would take CPU from a starting broker at each poll.
    client: reqwest::Client,
    auth: Option<BrokerAuth>,
    /// Further settings and options for the launcher.
    arguments: Vec<String>,
    is_for_benchmark: bool,
}

impl Broker {
    /// Returns the path of the Pulsar launcher, downloading it on first use.
    ///
    /// # Errors
    ///
    /// Fails if Pulsar is not available on this machine.
    pub async fn available() -> Result<PathBuf, Missing> {
        component::find("pulsar").await
    }

    /// Starts an empty broker on loopback.
    ///
    /// # Errors
    ///
    /// Fails if the broker does not become ready.
    pub async fn start(program: PathBuf) -> Result<Self> {
        Self::start_at(program, LOOPBACK).await
    }

    /// Starts an empty broker on the given local address.
    ///
    /// # Errors
    ///
    /// Fails if the broker does not become ready.
    pub async fn start_at(program: PathBuf, ip: IpAddr) -> Result<Self> {
        Self::new(program, ip, tempfile::tempdir()?)?.launched().await
    }

    /// Starts a broker for a benchmark, which stores its data in `directory`. It has Pulsar's default memory.
    ///
    /// # Errors
    ///
    /// Fails if the broker does not become ready.
    pub async fn start_in(program: PathBuf, directory: tempfile::TempDir) -> Result<Self> {
        let mut broker = Self::new(program, LOOPBACK, directory)?;
        broker.is_for_benchmark = true;
        broker.launched().await
    }

    /// Starts a broker that requires token authentication and serves TLS.
    ///
    /// # Errors
    ///
    /// Fails if the broker does not become ready.
    pub async fn secured(program: PathBuf) -> Result<Self> {
        let mut broker = Self::new(program, LOOPBACK, tempfile::tempdir()?)?;
        broker.auth = Some(BrokerAuth::new(broker.directory.path())?);
        broker.launched().await
    }

    /// Starts a secured broker whose TLS listener is named `external`, and also requires a client certificate.
    ///
    /// # Errors
    ///
    /// Fails if the broker does not become ready.
    pub async fn with_mutual_tls(program: PathBuf) -> Result<Self> {
        let mut broker = Self::new(program, LOOPBACK, tempfile::tempdir()?)?;
        let auth = BrokerAuth::new(broker.directory.path())?;
        broker.arguments = vec![
            "tlsRequireTrustedClientCertOnConnect=true".to_owned(),
            format!("tlsTrustCertsFilePath={}", auth.ca_file().display()),
            format!("advertisedListeners=internal:{},external:{}", broker.url(), auth.url()),
            "internalListenerName=internal".to_owned(),
        ];
        broker.auth = Some(auth);
        broker.launched().await
    }

    fn new(program: PathBuf, ip: IpAddr, directory: tempfile::TempDir) -> Result<Self> {
        let port = free_port()?;
        let http = free_port()?;
        Ok(Self {
            process: None,
            program,
            directory,
            ip,
            port,
            http,
            // An idle connection would not survive a restart of the broker.
            client: reqwest::Client::builder().pool_max_idle_per_host(0).build()?,
            auth: None,
            arguments: Vec::new(),
            is_for_benchmark: false,
        })
    }

    async fn launched(mut self) -> Result<Self> {
        self.launch().await?;
        Ok(self)
    }

    /// Returns the TLS and authentication settings of a secured broker.
    ///
    /// # Errors
    ///
    /// Fails if the broker was started without authentication.
    pub fn auth(&self) -> Result<&BrokerAuth> {
        self.auth.as_ref().context("the broker was started without authentication")
    }

    /// Starts or restarts the broker with its existing data.
    ///
    /// # Errors
    ///
    /// Fails if the broker does not become ready.
    pub async fn launch(&mut self) -> Result<()> {
        let mut command = Command::new("nice");
        command.args(["-n", &priority_boost().to_string()]).arg(&self.program);
        if self.is_for_benchmark {
            // Unlike `JAVA_TOOL_OPTIONS`, this overrides the launcher's options.
            command.env("_JAVA_OPTIONS", DEFAULT_MEMORY);
        }
        command.arg(self.directory.path().join("pulsar"));
        command.args([self.port.to_string(), self.http.to_string()]);
        command.args(["bindAddress", "advertisedAddress"].map(|key| format!("{key}={}", self.ip)));
        command.args(self.auth.as_ref().map(BrokerAuth::settings).transpose()?.unwrap_or_default());
        command.args(&self.arguments);
        let output = self.directory.path().join("output");
        self.process = Some(Process::start("the broker", &mut command, &output)?);
        let serves = eventually("the broker is ready", START_TIMEOUT, || self.check_health()).await;
        serves.with_context(|| self.error_log())
    }

    /// Returns the errors and warnings from the broker's log, followed by its output.
    fn error_log(&self) -> String {
        let read = |path: &str| {
            let text = std::fs::read_to_string(self.directory.path().join(path));
            text.unwrap_or_default()
        };
        let log = read("pulsar/pulsar.log");
        let errors = log.lines().filter(|line| {
            line.contains(" ERROR ") || line.starts_with("Caused by") || line.contains(" WARN ")
        });
        let errors: Vec<&str> = errors.take(MAX_ERROR_LINES).collect();
        format!("{}\n{}", errors.join("\n"), read("output"))
    }

    /// Checks that the broker is healthy and has created the default namespace. A new broker reports healthy before the
    /// namespace exists.
    async fn check_health(&self) -> Result<()> {
        let response = self.get("brokers/health").await?.text().await?;
        if response.trim() != "ok" {
            bail!("the health check returned {response}");
        }
        self.get("namespaces/public/default").await?.error_for_status()?;
        Ok(())
    }

    /// Kills the broker.
    ///
    /// # Errors
    ///
    /// Fails if waiting for the process fails.
    pub fn kill(&mut self) -> Result<()> {
        self.process.take().map_or(Ok(()), |mut process| process.kill())
    }

    /// The process id, while the broker is running.
    #[must_use]
    pub fn pid(&self) -> Option<rustix::process::Pid> {
        let id = self.process.as_ref()?.pid();
        rustix::process::Pid::from_raw(i32::try_from(id).ok()?)
    }

    /// Creates the partitioned topic `TENANT/NAMESPACE/NAME` unless it exists.
    ///
    /// # Errors
    ///
    /// Returns the broker's last error once retries time out.
    pub async fn create(&self, topic: &str, partitions: u32) -> Result<()> {
        let url = self.admin(&format!("persistent/{topic}/partitions"));
        let put = || self.client.put(&url).header("content-type", "application/json");
        eventually("the topic is created", REQUEST_TIMEOUT, async || {
            let response =
                put().body(partitions.to_string()).timeout(REQUEST_TIMEOUT).send().await?;
            if response.status() != reqwest::StatusCode::CONFLICT {
                response.error_for_status()?;
            }
            Ok::<_, anyhow::Error>(())
        })
        .await
    }

    /// Returns a topic's partition count.
    ///
    /// # Errors
    ///
    /// Fails if the request fails, for example because the topic does not exist.
    pub async fn partitions(&self, topic: &str) -> Result<u64> {
        let response = self.get(&format!("persistent/{topic}/partitions")).await?;
        let response: Value = response.error_for_status()?.json().await?;
        response["partitions"].as_u64().context("the response has no partition count")
    }

    /// Deletes a topic and all its partitions, even if it is in use.
    ///
    /// # Errors
    ///
    /// Fails if the request fails.
    pub async fn delete(&self, topic: &str) -> Result<()> {
        let url = self.admin(&format!("persistent/{topic}/partitions?force=true"));
        self.client.delete(url).timeout(REQUEST_TIMEOUT).send().await?.error_for_status()?;
        Ok(())
    }

    /// Returns the names of all subscriptions ever made to a topic, including deleted ones, from the broker's log.
    ///
    /// # Errors
    ///
    /// Fails if the log cannot be read.
    pub fn subscribed(&self, topic: &str) -> Result<Vec<String>> {
        let log = std::fs::read_to_string(self.directory.path().join("pulsar/pulsar.log"))?;
        let begin = format!("Subscribing on topic persistent://{topic}-partition-");
        let name = |line: &str| {
            let (_, line) = line.split_once(&begin)?;
            Some(line.split_once(" / ")?.1.split_once(". consumerId")?.0.to_owned())
        };
        Ok(log.lines().filter_map(name).collect())
    }

    /// Deletes all of the broker's data. The broker must be stopped.
    ///
    /// # Errors
    ///
    /// Fails if the directory cannot be removed.
    pub fn wipe(&self) -> Result<()> {
        Ok(std::fs::remove_dir_all(self.directory.path().join("pulsar"))?)
    }

    /// The service URL for clients.
    #[must_use]
    pub fn url(&self) -> String {
        format!("pulsar://{}:{}", self.ip, self.port)
    }

    /// The port of the service URL.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The base URL of the admin API.
    #[must_use]
    pub fn admin_url(&self) -> String {
        format!("http://{}:{}", self.ip, self.http)
    }

    /// The URL of a path in the admin API.
    #[must_use]
    pub fn admin(&self, path: &str) -> String {
        format!("{}/admin/v2/{path}", self.admin_url())
    }

    /// Sends a request to the admin API, as the superuser.
    ///
    /// # Errors
    ///
    /// Fails if the request fails.
    pub async fn change(&self, method: Method, path: &str, body: &Value) -> Result<()> {
        let response = self.request(method, path)?.json(body).send().await?;
        let status = response.status();
        if !status.is_success() {
            bail!("{path} returned {status}: {}", response.text().await?);
        }
        Ok(())
    }

    async fn get(&self, path: &str) -> Result<Response> {
        Ok(self.request(Method::GET, path)?.send().await?)
    }

    fn request(&self, method: Method, path: &str) -> Result<RequestBuilder> {
        let mut request = self.client.request(method, self.admin(path));
        if let Some(broker_auth) = &self.auth {
            request = request.bearer_auth(broker_auth.token(REQUEST_TIMEOUT)?);
        }
        Ok(request.timeout(REQUEST_TIMEOUT))
    }

    /// Returns the number of messages in a topic, as counted by the broker.
    ///
    /// # Errors
    ///
    /// Fails if the request fails.
    pub async fn messages(&self, topic: &str) -> Result<u64> {
        let stats = self.get(&format!("persistent/{topic}/internalStats")).await?;
        let stats: Value = stats.error_for_status()?.json().await?;
        stats["numberOfEntries"].as_u64().context("the response has no message count")
    }

    /// Returns a property of a topic's `n`-th message, counting from 1.
    ///
    /// # Errors
    ///
    /// Fails if the request fails or the property is missing.
    pub async fn property(&self, topic: &str, n: u64, name: &str) -> Result<String> {
        let query = format!("initialPosition=earliest&messagePosition={n}");
        let response = self.get(&format!("persistent/{topic}/examinemessage?{query}")).await?;
        let response = response.error_for_status()?;
        let properties =
            response.headers().get("X-Pulsar-PROPERTY").context("the message has no properties")?;
        let properties: Value = serde_json::from_slice(properties.as_bytes())?;
        let value = properties[name]
            .as_str()
            .with_context(|| format!("the message has no property {name}"))?;
        Ok(value.to_owned())
    }
}

/// Returns how far this process's priority is raised. The broker is CPU-heavy at startup and must not inherit that
/// priority.
fn priority_boost() -> i32 {
    rustix::process::getpriority_process(None).map_or(0, |priority| (-priority).max(0))
}
