//! The blackbox exporter: one process with a module for each kind of check.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Result;
use tempfile::TempDir;
use tokio::net::TcpStream;

use super::ProbeTarget;
use crate::{
    component::{self, Missing},
    plan::Plan,
    ports::free_port,
    process::Process,
};

const START_TIMEOUT: Duration = Duration::from_secs(30);
const MODULES: &str = "\
modules:
  http:
    prober: http
    timeout: 3s
    http: { preferred_ip_protocol: ip4 }
  tcp:
    prober: tcp
    timeout: 3s
    tcp: { preferred_ip_protocol: ip4, query_response: [{ expect: '^ok' }] }
";

/// A running exporter. It is killed when the value is dropped.
pub(super) struct Blackbox {
    pub(super) process: Process,
    address: String,
    _directory: TempDir,
}

/// Returns the path of the exporter's binary, building it on first use.
pub(super) async fn available() -> Result<PathBuf, Missing> {
    component::find("blackbox").await
}

impl Blackbox {
    pub(super) async fn start(
        plan: &Plan,
        program: &Path,
        variables: &[(&str, String)],
    ) -> Result<Self> {
        let directory = plan.directory("blackbox-")?;
        let modules = directory.path().join("blackbox.yml");
        std::fs::write(&modules, MODULES)?;
        let address = format!("127.0.0.1:{}", free_port()?);
        let mut command = Command::new(program);
        command.envs(variables.iter().cloned());
        command.arg(format!("--config.file={}", modules.display()));
        command.args([&format!("--web.listen-address={address}"), "--log.level=error"]);
        let process = Process::start("blackbox", &mut command, &directory.path().join("log"))?;
        let mut exporter = Self { process, address, _directory: directory };
        let address = exporter.address.clone();
        let ready = async || TcpStream::connect(&address).await.is_ok();
        exporter.process.until_ready(START_TIMEOUT, ready).await?;
        Ok(exporter)
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }
}

/// Returns the request path that probes a target.
pub(super) fn probe_path(target: &ProbeTarget) -> String {
    match target {
        ProbeTarget::Http(url) => format!("/probe?module=http&target={url}"),
        ProbeTarget::Tcp(address) => format!("/probe?module=tcp&target={address}"),
    }
}
