//! A member of an etcd cluster, at its defaults, on the disk under test.

pub mod cluster;

use std::{path::Path, time::Duration};

use anyhow::{Context, Result};
use tonic::transport::{Channel, Endpoint};

use crate::{
    component::{self, Missing},
    ports::free_port,
    process::{Process, traced_command},
    wire::etcd::{
        PutRequest, RangeRequest, RangeResponse, StatusRequest, StatusResponse,
        kv_client::KvClient, maintenance_client::MaintenanceClient,
    },
};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// A running member. It is killed when the value is dropped.
#[derive(Debug)]
pub struct Etcd {
    /// The process.
    pub process: Process,
    /// The binary and its arguments.
    command_line: Vec<String>,
    url: String,
    data: tempfile::TempDir,
}

/// Returns the path of the etcd binary, building it on first use.
///
/// # Errors
///
/// Returns the reason it is unavailable.
pub async fn available() -> Result<std::path::PathBuf, Missing> {
    component::find("etcd").await
}

impl Etcd {
    /// Starts a member with the extra arguments that `more` adds, without waiting for it.
    fn launch(
        program: &Path,
        data: tempfile::TempDir,
        more: impl FnOnce(&mut Vec<String>),
    ) -> Result<Self> {
        let url = format!("http://127.0.0.1:{}", free_port()?);
        let mut command_line =
            vec![program.to_string_lossy().into_owned(), "--data-dir".to_owned()];
        command_line.push(data.path().join("etcd").to_string_lossy().into_owned());
        command_line.extend(["--listen-client-urls", &url].map(str::to_owned));
        command_line.extend(["--advertise-client-urls", &url].map(str::to_owned));
        command_line.extend(["--log-level", "error"].map(str::to_owned));
        more(&mut command_line);
        let process = spawn(&[], &command_line, &data)?;
        Ok(Self { process, command_line, url, data })
    }

    /// Restarts the exited process, under the command prefix `tracer` if that is not empty.
    ///
    /// # Errors
    ///
    /// Fails if it cannot be started.
    pub fn restart(&mut self, tracer: &[String]) -> Result<()> {
        self.process = spawn(tracer, &self.command_line, &self.data)?;
        Ok(())
    }

    /// Waits until the member responds.
    ///
    /// # Errors
    ///
    /// Fails if it exits or the wait times out.
    pub async fn ready(&mut self) -> Result<()> {
        let client = self.client()?;
        let ready = async || get(&mut client.clone(), b"ready").await.is_ok();
        self.process.until_ready(START_TIMEOUT, ready).await.map(drop)
    }

    /// Returns a KV client with a new connection.
    ///
    /// # Errors
    ///
    /// Never fails for the URLs that this module generates.
    pub fn client(&self) -> Result<KvClient<Channel>> {
        Ok(KvClient::new(self.connection()?))
    }

    /// Returns the member's status, including its leader.
    ///
    /// # Errors
    ///
    /// Fails if the member does not respond.
    pub async fn status(&self) -> Result<StatusResponse> {
        Ok(self.maintenance()?.status(StatusRequest {}).await?.into_inner())
    }

    fn maintenance(&self) -> Result<MaintenanceClient<Channel>> {
        Ok(MaintenanceClient::new(self.connection()?))
    }

    fn connection(&self) -> Result<Channel> {
        Ok(Endpoint::from_shared(self.url.clone())?.connect_lazy())
    }
}

fn spawn(tracer: &[String], line: &[String], data: &tempfile::TempDir) -> Result<Process> {
    let mut command = traced_command(tracer, Path::new(&line[0]));
    command.args(&line[1..]);
    Process::start("etcd", &mut command, &data.path().join("etcd.log"))
}

/// Puts a value and returns its revision.
///
/// # Errors
///
/// Returns etcd's error.
pub async fn put(client: &mut KvClient<Channel>, key: &[u8], value: Vec<u8>) -> Result<i64> {
    let request = PutRequest { key: key.to_vec(), value };
    let reply = client.put(request).await?.into_inner();
    Ok(reply.header.context("etcd's response has no header")?.revision)
}

/// Reads one key linearizably.
///
/// # Errors
///
/// Returns etcd's error.
pub async fn get(client: &mut KvClient<Channel>, key: &[u8]) -> Result<RangeResponse> {
    let request = RangeRequest { key: key.to_vec() };
    Ok(client.range(request).await?.into_inner())
}
