//! One agent: the real binary as a process that tests start, kill and restart, and a link to it that they can cut.
//!
//! Invariant: the process is killed when its [`Agent`] is dropped, even if the test panics.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::{Client, Launcher, Node, Proxy, binary, eventually, process::Process};

/// Time limit for an agent to connect, to log a message or to exit.
const TIMEOUT: Duration = Duration::from_secs(90);
/// Number of log lines shown on failure.
const LOG_TAIL_LINES: usize = 40;

/// Creates an enrolment token with these arguments of `bellwether agent token create`.
///
/// # Errors
///
/// Fails if the command fails.
pub fn token(node: &Node, arguments: &[&str]) -> Result<String> {
    let command = [&["agent", "token", "create", "-o", "json"], arguments].concat();
    let created: Value = serde_json::from_str(&node.cli_via_socket(&command)?)?;
    Ok(created["token"].as_str().context("no token")?.to_owned())
}

/// Returns the URL of a node's API.
#[must_use]
pub fn url(node: &Node) -> String {
    format!("http://{}", node.address())
}

/// An agent with its own directory.
#[derive(Debug)]
pub struct Agent {
    /// The value of `--name`.
    pub name: String,
    /// The value of `--server`.
    pub server: String,
    /// The value of `--token`, if any.
    pub token: Option<String>,
    /// Further arguments.
    pub arguments: Vec<String>,
    /// The binary, its wrappers and its environment variables.
    pub launcher: Launcher,
    /// Suppresses printing the log on drop, for callers that read it themselves.
    pub is_quiet: bool,
    // Declared before the directory, so that the process is killed before its files are removed.
    process: Option<Process>,
    dir: TempDir,
    earlier_log: String,
}

impl Agent {
    /// Prepares an agent without starting it.
    ///
    /// # Errors
    ///
    /// Fails if the binary is missing or the directory cannot be created.
    pub fn prepare(name: &str, server: &str, token: &str) -> Result<Self> {
        Self::prepare_with_binary(name, server, token, binary::agent_path()?)
    }

    /// Like [`Agent::prepare`], with the given binary.
    ///
    /// # Errors
    ///
    /// Fails if the directory cannot be created.
    pub fn prepare_with_binary(
        name: &str,
        server: &str,
        token: &str,
        binary: PathBuf,
    ) -> Result<Self> {
        Ok(Self {
            name: name.to_owned(),
            server: server.to_owned(),
            token: Some(token.to_owned()),
            arguments: Vec::new(),
            launcher: Launcher::of(binary),
            is_quiet: false,
            process: None,
            dir: tempfile::Builder::new().prefix("bellwether-").tempdir()?,
            earlier_log: String::new(),
        })
    }

    /// Enrols an agent with a new token, and waits until it is connected.
    ///
    /// # Errors
    ///
    /// Fails if it does not connect.
    pub async fn enrol(node: &Node, name: &str) -> Result<Self> {
        let mut agent = Self::prepare(name, &url(node), &token(node, &[])?)?;
        agent.start()?;
        agent.connected(&node.client()).await?;
        Ok(agent)
    }

    /// Writes the agent's own file, which is passed as `--config` from the next start on.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub fn configure(&self, yaml: &str) -> Result<()> {
        Ok(fs::write(self.config_file(), yaml)?)
    }

    /// Starts or restarts the process without waiting for its connection.
    ///
    /// # Errors
    ///
    /// Fails if it is already running or cannot be spawned.
    pub fn start(&mut self) -> Result<()> {
        if let Some(process) = &mut self.process {
            ensure!(process.has_exited()?, "the agent is already running");
        }
        self.earlier_log = self.log();
        self.process = Some(Process::start(&self.name, &mut self.command(), &self.log_file())?);
        Ok(())
    }

    /// Waits until the resource `agent:NAME` is HEALTHY.
    ///
    /// # Errors
    ///
    /// Fails with the resource on timeout.
    pub async fn connected(&self, client: &Client) -> Result<()> {
        let id = format!("agent:{}", self.name);
        eventually(&format!("{id} is connected"), TIMEOUT, async || {
            let resource = client.resource(&id).await?;
            ensure!(resource["health_status"] == "HEALTHY", "{resource}");
            Ok(())
        })
        .await
    }

    /// Waits until the log contains `text`.
    ///
    /// # Errors
    ///
    /// Fails on timeout.
    pub async fn logged(&self, text: &str) -> Result<()> {
        eventually(&format!("{} logs {text:?}", self.name), TIMEOUT, async || {
            self.log().contains(text).then_some(()).ok_or("it is not in the log")
        })
        .await
    }

    /// Waits until the process exits by itself.
    ///
    /// # Errors
    ///
    /// Fails on timeout.
    pub async fn exited(&mut self) -> Result<ExitStatus> {
        self.process()?.exited(TIMEOUT).await
    }

    /// Sends SIGTERM and waits for the process to exit.
    ///
    /// # Errors
    ///
    /// Fails if it is not running or does not exit.
    pub async fn stop(&mut self) -> Result<ExitStatus> {
        self.process()?.signal(Signal::TERM)?;
        self.exited().await
    }

    /// Kills the process with SIGKILL, to simulate a crash.
    ///
    /// # Errors
    ///
    /// Fails if it was never started.
    pub fn kill(&mut self) -> Result<()> {
        self.process()?.kill()
    }

    /// The latest process, for signals and resource usage.
    ///
    /// # Errors
    ///
    /// Fails if it was never started.
    pub fn process(&mut self) -> Result<&mut Process> {
        self.process.as_mut().context("the agent was never started")
    }

    /// The agent's working directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The data directory.
    #[must_use]
    pub fn data_dir(&self) -> PathBuf {
        self.dir().join("data")
    }

    /// The output of all its processes.
    #[must_use]
    pub fn log(&self) -> String {
        self.earlier_log.clone() + &fs::read_to_string(self.log_file()).unwrap_or_default()
    }

    /// The last lines of the log.
    #[must_use]
    pub fn log_tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n")
    }

    fn command(&self) -> Command {
        let mut command = self.launcher.command();
        // Inherited proxy or `BELLWETHER_*` variables would send the agent elsewhere.
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.envs(std::env::vars_os().filter(|(name, _)| name == "LLVM_PROFILE_FILE"));
        command.env("NO_COLOR", "1").envs(self.launcher.variables().iter().cloned());
        command.current_dir(self.dir()).args(["--name", &self.name, "--server", &self.server]);
        command.arg("--data-dir").arg(self.data_dir());
        if let Some(token) = &self.token {
            command.args(["--token", token]);
        }
        if self.config_file().exists() {
            command.arg("--config").arg(self.config_file());
        }
        command.args(&self.arguments);
        command
    }

    fn config_file(&self) -> PathBuf {
        self.dir().join("agent.yaml")
    }

    fn log_file(&self) -> PathBuf {
        self.dir().join("agent.log")
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        // libtest discards this output if the test passed.
        #[expect(clippy::print_stderr, reason = "part of a failing test's output")]
        if !self.is_quiet {
            eprintln!("the log of agent {} ends with:\n{}", self.name, self.log_tail());
        }
    }
}

/// A network path to a node that can be cut. Pass its [`Link::url`] as the agent's server.
#[derive(Debug)]
pub struct Link(Proxy);

impl Link {
    /// Opens a link to `node` on loopback.
    ///
    /// # Errors
    ///
    /// Fails if no port is free.
    pub async fn to(node: &Node) -> Result<Self> {
        Ok(Self(Proxy::start(node.address().parse()?).await?))
    }

    /// The URL of the node's API through this link.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}", self.0.address())
    }

    /// Closes all connections, so that both ends notice at once, and lets new ones hang.
    pub fn cut(&self) {
        self.0.stall();
        self.0.cut();
    }

    /// Stops forwarding without closing anything, so that only timeouts reveal the outage.
    pub fn stall(&self) {
        self.0.stall();
    }

    /// Ends a cut or a stall.
    pub fn restore(&self) {
        self.0.resume();
    }
}
