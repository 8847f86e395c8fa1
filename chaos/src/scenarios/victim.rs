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

pub(super) use known::Known;

use crate::{
    arena::Arena,
    history::Damage,
    mechanism::{
        damage::{self, Wound},
        fail_points,
    },
};

/// Quiet period after which in-flight flips have been observed, and earlier writes are certain to be covered by the
/// side file of synced positions.
const STILL: Duration = Duration::from_millis(2_200);
/// Time limit for a start on corrupted files.
const STARTS: Duration = Duration::from_secs(30);
/// Time for which the node is monitored after everything was read.
const AFTER: Duration = Duration::from_millis(200);
/// Number of log lines reported for an exit.
const WORDS: usize = 6;

/// A copy of a node's files, and its known state. The original node is running again.
pub(super) struct Original {
    files: TempDir,
    known: Known,
    config: Config,
}

/// The fault injected into a copy.
pub(super) enum Harm {
    /// Corruption of its files.
    Wound(Wound),
    /// Corruption of records as they are read, by fail points.
    Points(String),
}

impl Harm {
    /// Returns the name of the corrupted file, or `record` if there is none.
    pub(super) fn file(&self) -> String {
        let file = match self {
            Self::Wound(wound) => wound.file().and_then(Path::file_name),
            Self::Points(_) => None,
        };
        file.unwrap_or(OsStr::new("record")).to_string_lossy().into_owned()
    }

    /// Returns the error text to expect. Only a record's checksum can detect that it was altered on read.
    fn found_by(&self) -> Option<String> {
        matches!(self, Self::Points(_)).then(|| "checksum of key".to_owned())
    }
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wound(wound) => wound.fmt(f),
            Self::Points(points) => f.write_str(points),
        }
    }
}

impl Original {
    /// Quiesces the workload, kills the node, copies its files and restarts it.
    pub(super) async fn take(arena: &mut Arena, config: &Config) -> Result<Self> {
        arena.crowd.calm().await;
        arena.run(STILL).await?;
        arena.settle().await?;
        let mut known = Known::read(&arena.node().client(), arena.crowd.ids()).await?;
        let sure = arena.now();
        arena.run(STILL).await?;
        arena.fault("kill -9, and a copy of all files");
        arena.kill()?;
        known.note(&arena.noted(), sure);
        let files = TempDir::new()?;
        let disk = arena.node().disk();
        tokio::task::block_in_place(|| damage::copy(&disk, files.path()))?;
        arena.start().await?;
        Ok(Self { files, known, config: config.clone() })
    }

    pub(super) fn root(&self) -> &Path {
        self.files.path()
    }

    /// Starts a node on a corrupted copy and records the outcome. If `lately` is set, writes of the last second may be
    /// lost (SEMANTICS 26). Returns the tail of the node's log.
    pub(super) async fn hurt(
        &self,
        arena: &mut Arena,
        harm: &Harm,
        lately: bool,
    ) -> Result<String> {
        arena.fault(harm.to_string());
        let mut victim = Node::prepare_of(&self.config, PathBuf::new())?;
        victim.keep_quiet();
        victim.launcher().clone_from(arena.node().launcher());
        let disk = victim.disk();
        tokio::task::block_in_place(|| damage::copy(self.root(), &disk))?;
        match harm {
            Harm::Wound(wound) => wound.inflict(&disk)?,
            Harm::Points(points) => fail_points::arm(victim.launcher(), points),
        }
        victim.start_process()?;
        let (refused, differences) = if ready(&mut victim).await? {
            self.compare(&mut victim, lately).await?
        } else {
            (Some(words(&victim)), Vec::new())
        };
        if let Some(words) = &refused {
            arena.fault(format!("the node failed with: {words}"));
        }
        let (what, file, found_by) = (harm.to_string(), harm.file(), harm.found_by());
        let round = arena.round();
        arena.damage(Damage { round, what, file, found_by, refused, differences });
        Ok(victim.log_tail())
    }

    /// Returns the node's error, if any, and the differences from the known state.
    async fn compare(
        &self,
        victim: &mut Node,
        lately: bool,
    ) -> Result<(Option<String>, Vec<String>)> {
        let mut shown = self.known.compare(&victim.client(), lately).await;
        tokio::time::sleep(AFTER).await;
        if victim.ended()?.is_some() {
            return Ok((Some(words(victim)), Vec::new()));
        }
        shown.differences.extend(self.other_lines(victim)?);
        if !shown.differences.is_empty() {
            return Ok((None, shown.differences));
        }
        Ok((shown.refusals.first().cloned(), Vec::new()))
    }

    /// Checks that the event file was only appended to, apart from the corruption itself.
    fn other_lines(&self, victim: &Node) -> Result<Option<String>> {
        let before = fs::read(self.root().join("events.jsonl"))?;
        let now = fs::read(victim.events_file())?;
        let (before, now) = (lines(&before), lines(&now));
        let changed = before.iter().zip(&now).filter(|(before, now)| before != now).count();
        // A corrupted newline merges two lines.
        let gone = before.len().saturating_sub(now.len());
        let wrong = changed > 1 && gone != 1 || gone > 1;
        Ok(wrong.then(|| {
            format!("of {} lines of the event file, {changed} differ and {gone} are missing", before.len())
        }))
    }
}

fn lines(text: &[u8]) -> Vec<&[u8]> {
    text.split(|byte| *byte == b'\n').collect()
}

/// Waits until the node is ready (true) or has exited (false).
async fn ready(victim: &mut Node) -> Result<bool> {
    let (client, started) = (victim.client(), Instant::now());
    while victim.ended()?.is_none() {
        if client.is_ready().await {
            return Ok(true);
        }
        let took = started.elapsed();
        ensure!(took < STARTS, "the node has neither become ready nor exited after {took:?}: {}", words(victim));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Ok(false)
}

fn words(victim: &Node) -> String {
    let log = victim.log_tail();
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(WORDS)..].join(" | ")
}
