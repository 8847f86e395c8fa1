//! Row 10: the data directory's file system fills up. The node rejects writes and keeps serving reads until space is
//! available again.
//!
//! If the disk fills to the last byte at once, the disk space guard cannot react in time. The node may then exit, with
//! an error that gives the reason.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::eventually;
use rand::RngExt;
use serde_json::json;

use crate::{
    arena::{Arena, Started},
    mechanism::{Filler, SMALL_FS, SmallFs, free},
    scenario::{Fault, Scenario, Site},
};

pub(super) const FULL: Scenario = Scenario {
    row: 10,
    name: "disk-full",
    fault: "the data directory's file system fills up: below the reserve, or to the last byte",
    invariants: "AEPLCMU",
    needs: &[SMALL_FS],
    begin,
    ..Scenario::USUAL
};

const DISK: u64 = 256 << 20;
const RESERVE: u64 = 48 << 20;
/// Time limit for the guard to detect a full disk, and to detect that space is available again.
const NOTICES: Duration = Duration::from_secs(5);
/// Pause between writes, in which the guard polls twice.
const PAUSE: Duration = Duration::from_millis(200);
const FULL_STATUS: u16 = 507;
/// Phrases of the only error with which the node may exit.
const WORDS: [&str; 3] = ["no space", "os error 28", "free space"];

fn begin(site: &mut Site<'_>) -> Result<Box<dyn Fault>> {
    site.node().launcher().set("BELLWETHER_NODE__DISK_RESERVE", &RESERVE.to_string());
    Ok(Box::new(Full { disk: SmallFs::create(&site.node().disk(), DISK)? }))
}

struct Full {
    disk: SmallFs,
}

impl Fault for Full {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = arena.random().random_range(100..1_500);
            arena.run(Duration::from_millis(moment)).await?;
            match arena.random().random_range(0..4) {
                0 | 1 => self.below_the_reserve(arena).await?,
                2 => self.to_the_last_byte(arena).await?,
                _ => self.at_a_start(arena).await?,
            }
            takes_writes(arena).await
        }
        .boxed()
    }
}

impl Full {
    /// Expects writes to be rejected with status 507, reads to succeed, and the node to stay up.
    async fn below_the_reserve(&self, arena: &mut Arena) -> Result<()> {
        let left = arena.random().random_range(RESERVE / 4..RESERVE * 3 / 4);
        arena.fault(format!("{} MiB are left", left >> 20));
        let filler = Filler::fill(self.disk.at(), left)?;
        refuses_writes(arena, &filler, left).await?;
        let span = Duration::from_millis(arena.random().random_range(500..4_000));
        let until = Instant::now() + span;
        while Instant::now() < until {
            let before = free(self.disk.at())?;
            arena.run(PAUSE).await?;
            let most = before.max(free(self.disk.at())?);
            let rows = arena.node().client().list("limit=5000").await;
            rows.context("reads fail while the disk is full")?;
            let status = write(arena).await?;
            if status != FULL_STATUS {
                // The node may have freed space by flushing and deleting files.
                ensure!(most >= RESERVE, "a write returned status {status} with only {most} bytes free");
                arena.fault(format!("the node freed space: {} MiB are available", most >> 20));
                refuses_writes(arena, &filler, left).await?;
            }
        }
        arena.fault("disk space is available again");
        Ok(())
    }

    /// The node may keep running, or exit with a disk-full error. In that case it must start once space is available.
    async fn to_the_last_byte(&self, arena: &mut Arena) -> Result<()> {
        arena.fault("the disk is completely full");
        let filler = Filler::fill(self.disk.at(), 0)?;
        let span = Duration::from_millis(arena.random().random_range(500..3_000));
        let ended = arena.until_it_ends(span).await.is_ok();
        drop(filler);
        if !ended {
            arena.fault("disk space is available again");
            return Ok(());
        }
        says_why(&arena.last_words())?;
        arena.fault("the node exited; disk space is available again");
        arena.start().await
    }

    async fn at_a_start(&self, arena: &mut Arena) -> Result<()> {
        let left = arena.random().random_range(0..RESERVE);
        arena.fault(format!("kill -9, and a start with {} MiB left", left >> 20));
        arena.kill()?;
        let filler = Filler::fill(self.disk.at(), left)?;
        if let Started::Refused(words) = arena.try_start().await? {
            arena.fault(format!("the node failed to start: {words}"));
            drop(filler);
            says_why(&words)?;
            return arena.start().await;
        }
        let span = Duration::from_millis(arena.random().random_range(0..2_000));
        if arena.until_it_ends(span).await.is_ok() {
            says_why(&arena.last_words())?;
            drop(filler);
            return arena.start().await;
        }
        Ok(())
    }
}

/// Waits until writes are rejected, using up any space that the node frees meanwhile.
async fn refuses_writes(arena: &Arena, filler: &Filler, left: u64) -> Result<()> {
    eventually("writes are rejected", NOTICES, async || {
        filler.fill_again(left)?;
        let status = write(arena).await?;
        ensure!(status == FULL_STATUS, "a write returned status {status}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Waits until writes succeed again without intervention.
async fn takes_writes(arena: &mut Arena) -> Result<()> {
    let arena = &*arena;
    eventually("writes are accepted again", NOTICES, async || {
        let status = write(arena).await?;
        ensure!(status < 300, "a write returned status {status}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Sends a write that differs each time, and returns its status.
async fn write(arena: &Arena) -> Result<u16> {
    let now = arena.now().to_string();
    let body = json!({
        "type": "SERVICE", "name": "full", "labels": {"now": now},
        "check": {"push": {"ttl": "1h"}},
    });
    Ok(arena.nodes()[0]
        .client()
        .put("push:full", &body, &format!("full-{now}"))
        .await?
        .status
        .as_u16())
}

fn says_why(words: &str) -> Result<()> {
    let lower = words.to_lowercase();
    let said = WORDS.iter().any(|reason| lower.contains(reason));
    ensure!(said, "the node exited on a full disk without reporting the cause: {words}");
    Ok(())
}
