//! Samples the nodes' resource usage once per period: memory, descriptors, threads, files and leaderships.

use std::{
    fmt,
    fs::{self, File},
    io::Write,
    path::Path,
};

use anyhow::{Context, Result};
use harness::{Node, cluster::name, process};
use serde::Serialize;
use serde_json::Value;

use crate::{
    history::Moment,
    mechanism::limits,
    testbed::{Testbed, member},
};

/// Resource usage of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct NodeUsage {
    pub(super) node: String,
    /// Process id. A change indicates a restart.
    pub(super) pid: u32,
    /// Resident memory, in bytes.
    pub(super) resident: u64,
    /// Bytes allocated on the heap and not yet freed.
    pub(super) allocated: u64,
    /// RocksDB's memory, in bytes.
    pub(super) rocksdb: u64,
    /// Number of open file descriptors.
    pub(super) descriptors: u64,
    pub(super) threads: u64,
    /// Number of files in the data directory.
    pub(super) files: u64,
    /// Total size of those files.
    pub(super) bytes: u64,
    /// Number of shards that the node leads.
    pub(super) leads: u64,
}

impl fmt::Display for NodeUsage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, resident, descriptors, threads, files, bytes, leads, .. } = self;
        let (resident, bytes) = (resident >> 20, bytes >> 20);
        let allocated = self.allocated >> 20;
        let rocksdb = self.rocksdb >> 20;
        write!(
            f,
            "{node} {resident} MiB resident, {allocated} allocated, {rocksdb} in RocksDB, \
             {descriptors} descriptors, {threads} threads, {files} files of {bytes} MiB, {leads} leads"
        )
    }
}

/// One fault, and the nodes' resource usage at the end of its period.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Period {
    /// Sequence number, starting at 1.
    pub(super) number: u32,
    /// The scenario that the fault comes from.
    pub(super) fault: &'static str,
    /// Description of the fault and its victim.
    pub(super) what: String,
    /// Time from the end of the fault until the cluster had recovered, in milliseconds.
    pub(super) whole_after: u64,
    /// When the nodes were sampled.
    pub(super) at: Moment,
    pub(super) nodes: Vec<NodeUsage>,
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, fault, what, whole_after, nodes, .. } = self;
        write!(f, "{number} {fault}: {what}; recovered after {whole_after} ms")?;
        nodes.iter().try_for_each(|node_usage| write!(f, "; {node_usage}"))
    }
}

/// Samples the nodes' current resource usage.
///
/// # Errors
///
/// Fails if a node is not running, or if its metrics or the cluster status are unavailable.
pub(super) async fn costs(testbed: &Testbed) -> Result<Vec<NodeUsage>> {
    let cluster_status = testbed.cluster_status().await?;
    let mut all = Vec::new();
    for (n, node) in testbed.nodes().iter().enumerate() {
        all.push(cost(node, &name(n), &cluster_status).await?);
    }
    Ok(all)
}

async fn cost(node: &Node, name: &str, cluster_status: &Value) -> Result<NodeUsage> {
    let pid = node.pid().with_context(|| format!("{name} is not running"))?;
    let client = node.client();
    let allocated = client.metric("bellwether_allocated_bytes").await? as u64;
    let rocksdb = client.metric("bellwether_rocksdb_memory_bytes").await? as u64;
    let (files, bytes) = disk_usage(&node.data_dir());
    Ok(NodeUsage {
        node: name.to_owned(),
        pid,
        resident: process::resource_usage(pid)?.resident_bytes,
        allocated,
        rocksdb,
        descriptors: limits::open_file_count(node)?,
        threads: fs::read_dir(format!("/proc/{pid}/task"))?.count() as u64,
        files,
        bytes,
        leads: member(cluster_status, name).and_then(|node| node["leads"].as_u64()).unwrap_or(0),
    })
}

/// Returns the number and total size of the files under a directory, ignoring files deleted during the walk.
fn disk_usage(dir: &Path) -> (u64, u64) {
    let Ok(entries) = fs::read_dir(dir) else { return (0, 0) };
    let of_entry = |entry: fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => disk_usage(&entry.path()),
        Ok(found) => (1, found.len()),
        Err(_) => (0, 0),
    };
    let all = entries.flatten().map(of_entry);
    all.fold((0, 0), |(files, bytes), (more, size)| (files + more, bytes + size))
}

/// All periods so far. They are also appended to a file, so that they survive an aborted run.
pub(super) struct Samples {
    file: File,
    pub(super) periods: Vec<Period>,
}

impl Samples {
    /// Creates an empty samples file.
    ///
    /// # Errors
    ///
    /// Fails if it cannot be created.
    pub(super) fn create(path: &Path) -> Result<Self> {
        let file =
            File::create(path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self { file, periods: Vec::new() })
    }

    /// Appends a period as one line of JSON.
    ///
    /// # Errors
    ///
    /// Fails if it cannot be written.
    pub(super) fn add(&mut self, period: Period) -> Result<()> {
        writeln!(self.file, "{}", serde_json::to_string(&period)?)?;
        self.periods.push(period);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_counted_recursively_and_a_missing_directory_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("store")).unwrap();
        fs::write(dir.path().join("CLUSTER"), "abc").unwrap();
        fs::write(dir.path().join("store").join("1.sst"), "12345").unwrap();
        assert_eq!(disk_usage(dir.path()), (2, 8));
        assert_eq!(disk_usage(&dir.path().join("gone")), (0, 0));
    }
}
