//! Real stores for `history.external`, on loopback.

use std::{
    io,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Result;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

use super::Api;
use crate::{component, control, ports::free_port, process::Process};

const START_TIMEOUT: Duration = Duration::from_secs(90);

/// The software of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    /// Three receivers that replicate every sample, and a querier.
    Thanos,
    /// The single-node version.
    VictoriaMetrics,
}

/// A running store, which accepts samples of the last week. It is killed on drop.
pub struct ExternalStore {
    /// A client for its query API.
    pub api: Api,
    /// The processes that store samples. Writes go to the first one that is running.
    pub receivers: Vec<Server>,
    write_url: String,
    _querier: Option<Server>,
    _balancer: AbortOnDropHandle<io::Result<()>>,
}

/// One process of a store.
pub struct Server {
    program: PathBuf,
    arguments: Vec<String>,
    http: String,
    process: Option<Process>,
    directory: TempDir,
}

impl ExternalStore {
    /// Starts a store. Reports a skip and returns `None` if its program is not available.
    ///
    /// # Errors
    ///
    /// Fails if it does not become ready.
    pub async fn start(engine: Engine) -> Result<Option<Self>> {
        let name = match engine {
            Engine::Thanos => "thanos",
            Engine::VictoriaMetrics => "victoria-metrics",
        };
        let found = component::find(name).await;
        let Ok(program) = found.map_err(|reason| control::skip(name, &reason.0)) else {
            return Ok(None);
        };
        let front = TcpListener::bind("127.0.0.1:0").await?;
        match engine {
            Engine::Thanos => Self::thanos(&program, front).await.map(Some),
            Engine::VictoriaMetrics => Self::victoria_metrics(&program, front).await.map(Some),
        }
    }

    async fn thanos(program: &Path, front: TcpListener) -> Result<Self> {
        let endpoints = [free_address()?, free_address()?, free_address()?];
        let mut receivers = Vec::new();
        let mut backends = Vec::new();
        for (replica, grpc) in endpoints.iter().enumerate() {
            let remote_write = free_address()?;
            let arguments = vec![
                "receive".to_owned(),
                format!("--label=receive_replica=\"{replica}\""),
                format!("--grpc-address={grpc}"),
                format!("--remote-write.address={remote_write}"),
                format!("--receive.capnproto-address={}", free_address()?),
                format!("--receive.local-endpoint={grpc}"),
                format!("--receive.hashrings={}", json!([{"endpoints": endpoints}])),
                "--receive.replication-factor=3".to_owned(),
                "--tsdb.out-of-order.time-window=7d".to_owned(),
            ];
            receivers.push(Server::start(program, arguments, "--http-address").await?);
            backends.push(remote_write);
        }
        let mut arguments = vec![
            "query".to_owned(),
            format!("--grpc-address={}", free_address()?),
            "--query.replica-label=receive_replica".to_owned(),
            // The default skips some samples when it switches to another replica.
            "--deduplication.func=chain".to_owned(),
        ];
        arguments.extend(endpoints.iter().map(|grpc| format!("--endpoint={grpc}")));
        let querier = Server::start(program, arguments, "--http-address").await?;
        Ok(Self {
            api: Api::at(&querier.http),
            receivers,
            write_url: format!("http://{}/api/v1/receive", front.local_addr()?),
            _querier: Some(querier),
            _balancer: AbortOnDropHandle::new(tokio::spawn(balance(front, backends))),
        })
    }

    async fn victoria_metrics(program: &Path, front: TcpListener) -> Result<Self> {
        let arguments = ["-retentionPeriod=7d", "-dedup.minScrapeInterval=1ms"].map(str::to_owned);
        let server = Server::start(program, arguments.to_vec(), "-httpListenAddr").await?;
        let backends = vec![server.http.clone()];
        Ok(Self {
            api: Api::at(&server.http),
            receivers: vec![server],
            write_url: format!("http://{}/api/v1/write", front.local_addr()?),
            _querier: None,
            _balancer: AbortOnDropHandle::new(tokio::spawn(balance(front, backends))),
        })
    }

    /// Sends a remote write request directly, and retries until it is accepted.
    ///
    /// # Errors
    ///
    /// Fails if it is not.
    pub async fn write(&self, body: &[u8]) -> Result<()> {
        let api = Api::at(&self.write_url);
        let headers = [("content-type", "application/x-protobuf"), ("content-encoding", "snappy")];
        let send = async || api.post("", &headers, body.to_vec()).await?.success();
        crate::eventually("the store accepts samples", START_TIMEOUT, send).await.map(drop)
    }

    /// Returns the value of `history.external`.
    #[must_use]
    pub fn settings(&self) -> Value {
        json!({"write": {"url": self.write_url}, "read": {"url": self.api.url}})
    }
}

impl Server {
    async fn start(program: &Path, mut arguments: Vec<String>, http_flag: &str) -> Result<Self> {
        let http = free_address()?;
        arguments.push(format!("{http_flag}={http}"));
        let directory = tempfile::tempdir()?;
        let mut server =
            Self { program: program.to_owned(), arguments, http, process: None, directory };
        server.launch().await?;
        Ok(server)
    }

    /// Starts the process with the data that it had.
    ///
    /// # Errors
    ///
    /// Fails if it does not become ready.
    pub async fn launch(&mut self) -> Result<()> {
        let mut command = Command::new(&self.program);
        command.current_dir(self.directory.path()).args(&self.arguments);
        let log = self.directory.path().join("log");
        let process = self.process.insert(Process::start("the store", &mut command, &log)?);
        let url = format!("http://{}/-/ready", self.http);
        let is_ready =
            async || reqwest::get(&url).await.is_ok_and(|response| response.status().is_success());
        process.until_ready(START_TIMEOUT, is_ready).await.map(drop)
    }

    /// Sends SIGKILL, if the process is running.
    ///
    /// # Errors
    ///
    /// Fails if the signal cannot be sent.
    pub fn kill(&mut self) -> Result<()> {
        self.process.take().map_or(Ok(()), |mut process| process.kill())
    }
}

fn free_address() -> Result<String> {
    Ok(format!("127.0.0.1:{}", free_port()?))
}

/// Passes each connection to the first backend that accepts it, in place of a Kubernetes Service.
async fn balance(front: TcpListener, backends: Vec<String>) -> io::Result<()> {
    loop {
        let (mut client, _) = front.accept().await?;
        for backend in &backends {
            if let Ok(mut server) = TcpStream::connect(backend).await {
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
                break;
            }
        }
    }
}
