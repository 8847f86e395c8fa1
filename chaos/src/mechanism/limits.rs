//! Changes the open file limit of a running process (prlimit(2)).

use anyhow::{Context, Result};
use harness::Node;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit, setrlimit};

use super::Mechanism;

/// Resource limits of a running process.
pub(crate) const LIMITS: Mechanism = Mechanism { name: "prlimit", probe };

/// Sets the node's open file limit and returns the previous one.
///
/// # Errors
///
/// Fails if the node is not running or the limit cannot be set.
pub(crate) fn set_open_file_limit(node: &Node, soft_limit: u64) -> Result<u64> {
    let pid = node.pid().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
    let pid = pid.context("the node is not running")?;
    let hard = getrlimit(Resource::Nofile).maximum;
    // Leave the hard limit unchanged, so that restoring the soft limit needs no privilege.
    let limit = Rlimit { current: Some(soft_limit), maximum: hard };
    let before = prlimit(Some(pid), Resource::Nofile, limit).context("cannot set the limit")?;
    Ok(before.current.unwrap_or(u64::MAX))
}

/// Returns the number of files that the node has open.
///
/// # Errors
///
/// Fails if it is not running.
pub(crate) fn open_file_count(node: &Node) -> Result<u64> {
    let pid = node.pid().context("the node is not running")?;
    Ok(std::fs::read_dir(format!("/proc/{pid}/fd"))?.count() as u64)
}

/// Raises the harness's own open file limit to the maximum, because each probe of a target uses a descriptor.
pub(crate) fn raise_own_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    // If this fails, a burst of probes may be unable to connect, which the run reports.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}

fn probe() -> Result<(), String> {
    let now = getrlimit(Resource::Nofile);
    let set = prlimit(None, Resource::Nofile, now);
    set.map(drop).map_err(|reason| format!("prlimit failed: {reason}; allow this system call"))
}
