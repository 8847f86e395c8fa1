//! Starts a second node on a corrupted copy of a node's files and checks what it serves. The copy can be corrupted
//! arbitrarily while the run continues.
//!
//! Invariant: only data that was stable before the copy was made, or whose bounds are known, is compared.

mod known;

use std::{
    ffi::OsStr,
    fmt, fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use harness::{Config, Node};
use tempfile::TempDir;

pub(super) use known::KnownState;

use crate::{
    history::Damage,
    mechanism::{
        damage::{self, Corruption},
        fail_points,
    },
    testbed::Testbed,
};

/// Quiet period after which in-flight flips have been observed, and earlier writes are certain to be covered by the
/// side file of synced positions.
const QUIET_PERIOD: Duration = Duration::from_millis(2_200);
/// Time limit for a start on corrupted files.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for which the node is monitored after everything was read.
const OBSERVE_AFTER: Duration = Duration::from_millis(200);
/// Number of log lines reported for an exit.
const LOG_TAIL_LINES: usize = 6;

/// A copy of a node's files, and its known state. The original node is running again.
pub(super) struct DiskCopy {
    files: TempDir,
    known: KnownState,
    config: Config,
}

/// The fault injected into a copy.
pub(super) enum CopyFault {
    /// Corruption of its files.
    Files(Corruption),
    /// Corruption of records as they are read, by fail points.
    Points(String),
}

impl CopyFault {
    /// Returns the name of the corrupted file, or `record` if there is none.
    pub(super) fn file(&self) -> String {
        let file = match self {
            Self::Files(corruption) => corruption.file().and_then(Path::file_name),
            Self::Points(_) => None,
        };
        file.unwrap_or(OsStr::new("record")).to_string_lossy().into_owned()
    }

    /// Returns the error text to expect. Only a record's checksum can detect that it was altered on read.
    fn found_by(&self) -> Option<String> {
        matches!(self, Self::Points(_)).then(|| "checksum of key".to_owned())
    }
}

impl fmt::Display for CopyFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Files(corruption) => corruption.fmt(f),
            Self::Points(points) => f.write_str(points),
        }
    }
}

impl DiskCopy {
    /// Quiesces the workload, kills the node, copies its files and restarts it.
    pub(super) async fn capture(testbed: &mut Testbed, config: &Config) -> Result<Self> {
        testbed.targets.stop_flipping().await;
        testbed.run(QUIET_PERIOD).await?;
        testbed.settle().await?;
        let mut known_state =
            KnownState::read(&testbed.node().client(), testbed.targets.ids()).await?;
        let settled_at = testbed.now();
        testbed.run(QUIET_PERIOD).await?;
        testbed.record_fault("kill -9, and a copy of all files");
        testbed.kill()?;
        known_state.add_writes(&testbed.client_log(), settled_at);
        let files = TempDir::new()?;
        let disk = testbed.node().disk();
        tokio::task::block_in_place(|| damage::copy(&disk, files.path()))?;
        testbed.start().await?;
        Ok(Self { files, known: known_state, config: config.clone() })
    }

    pub(super) fn root(&self) -> &Path {
        self.files.path()
    }

    /// Starts a node on a corrupted copy and records the outcome. If `may_lose_recent` is set, writes of the last second may be
    /// lost (SEMANTICS 26). Returns the tail of the node's log.
    pub(super) async fn start_corrupted(
        &self,
        testbed: &mut Testbed,
        copy_fault: &CopyFault,
        may_lose_recent: bool,
    ) -> Result<String> {
        testbed.record_fault(copy_fault.to_string());
        let mut victim = Node::prepare_with_binary(&self.config, PathBuf::new())?;
        victim.keep_quiet();
        victim.launcher().clone_from(testbed.node().launcher());
        let disk = victim.disk();
        tokio::task::block_in_place(|| damage::copy(self.root(), &disk))?;
        match copy_fault {
            CopyFault::Files(corruption) => corruption.apply(&disk)?,
            CopyFault::Points(points) => fail_points::arm(victim.launcher(), points),
        }
        victim.start_process()?;
        let (rejected, differences) = if ready(&mut victim).await? {
            self.compare(&mut victim, may_lose_recent).await?
        } else {
            (Some(last_log_lines(&victim)), Vec::new())
        };
        if let Some(words) = &rejected {
            testbed.record_fault(format!("the node failed with: {words}"));
        }
        let (what, file, found_by) =
            (copy_fault.to_string(), copy_fault.file(), copy_fault.found_by());
        let round = testbed.round();
        testbed.record_damage(Damage {
            round,
            what,
            file,
            found_by,
            refused: rejected,
            differences,
        });
        Ok(victim.log_tail())
    }

    /// Returns the node's error, if any, and the differences from the known state.
    async fn compare(
        &self,
        victim: &mut Node,
        may_lose_recent: bool,
    ) -> Result<(Option<String>, Vec<String>)> {
        let mut comparison = self.known.compare(&victim.client(), may_lose_recent).await;
        tokio::time::sleep(OBSERVE_AFTER).await;
        if victim.exit_status()?.is_some() {
            return Ok((Some(last_log_lines(victim)), Vec::new()));
        }
        comparison.differences.extend(self.event_file_changes(victim)?);
        if !comparison.differences.is_empty() {
            return Ok((None, comparison.differences));
        }
        Ok((comparison.errors.first().cloned(), Vec::new()))
    }

    /// Checks that the event file was only appended to, apart from the corruption itself.
    fn event_file_changes(&self, victim: &Node) -> Result<Option<String>> {
        let before = fs::read(self.root().join("events.jsonl"))?;
        let now = fs::read(victim.events_file())?;
        let (before, now) = (lines(&before), lines(&now));
        let changed = before.iter().zip(&now).filter(|(before, now)| before != now).count();
        // A corrupted newline merges two lines.
        let gone = before.len().saturating_sub(now.len());
        let is_altered = changed > 1 && gone != 1 || gone > 1;
        Ok(is_altered.then(|| {
            format!(
                "of {} lines of the event file, {changed} differ and {gone} are missing",
                before.len()
            )
        }))
    }
}

fn lines(text: &[u8]) -> Vec<&[u8]> {
    text.split(|byte| *byte == b'\n').collect()
}

/// Waits until the node is ready (true) or has exited (false).
async fn ready(victim: &mut Node) -> Result<bool> {
    let (client, started) = (victim.client(), Instant::now());
    while victim.exit_status()?.is_none() {
        if client.is_ready().await {
            return Ok(true);
        }
        let took = started.elapsed();
        ensure!(
            took < START_TIMEOUT,
            "the node has neither become ready nor exited after {took:?}: {}",
            last_log_lines(victim)
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Ok(false)
}

fn last_log_lines(victim: &Node) -> String {
    let log = victim.log_tail();
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join(" | ")
}
