//! A real Kubernetes control plane of a test's own, on loopback: etcd and the API server; controllers, a scheduler and
//! simulated nodes where they are asked for.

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

/// How long a program of it may take until it serves, on a busy machine.
const START: Duration = Duration::from_secs(90);

/// Where its programs are.
#[derive(Debug, Clone)]
pub struct Programs {
    etcd: PathBuf,
    /// A folder of several.
    kubernetes: PathBuf,
    kwok: PathBuf,
}

/// See the module. Its programs are killed when the value is dropped, and when this process ends.
#[derive(Debug)]
pub struct ControlPlane {
    running: BTreeMap<Part, Process>,
    programs: Programs,
    /// Where each part listens, for as long as this lives.
    ports: BTreeMap<Part, u16>,
    access: Access,
    api: Api,
    directory: tempfile::TempDir,
}

impl ControlPlane {
    /// Whether its programs are to be had here; builds them once, which takes some minutes.
    ///
    /// # Errors
    /// Why not.
    pub async fn available() -> Result<Programs, Missing> {
        Ok(Programs {
            etcd: component::find("etcd").await?,
            kubernetes: component::find("kubernetes").await?,
            kwok: component::find("kwok").await?,
        })
    }

    /// Starts these parts, each after what it needs, with nothing in them.
    ///
    /// # Errors
    /// Where one does not come to serve.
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

    /// Starts a part, again at the same address and with what etcd has.
    ///
    /// # Errors
    /// Where it runs already, or does not come to serve.
    pub async fn launch(&mut self, part: Part) -> Result<()> {
        ensure!(!self.running.contains_key(&part), "{} runs already", part.name());
        let port = self.ports[&part];
        let (directory, store) = (self.directory.path(), self.store());
        let settings = Settings { directory, access: &self.access, store: &store };
        let mut command = self.command(&part.program(&self.programs));
        settings.add(&mut command, part, port)?;
        let log = directory.join(format!("{}.log", part.name()));
        let mut process = Process::start(part.name(), &mut command, &log)?;
        let health = part.health(port);
        let serves = async || {
            // The server makes the namespace after it has begun to serve.
            self.api.is_well(&health).await
                && (part != Part::Server
                    || self.api.get("/api/v1/namespaces/default").await.is_ok())
        };
        process.until_ready(START, serves).await?;
        self.running.insert(part, process);
        Ok(())
    }

    /// Ends a part at once.
    ///
    /// # Errors
    /// Where it does not run.
    pub fn kill(&mut self, part: Part) -> Result<()> {
        let mut process = self.running.remove(&part).context("it does not run")?;
        process.kill()
    }

    /// Lets etcd forget all that is no more. Who goes on from an older revision is answered 410 (Gone): at once where it
    /// reads a list page by page; where it watches, once the API server has been started again, which remembers the last
    /// changes itself.
    ///
    /// # Errors
    /// What etcd answers.
    pub async fn compact(&self) -> Result<()> {
        let status = self.ask_store("maintenance/status", &json!({})).await?;
        let revision = &status["header"]["revision"];
        self.ask_store("kv/compaction", &json!({"revision": revision, "physical": true})).await?;
        Ok(())
    }

    fn store(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[&Part::Store])
    }

    async fn ask_store(&self, what: &str, question: &Value) -> Result<Value> {
        let url = format!("{}/v3/{what}", self.store());
        let answer = reqwest::Client::new().post(url).json(question).timeout(START).send().await?;
        Ok(answer.error_for_status()?.json().await?)
    }

    /// A client that may do everything.
    #[must_use]
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// A client that may do what a user may.
    ///
    /// # Errors
    /// Where there is no client to be had.
    pub fn api_of(&self, user: User) -> Result<Api> {
        self.access.api(user)
    }

    /// Where the API server listens: a [`Proxy`](crate::Proxy) may stand in front of it.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        ([127, 0, 0, 1], self.ports[&Part::Server]).into()
    }

    /// A file by which programs come in as a user, through a proxy where one is named.
    ///
    /// # Errors
    /// Where it cannot be written.
    pub fn kubeconfig(&self, user: User, way: Option<SocketAddr>) -> Result<PathBuf> {
        self.access.kubeconfig_by(user, way)
    }

    /// A file by which programs come in as a service account.
    ///
    /// # Errors
    /// Where there is no such account.
    pub fn kubeconfig_of_account(&self, namespace: &str, name: &str) -> Result<PathBuf> {
        let token = self.kubectl(&["create", "token", name, "--namespace", namespace])?;
        self.access.kubeconfig_with(name, token.trim())
    }

    /// The file of a token that may do everything, and the certificate of the API server as PEM: for who has no
    /// kubeconfig.
    #[must_use]
    pub fn credentials(&self) -> (PathBuf, &str) {
        self.access.credentials()
    }

    /// Lets [`User::Reader`] do what the rules of a `ClusterRole` say, and nothing else.
    ///
    /// # Errors
    /// What the API server answers.
    pub async fn allow(&self, rules: &Value) -> Result<()> {
        for object in objects::role("readers", rules) {
            self.api.apply(&object).await?;
        }
        Ok(())
    }

    /// What `kubectl` prints: for manifests in YAML, and for what takes more than one request.
    ///
    /// # Errors
    /// What it says where it fails.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        let mut command = self.command(&self.programs.kubernetes.join("kubectl"));
        let output = command.args(arguments).output()?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "kubectl {arguments:?}: {said}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Programs look for settings, and keep caches, in the home directory.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("HOME", self.directory.path()).env("KUBECONFIG", self.access.kubeconfig());
        command
    }
}
