//! Run options, scratch directories, and progress on standard error.

use std::{
    io::{IsTerminal, Write},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

/// How to run benchmarks.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Number of paired runs of Bellwether and the peer.
    pub pair_count: usize,
    /// True for shorter windows and smaller sizes, which are for a first look and not for publishing.
    pub quick: bool,
    /// Data directory of both sides, so that they use the same disk.
    pub scratch: PathBuf,
    /// The `bellwether` binary to start; `None` for the one that was built with the benchmarks.
    pub binary: Option<PathBuf>,
    began: Instant,
}

/// One side of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// Bellwether.
    Ours,
    /// The system that Bellwether is compared with.
    Peer,
}

/// Returns the size of a workload, which an environment variable can override.
pub(crate) fn size(variable: &str, default: usize) -> Result<usize> {
    let size = std::env::var(variable).map_or(Ok(default), |text| text.parse());
    size.with_context(|| format!("{variable} must be a number"))
}

impl Plan {
    /// Creates a plan and starts its progress clock.
    #[must_use]
    pub fn new(pair_count: usize, quick: bool, scratch: PathBuf) -> Self {
        Self { pair_count, quick, scratch, binary: None, began: Instant::now() }
    }

    /// Returns the `bellwether` binary to start.
    ///
    /// # Errors
    ///
    /// Fails if the binary is missing, or if the default one is older than its sources.
    pub fn binary(&self) -> Result<PathBuf> {
        let Some(path) = &self.binary else { return harness::binary::path() };
        path.canonicalize().with_context(|| format!("cannot find the binary {}", path.display()))
    }

    /// Returns the first line of the binary's `--version`.
    ///
    /// # Errors
    ///
    /// Fails if the binary does not run.
    pub fn version(&self) -> Result<String> {
        let binary = self.binary()?;
        let output = Command::new(&binary).arg("--version").output();
        let output = output.with_context(|| format!("cannot run {}", binary.display()))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let line = text.lines().next().map(str::to_owned);
        line.with_context(|| format!("{} --version prints nothing", binary.display()))
    }

    /// Returns the pairs with their run order. The order alternates, so that a machine that warms up or slows down
    /// favours neither side.
    pub fn pairs(&self) -> impl Iterator<Item = (usize, [Side; 2])> + use<> {
        (0..self.pair_count).map(|pair| {
            let order =
                if pair % 2 == 0 { [Side::Ours, Side::Peer] } else { [Side::Peer, Side::Ours] };
            (pair, order)
        })
    }

    /// Returns the length of a measurement window: `full`, or a quarter of it in a quick run.
    #[must_use]
    pub fn span(&self, full: Duration) -> Duration {
        if self.quick { full / 4 } else { full }
    }

    /// Creates a temporary directory on the disk under test, which is deleted when dropped.
    ///
    /// # Errors
    ///
    /// Fails if the scratch directory is not writable.
    pub fn directory(&self, name: &str) -> Result<tempfile::TempDir> {
        tempfile::Builder::new()
            .prefix(name)
            .tempdir_in(self.create_scratch()?)
            .with_context(|| format!("cannot create a directory in {}", self.scratch.display()))
    }

    /// Creates the scratch directory if necessary, and returns its canonical path.
    pub(crate) fn create_scratch(&self) -> Result<PathBuf> {
        std::fs::create_dir_all(&self.scratch)
            .and_then(|()| self.scratch.canonicalize())
            .with_context(|| format!("cannot create {}", self.scratch.display()))
    }

    /// Prints progress to standard error. On a terminal, it overwrites the previous line.
    pub fn progress(&self, what: &str) {
        let mut out = std::io::stderr().lock();
        let seconds = self.began.elapsed().as_secs();
        // A failure to print progress does not stop the run.
        let _ = if out.is_terminal() {
            write!(out, "\r\x1b[2K[{seconds:>4} s] {what}").and_then(|()| out.flush())
        } else {
            writeln!(out, "[{seconds:>4} s] {what}")
        };
    }

    /// Clears the progress line.
    pub fn progress_done(&self) {
        let mut out = std::io::stderr().lock();
        if out.is_terminal() {
            let _ = write!(out, "\r\x1b[2K").and_then(|()| out.flush());
        }
    }

    /// Returns the scratch directory.
    #[must_use]
    pub fn scratch(&self) -> &Path {
        &self.scratch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sides_alternate_in_going_first() {
        let plan = Plan::new(3, true, PathBuf::from("."));
        let first: Vec<Side> = plan.pairs().map(|(_, order)| order[0]).collect();
        assert_eq!(first, [Side::Ours, Side::Peer, Side::Ours]);
        assert_eq!(plan.span(Duration::from_secs(4)), Duration::from_secs(1));
    }
}
