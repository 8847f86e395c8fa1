//! Row 1: the node is killed at a random time or at a fail point, and restarted.

use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::fail_points::{arm, joined},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
};

pub(super) const KILL: Scenario = Scenario {
    row: 1,
    name: "kill",
    fault: "kill -9 at a random time, and an immediate restart",
    invariants: "AEPLGCMU",
    gap: 3_000,
    begin: |_| Ok(Box::new(Kill { down: Duration::ZERO })),
    ..Scenario::DEFAULTS
};

pub(super) const KILL_LONG: Scenario = Scenario {
    name: "kill-long",
    fault: "kill -9 at a random time, and a restart a few intervals later",
    gap: 3_000 + MAX_DOWNTIME_MS,
    begin: |_| Ok(Box::new(Kill { down: Duration::from_millis(MAX_DOWNTIME_MS) })),
    ..KILL
};

pub(super) const KILL_POINTS: Scenario = Scenario {
    name: "kill-points",
    fault: "the node crashes at a fail point in the middle of a write or publish",
    gap: 4_000,
    fail_points: true,
    begin: |site| Ok(Box::new(KillPoints { base_points: points(site) })),
    ..KILL
};

pub(super) const LEADER_POINTS: Scenario = Scenario {
    name: "leader-kill-points",
    fault: "a leader of three nodes crashes at a fail point in the middle of a write or publish",
    nodes: 3,
    ..KILL_POINTS
};

/// Maximum downtime, in milliseconds.
const MAX_DOWNTIME_MS: u64 = 3_500;
/// The fail points to crash at, each with the maximum number of passes before the crash.
const CRASH_POINTS: [(&str, u32); 6] = [
    ("before-append", 400),
    ("before-sync", 400),
    ("after-sync-before-ack", 400),
    ("after-apply-before-reply", 400),
    ("sink-before-write", 60),
    ("sink-after-write-before-ack", 60),
];
/// Time limit for the fail point to trigger.
const CRASH_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of times that a cluster node passes a fail point before it regains its leaderships.
const PASSES_UNTIL_LEADER: u32 = 1_500;
const PAUSE: Duration = Duration::from_millis(200);

struct Kill {
    down: Duration,
}

impl Fault for Kill {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            testbed.record_fault("kill -9");
            testbed.kill()?;
            tokio::time::sleep(self.down.mul_f64(testbed.random().random_range(0.5..=1.0))).await;
            testbed.start().await
        }
        .boxed()
    }
}

struct KillPoints {
    base_points: String,
}

fn points(setup: &Setup<'_>) -> String {
    setup.points.clone()
}

impl Fault for KillPoints {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let (point, max_passes) =
                CRASH_POINTS[testbed.random().random_range(0..CRASH_POINTS.len())];
            let several = testbed.nodes().len() > 1;
            // A sink writes only on a leader. For other fail points, delay the crash until the node leads again.
            let first = if several && !point.starts_with("sink") { PASSES_UNTIL_LEADER } else { 0 };
            let passes = first + testbed.random().random_range(0..max_passes);
            let n = testbed.victim().await?;
            let crash_point = format!("{point}={passes}+abort");
            testbed.record_fault(format!("kill -9 of {}, and a start with {crash_point}", name(n)));
            testbed.kill_at(n)?;
            arm(testbed.node_at(n).launcher(), &joined(&self.base_points, &crash_point));
            // A crash before the node is ready is an equally valid test.
            testbed.begin_start_at(n)?;
            wait_for_crash(testbed, n).await?;
            arm(testbed.node_at(n).launcher(), &self.base_points);
            testbed.start_at(n).await?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

/// Waits for the node to crash, and records how many shards it led.
async fn wait_for_crash(testbed: &mut Testbed, n: usize) -> Result<()> {
    let (until, mut leads) = (Instant::now() + CRASH_TIMEOUT, 0);
    loop {
        match testbed.wait_for_exit_at(n, PAUSE).await {
            Ok(_) => break,
            Err(timed_out) if Instant::now() >= until => return Err(timed_out),
            Err(_) => leads = testbed.leader_count(n).await.unwrap_or(leads),
        }
    }
    testbed.record_fault(format!("{} crashed; it led {leads} shards", name(n)));
    Ok(())
}
