//! A real Kubernetes control plane for one test, on loopback: etcd and the API server, and optionally controllers, a
//! scheduler and simulated nodes.

mod access;
mod api;
pub mod objects;
mod part;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

pub use access::User;
pub use api::{Api, path};
pub use part::Part;

use crate::{
    component::{self, Missing},
    ports::free_port,
    process::Process,
};
use access::Access;
use part::Settings;

/// Startup timeout for each component, with headroom for a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(90);

/// The paths of the control plane's executables.
#[derive(Debug, Clone)]
pub struct Programs {
    etcd: PathBuf,
    /// The directory with the Kubernetes executables.
    kubernetes: PathBuf,
    kwok: PathBuf,
}

/// A running control plane. Its processes are killed on drop, and when this process exits.
#[derive(Debug)]
pub struct ControlPlane {
    running: BTreeMap<Part, Process>,
    programs: Programs,
    /// The port of each component, stable across restarts.
    ports: BTreeMap<Part, u16>,
    access: Access,
    api: Api,
    directory: tempfile::TempDir,
}

impl ControlPlane {
    /// Locates the executables, building them on first use, which takes several minutes.
    ///
    /// # Errors
    ///
    /// Fails if they are not available on this machine.
    pub async fn available() -> Result<Programs, Missing> {
        Ok(Programs {
            etcd: component::find("etcd").await?,
            kubernetes: component::find("kubernetes").await?,
            kwok: component::find("kwok").await?,
        })
    }

    /// Starts an empty control plane. `parts` must be in dependency order.
    ///
    /// # Errors
    ///
    /// Fails if a component does not become ready.
    pub async fn start(programs: Programs, parts: &[Part]) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let ports = Part::ALL.into_iter().map(|part| Ok((part, free_port()?)));
        let ports: BTreeMap<Part, u16> = ports.collect::<Result<_>>()?;
        let access = Access::new(directory.path(), ports[&Part::Server])?;
        let api = access.api(User::Admin)?;
        let running = BTreeMap::new();
        let mut plane = Self { running, programs, ports, access, api, directory };
        for part in parts {
            plane.launch(*part).await?;
        }
        Ok(plane)
    }

    /// Starts or restarts a component, on the same address and with etcd's existing data.
    ///
    /// # Errors
    ///
    /// Fails if it is already running or does not become ready.
    pub async fn launch(&mut self, part: Part) -> Result<()> {
        ensure!(!self.running.contains_key(&part), "{} is already running", part.name());
        let port = self.ports[&part];
        let (directory, store) = (self.directory.path(), self.store());
        let settings = Settings { directory, access: &self.access, store: &store };
        let mut command = self.command(&part.program(&self.programs));
        settings.add(&mut command, part, port)?;
        let log = directory.join(format!("{}.log", part.name()));
        let mut process = Process::start(part.name(), &mut command, &log)?;
        let health = part.health(port);
        let serves = async || {
            // The API server creates the default namespace after it becomes ready.
            self.api.is_healthy(&health).await
                && (part != Part::Server
                    || self.api.get("/api/v1/namespaces/default").await.is_ok())
        };
        process.until_ready(START_TIMEOUT, serves).await?;
        self.running.insert(part, process);
        Ok(())
    }

    /// Kills a component.
    ///
    /// # Errors
    ///
    /// Fails if it is not running.
    pub fn kill(&mut self, part: Part) -> Result<()> {
        let mut process = self.running.remove(&part).context("the component is not running")?;
        process.kill()
    }

    /// Compacts etcd to the current revision. Clients that resume from an older revision get 410 (Gone): immediately
    /// for paginated lists, and for watches only after an API server restart, because the server caches recent changes.
    ///
    /// # Errors
    ///
    /// Fails if etcd returns an error.
    pub async fn compact(&self) -> Result<()> {
        let status = self.etcd_request("maintenance/status", &json!({})).await?;
        let revision = &status["header"]["revision"];
        self.etcd_request("kv/compaction", &json!({"revision": revision, "physical": true}))
            .await?;
        Ok(())
    }

    fn store(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[&Part::Store])
    }

    async fn etcd_request(&self, what: &str, body: &Value) -> Result<Value> {
        let url = format!("{}/v3/{what}", self.store());
        let response =
            reqwest::Client::new().post(url).json(body).timeout(START_TIMEOUT).send().await?;
        Ok(response.error_for_status()?.json().await?)
    }

    /// An API client with admin rights.
    #[must_use]
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// Returns an API client with the rights of `user`.
    ///
    /// # Errors
    ///
    /// Fails if the client cannot be built.
    pub fn api_of(&self, user: User) -> Result<Api> {
        self.access.api(user)
    }

    /// The address of the API server, for example to put a [`Proxy`](crate::Proxy) in front of it.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        ([127, 0, 0, 1], self.ports[&Part::Server]).into()
    }

    /// Writes a kubeconfig for `user`, optionally through a proxy.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub fn kubeconfig(&self, user: User, proxy: Option<SocketAddr>) -> Result<PathBuf> {
        self.access.kubeconfig_via(user, proxy)
    }

    /// Writes a kubeconfig for a service account.
    ///
    /// # Errors
    ///
    /// Fails if the account does not exist.
    pub fn kubeconfig_of_account(&self, namespace: &str, name: &str) -> Result<PathBuf> {
        let token = self.kubectl(&["create", "token", name, "--namespace", namespace])?;
        self.access.kubeconfig_with(name, token.trim())
    }

    /// Returns the admin token file and the API server's certificate (PEM), for clients without a kubeconfig.
    #[must_use]
    pub fn credentials(&self) -> (PathBuf, &str) {
        self.access.credentials()
    }

    /// Grants [`User::Reader`] exactly these `ClusterRole` rules.
    ///
    /// # Errors
    ///
    /// Fails if the API server returns an error.
    pub async fn allow(&self, rules: &Value) -> Result<()> {
        for object in objects::role("readers", rules) {
            self.api.apply(&object).await?;
        }
        Ok(())
    }

    /// Runs `kubectl` and returns its output. Useful for YAML manifests and multi-request operations.
    ///
    /// # Errors
    ///
    /// Fails with kubectl's stderr.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        let mut command = self.command(&self.programs.kubernetes.join("kubectl"));
        let output = command.args(arguments).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "kubectl {arguments:?}: {stderr}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Builds a command with a private home directory, where the programs read settings and write caches.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("HOME", self.directory.path()).env("KUBECONFIG", self.access.kubeconfig());
        command
    }
}
