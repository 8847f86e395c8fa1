//! Fault injection mechanisms, one per file. Each detects whether this machine supports it.
//!
//! Invariant: everything that a mechanism sets up (a mount, a loop device, a cgroup, a tracer) is owned by a value that
//! removes it when dropped.

pub(crate) mod cgroup;
pub(crate) mod damage;
pub(crate) mod fail_points;
pub(crate) mod faketime;
pub(crate) mod limits;
mod network;
mod power_cut;
pub(crate) mod resolver;
pub(crate) mod router;
mod small_fs;
mod strace;

use std::process::Command;

use anyhow::{Context, Result, ensure};

pub(crate) use network::{BANDWIDTH_LIMIT, Rule};
pub use network::{Dropped, NETWORK, Network};
pub use power_cut::{POWER_CUT, cut};
pub use small_fs::{Filler, SMALL_FS, SmallFs, free_bytes};
pub use strace::{Injection, STRACE, Tracer};

/// One way to inject a fault.
#[derive(Debug, Clone, Copy)]
pub struct Mechanism {
    /// Display name.
    pub name: &'static str,
    /// Runs a small self-test. On failure, returns the reason and the remedy.
    pub probe: fn() -> Result<(), String>,
}

/// Runs a command to completion.
///
/// # Errors
///
/// Fails if the command is missing or unsuccessful, with its standard error.
pub(crate) fn run_tool(program: &str, arguments: &[&str]) -> Result<()> {
    let output = Command::new(program).args(arguments).output();
    let output = output.with_context(|| format!("cannot run {program}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program} {}: {}", arguments.join(" "), stderr.trim());
    Ok(())
}

/// Explains why a mechanism that needs root is unavailable. The underlying error is included only for root.
pub(crate) fn unavailable_reason(reason: &anyhow::Error, needs: &str) -> String {
    if rustix::process::geteuid().is_root() {
        format!("{reason:#}; it needs {needs}")
    } else {
        format!("it needs root, {needs}")
    }
}
