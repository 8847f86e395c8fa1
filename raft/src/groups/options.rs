//! Options for opening a node.

use std::{path::PathBuf, sync::Arc};

use model::{NodeId, event::ClusterIdentity};

#[cfg(test)]
use crate::group::workers::Simulated;
use crate::{
    base::clock::{Clock, SystemClock},
    group::peer::{PeerTransport, StandaloneTransport},
    store::{
        disk::{Disk, Fatal, MemoryDisk},
        disk_space::DiskGauge,
    },
};

/// Options for opening a node.
pub struct Options {
    /// The cluster's name.
    pub cluster_name: String,
    /// The number of shards, fixed at bootstrap.
    pub shards: u32,
    /// The data directory, or `None` for an in-memory node.
    pub data_dir: Option<PathBuf>,
    /// Starts even if a group's log ends before the last synced entry (SEMANTICS 26).
    pub accept_data_loss: bool,
    /// The clocks.
    pub clock: Arc<dyn Clock>,
    /// Called when the store can no longer be trusted.
    pub fatal: Fatal,
    /// A disk to use instead of the data directory's.
    pub disk: Option<Arc<dyn Disk>>,
    /// Bytes reserved on the data directory's file system. Default: 5% of it, at most 256 MiB.
    pub disk_reserve: Option<u64>,
    /// The process's memory limit in bytes. Default: the machine's total memory.
    pub memory_limit: Option<u64>,
    /// Measures the file system. Default: `statvfs`.
    pub disk_gauge: Option<DiskGauge>,
    /// Called with the number of loaded groups and the total.
    pub progress: Arc<dyn Fn(u32, u32) + Send + Sync>,
    /// True for a standalone node. It may bootstrap its groups again if its store is lost and the loss is accepted.
    pub standalone: bool,
    /// The transport to other nodes.
    pub transport: Arc<dyn PeerTransport>,
    /// If set, an empty directory joins this cluster instead of bootstrapping a new one.
    pub joins: Option<JoinAssignment>,
    /// True if apply writes a journal. The caller must then read and trim it.
    pub journal_enabled: bool,
    #[cfg(test)]
    pub(crate) simulated: Option<Simulated>,
}

/// The identity that a cluster has assigned to a joining node.
#[derive(Debug, Clone)]
pub struct JoinAssignment {
    /// The cluster.
    pub cluster: ClusterIdentity,
    /// The node's new, never used id.
    pub node: NodeId,
}

impl Options {
    /// Options for a node that bootstraps a single-node cluster in a data directory.
    #[must_use]
    pub fn on_disk(name: &str, shards: u32, data_dir: PathBuf, fatal: Fatal) -> Self {
        Self { data_dir: Some(data_dir), disk: None, fatal, ..Self::in_memory(name, shards) }
    }

    /// Options for an in-memory node, which panics on fatal errors instead of exiting.
    #[must_use]
    pub fn in_memory(name: &str, shards: u32) -> Self {
        Self {
            cluster_name: name.to_owned(),
            shards,
            data_dir: None,
            accept_data_loss: false,
            clock: Arc::new(SystemClock::new()),
            fatal: Arc::new(|reason| panic!("{reason}")),
            disk: Some(Arc::new(MemoryDisk::new())),
            disk_reserve: None,
            memory_limit: None,
            disk_gauge: None,
            progress: Arc::new(|_, _| {}),
            standalone: true,
            transport: Arc::new(StandaloneTransport),
            joins: None,
            journal_enabled: false,
            #[cfg(test)]
            simulated: None,
        }
    }
}
