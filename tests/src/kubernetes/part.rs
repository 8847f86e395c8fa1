//! The control plane's components: their command lines and health endpoints.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use super::{Access, Programs, objects::POWERED};
use crate::ports::free_port;

/// kwok stages that define the behaviour of simulated nodes and pods.
const STAGES: &str = include_str!("stages.yaml");
/// Lease duration of simulated nodes, in seconds. A node renews four times per lease, and is marked dead after `GRACE_PERIOD_SECONDS`
/// seconds without a renewal.
const LEASE_SECONDS: u32 = 8;
const GRACE_PERIOD_SECONDS: u32 = 12;
/// Raises the client-side rate limits of the controllers and the scheduler, which would slow tests down.
const HIGH_RATE_LIMITS: [&str; 2] = ["--kube-api-qps=1000", "--kube-api-burst=1000"];

/// A control plane component. Variants are in shutdown order: clients, API server, etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// kwok: simulates the nodes that are [`POWERED`], and their pods.
    Nodes,
    /// The scheduler, which assigns pods to nodes.
    Scheduler,
    /// The controller manager, which creates pods for Deployments and detects dead nodes.
    Controllers,
    /// The API server.
    Server,
    /// etcd.
    Store,
}

impl Part {
    /// All components, in dependency order.
    pub const ALL: [Self; 5] =
        [Self::Store, Self::Server, Self::Controllers, Self::Scheduler, Self::Nodes];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Nodes => "kwok",
            Self::Scheduler => "kube-scheduler",
            Self::Controllers => "kube-controller-manager",
            Self::Server => "kube-apiserver",
            Self::Store => "etcd",
        }
    }

    pub(super) fn program(self, programs: &Programs) -> PathBuf {
        match self {
            Self::Nodes => programs.kwok.clone(),
            Self::Store => programs.etcd.clone(),
            of_kubernetes => programs.kubernetes.join(of_kubernetes.name()),
        }
    }

    /// The URL of the component's health endpoint.
    pub(super) fn health(self, port: u16) -> String {
        let (scheme, path) = match self {
            Self::Nodes => ("http", "healthz"),
            Self::Scheduler | Self::Controllers => ("https", "healthz"),
            Self::Server => ("https", "readyz"),
            Self::Store => ("http", "health"),
        };
        format!("{scheme}://127.0.0.1:{port}/{path}")
    }
}

/// Builds the flags of each component. Each listens on `port`, on loopback.
pub(super) struct Settings<'a> {
    pub(super) directory: &'a Path,
    pub(super) access: &'a Access,
    /// The URL of etcd.
    pub(super) store: &'a str,
}

impl Settings<'_> {
    pub(super) fn add(&self, command: &mut Command, part: Part, port: u16) -> Result<()> {
        match part {
            Part::Store => self.store(command)?,
            Part::Server => self.server(command, port),
            Part::Controllers => {
                self.client(command, port).arg("--node-monitor-period=1s");
                command.arg(format!("--node-monitor-grace-period={GRACE_PERIOD_SECONDS}s"));
            }
            Part::Scheduler => {
                self.client(command, port);
            }
            Part::Nodes => self.nodes(command, port)?,
        }
        Ok(())
    }

    fn store(&self, command: &mut Command) -> Result<()> {
        command.arg("--data-dir").arg(self.directory.join("etcd"));
        command.args(["--listen-client-urls", self.store, "--advertise-client-urls", self.store]);
        command.args(["--listen-peer-urls", &format!("http://127.0.0.1:{}", free_port()?)]);
        // Unsynced writes survive a process kill, and no test simulates power loss.
        command.arg("--unsafe-no-fsync");
        Ok(())
    }

    fn server(&self, command: &mut Command, port: u16) {
        command.args(self.access.server_flags()).arg(format!("--secure-port={port}"));
        command.arg(format!("--etcd-servers={}", self.store)).args([
            "--bind-address=127.0.0.1",
            // Documentation addresses (RFC 5737), so that connections to them reach nothing.
            "--advertise-address=192.0.2.1",
            "--service-cluster-ip-range=198.51.100.0/24",
            "--authorization-mode=RBAC",
            // As in any real cluster. No kubelet runs these pods.
            "--allow-privileged=true",
            // Pods need no credentials here.
            "--disable-admission-plugins=ServiceAccount",
        ]);
    }

    fn client<'a>(&self, command: &'a mut Command, port: u16) -> &'a mut Command {
        command.args(["--leader-elect=false", "--bind-address=127.0.0.1"]).args(HIGH_RATE_LIMITS);
        command.arg(format!("--secure-port={port}")).args(self.access.certificate());
        command.arg("--kubeconfig").arg(self.access.kubeconfig())
    }

    fn nodes(&self, command: &mut Command, port: u16) -> Result<()> {
        let stages = self.directory.join("stages.yaml");
        std::fs::write(&stages, STAGES)?;
        let (key, value) = POWERED;
        command.arg("--kubeconfig").arg(self.access.kubeconfig()).arg("--config").arg(stages);
        command.arg(format!("--server-address=127.0.0.1:{port}"));
        command.arg(format!("--manage-nodes-with-label-selector={key}={value}"));
        command.arg(format!("--node-lease-duration-seconds={LEASE_SECONDS}"));
        // Reserved benchmarking addresses (RFC 2544), likewise unused.
        command.args(["--node-ip=198.18.0.1", "--cidr=198.19.0.1/16"]);
        Ok(())
    }
}
