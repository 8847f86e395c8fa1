//! A real Prometheus on loopback that accepts remote write.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Result;
use serde_json::Value;
use tempfile::TempDir;

use super::Api;
use crate::{component, control, process::Process};

/// A running Prometheus. It is killed on drop.
pub struct Prometheus {
    /// A client for its API.
    pub api: Api,
    /// Its process.
    pub process: Process,
    directory: TempDir,
}

impl Prometheus {
    /// Returns the directory with `prometheus` and `promtool`. Reports a skip and returns `None` if they are not
    /// available.
    pub async fn available() -> Option<PathBuf> {
        component::find("prometheus")
            .await
            .map_err(|reason| control::skip("prometheus", &reason.to_string()))
            .ok()
    }

    /// Starts Prometheus with this configuration.
    ///
    /// # Errors
    ///
    /// Fails if it does not become ready.
    pub async fn start(programs: &Path, port: u16, config: &Value) -> Result<Self> {
        let (directory, address) = (tempfile::tempdir()?, format!("127.0.0.1:{port}"));
        fs::write(directory.path().join("prometheus.yml"), config.to_string())?;
        let mut command = Command::new(programs.join("prometheus"));
        command.current_dir(directory.path()).arg(format!("--web.listen-address={address}"));
        command.args([
            "--web.enable-remote-write-receiver",
            "--enable-feature=promql-experimental-functions",
        ]);
        let mut process =
            Process::start("prometheus", &mut command, &directory.path().join("log"))?;
        let is_ready = async || {
            reqwest::get(format!("http://{address}/-/ready"))
                .await
                .is_ok_and(|response| response.status().is_success())
        };
        process.until_ready(Duration::from_secs(60), is_ready).await?;
        Ok(Self { api: Api::at(&address), process, directory })
    }

    /// The TSDB data directory.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }
}
