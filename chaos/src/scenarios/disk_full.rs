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
    mechanism::{Filler, SMALL_FS, SmallFs, free_bytes},
    scenario::{Fault, Scenario, Setup},
    testbed::{Started, Testbed},
};

pub(super) const FULL: Scenario = Scenario {
    row: 10,
    name: "disk-full",
    fault: "the data directory's file system fills up: below the reserve, or to the last byte",
    invariants: "AEPLCMU",
    needs: &[SMALL_FS],
    begin,
    ..Scenario::DEFAULTS
};

const DISK: u64 = 256 << 20;
const RESERVE: u64 = 48 << 20;
/// Time limit for the guard to detect a full disk, and to detect that space is available again.
const GUARD_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between writes, in which the guard polls twice.
const PAUSE: Duration = Duration::from_millis(200);
const FULL_STATUS: u16 = 507;
/// Phrases of the only error with which the node may exit.
const DISK_FULL_PHRASES: [&str; 3] = ["no space", "os error 28", "free space"];

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    setup.node().launcher().set("BELLWETHER_NODE__DISK_RESERVE", &RESERVE.to_string());
    Ok(Box::new(Full { disk: SmallFs::create(&setup.node().disk(), DISK)? }))
}

struct Full {
    disk: SmallFs,
}

impl Fault for Full {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..1_500);
            testbed.run(Duration::from_millis(moment)).await?;
            match testbed.random().random_range(0..4) {
                0 | 1 => self.below_the_reserve(testbed).await?,
                2 => self.to_the_last_byte(testbed).await?,
                _ => self.at_a_start(testbed).await?,
            }
            wait_for_accepted_writes(testbed).await
        }
        .boxed()
    }
}

impl Full {
    /// Expects writes to be rejected with status 507, reads to succeed, and the node to stay up.
    async fn below_the_reserve(&self, testbed: &mut Testbed) -> Result<()> {
        let left = testbed.random().random_range(RESERVE / 4..RESERVE * 3 / 4);
        testbed.record_fault(format!("{} MiB are left", left >> 20));
        let filler = Filler::fill(self.disk.at(), left)?;
        wait_for_rejected_writes(testbed, &filler, left).await?;
        let span = Duration::from_millis(testbed.random().random_range(500..4_000));
        let until = Instant::now() + span;
        while Instant::now() < until {
            let before = free_bytes(self.disk.at())?;
            testbed.run(PAUSE).await?;
            let available = before.max(free_bytes(self.disk.at())?);
            let rows = testbed.node().client().list("limit=5000").await;
            rows.context("reads fail while the disk is full")?;
            let status = write(testbed).await?;
            if status != FULL_STATUS {
                // The node may have freed space by flushing and deleting files.
                ensure!(
                    available >= RESERVE,
                    "a write returned status {status} with only {available} bytes free"
                );
                testbed.record_fault(format!(
                    "the node freed space: {} MiB are available",
                    available >> 20
                ));
                wait_for_rejected_writes(testbed, &filler, left).await?;
            }
        }
        testbed.record_fault("disk space is available again");
        Ok(())
    }

    /// The node may keep running, or exit with a disk-full error. In that case it must start once space is available.
    async fn to_the_last_byte(&self, testbed: &mut Testbed) -> Result<()> {
        testbed.record_fault("the disk is completely full");
        let filler = Filler::fill(self.disk.at(), 0)?;
        let span = Duration::from_millis(testbed.random().random_range(500..3_000));
        let ended = testbed.wait_for_exit(span).await.is_ok();
        drop(filler);
        if !ended {
            testbed.record_fault("disk space is available again");
            return Ok(());
        }
        ensure_reports_full_disk(&testbed.log_tail())?;
        testbed.record_fault("the node exited; disk space is available again");
        testbed.start().await
    }

    async fn at_a_start(&self, testbed: &mut Testbed) -> Result<()> {
        let left = testbed.random().random_range(0..RESERVE);
        testbed.record_fault(format!("kill -9, and a start with {} MiB left", left >> 20));
        testbed.kill()?;
        let filler = Filler::fill(self.disk.at(), left)?;
        testbed.record_full_disk_start();
        if let Started::Exited(log_tail) = testbed.try_start().await? {
            testbed.record_fault(format!("the node failed to start: {log_tail}"));
            drop(filler);
            ensure_reports_full_disk(&log_tail)?;
            return testbed.start().await;
        }
        let span = Duration::from_millis(testbed.random().random_range(0..2_000));
        if testbed.wait_for_exit(span).await.is_ok() {
            ensure_reports_full_disk(&testbed.log_tail())?;
            drop(filler);
            return testbed.start().await;
        }
        Ok(())
    }
}

/// Waits until writes are rejected, using up any space that the node frees meanwhile.
async fn wait_for_rejected_writes(testbed: &Testbed, filler: &Filler, left: u64) -> Result<()> {
    eventually("writes are rejected", GUARD_TIMEOUT, async || {
        filler.fill_again(left)?;
        let status = write(testbed).await?;
        ensure!(status == FULL_STATUS, "a write returned status {status}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Waits until writes succeed again without intervention.
async fn wait_for_accepted_writes(testbed: &mut Testbed) -> Result<()> {
    let testbed = &*testbed;
    eventually("writes are accepted again", GUARD_TIMEOUT, async || {
        let status = write(testbed).await?;
        ensure!(status < 300, "a write returned status {status}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}

/// Sends a write that differs each time, and returns its status.
async fn write(testbed: &Testbed) -> Result<u16> {
    let now = testbed.now().to_string();
    let body = json!({
        "type": "SERVICE", "name": "full", "labels": {"now": now},
        "check": {"push": {"ttl": "1h"}},
    });
    Ok(testbed.nodes()[0]
        .client()
        .put("push:full", &body, &format!("full-{now}"))
        .await?
        .status
        .as_u16())
}

fn ensure_reports_full_disk(log_tail: &str) -> Result<()> {
    let lower = log_tail.to_lowercase();
    let is_reported = DISK_FULL_PHRASES.iter().any(|reason| lower.contains(reason));
    ensure!(is_reported, "the node exited on a full disk without reporting the cause: {log_tail}");
    Ok(())
}
