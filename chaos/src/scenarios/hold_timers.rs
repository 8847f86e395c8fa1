//! Row 1: the node is killed or stopped gracefully while a threshold is violated and its hold time (`for:`) is running.
//! After a kill, the tail of the log is replayed; after a graceful stop, the state is loaded as it was flushed.

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::Client;
use model::WallTime;
use rand::RngExt;
use serde_json::json;

use crate::{
    history::TimerRecord,
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const KILL_TIMERS: Scenario = Scenario {
    name: "kill-timers",
    fault: "kill -9 or a graceful stop while threshold timers are pending, and an immediate restart",
    begin: |_| Ok(Box::new(PendingTimers { declared: false })),
    ..super::restart::KILL
};

const RESOURCES: usize = 8;
/// The hold time, in milliseconds.
const HOLD: u64 = 3_000;
/// Allowance in milliseconds for the restart, the next observation and the harness's polling.
const SLACK: u64 = 1_200;
const PAUSE: Duration = Duration::from_millis(100);
const BAD: f64 = 90.0;
const GOOD: f64 = 10.0;

struct PendingTimers {
    declared: bool,
}

impl Fault for PendingTimers {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let client = testbed.node().client();
            if !self.declared {
                declare(&client).await?;
                self.declared = true;
            }
            let mut timers = Vec::new();
            for n in 0..RESOURCES {
                let requested = testbed.now();
                push(&client, n, BAD).await?;
                let (id, since) = (id(n), testbed.now());
                let (hold, slack) = (HOLD, SLACK);
                timers.push(TimerRecord {
                    id,
                    asked: requested,
                    since,
                    hold,
                    slack,
                    told: None,
                    until: since,
                });
            }
            let kill_at = testbed.random().random_range(HOLD / 2..HOLD * 9 / 10);
            keep_violating(testbed, &client, &mut timers, kill_at).await?;
            if testbed.random().random_bool(0.5) {
                testbed.record_fault("kill -9 while threshold timers are pending");
                testbed.kill()?;
            } else {
                testbed.record_fault("graceful stop while threshold timers are pending");
                testbed.stop_at(0).await?;
            }
            testbed.start().await?;
            keep_violating(testbed, &client, &mut timers, HOLD + 2 * SLACK).await?;
            testbed.history.timers.extend(timers);
            for n in 0..RESOURCES {
                push(&client, n, GOOD).await?;
            }
            testbed.run(PAUSE).await
        }
        .boxed()
    }
}

async fn declare(client: &Client) -> Result<()> {
    for n in 0..RESOURCES {
        let hold = format!("{HOLD}ms");
        let body = json!({
            "type": "SERVICE", "name": id(n), "check": {"push": {"ttl": "1h"}},
            "thresholds": {"load": {"critical": 50, "for": hold}},
        });
        client.put(&id(n), &body, &id(n)).await?.success()?;
        push(client, n, GOOD).await?;
    }
    Ok(())
}

/// Keeps pushing violating observations and polling, until `until` ms after the first observation.
async fn keep_violating(
    testbed: &mut Testbed,
    client: &Client,
    timers: &mut [TimerRecord],
    until: u64,
) -> Result<()> {
    let end = timers[0].since + until;
    while testbed.now() < end && timers.iter().any(|timer| timer.told.is_none()) {
        for n in 0..RESOURCES {
            push(client, n, BAD).await?;
        }
        poll_health(testbed, client, timers).await?;
        testbed.run(PAUSE).await?;
    }
    Ok(())
}

async fn poll_health(testbed: &Testbed, client: &Client, timers: &mut [TimerRecord]) -> Result<()> {
    for timer in timers.iter_mut().filter(|timer| timer.told.is_none()) {
        let row = client.resource(&timer.id).await?;
        timer.until = testbed.now();
        let health = row["health_status"].as_str().context("no health_status")?;
        timer.told = (health == "CRITICAL").then_some(timer.until);
    }
    Ok(())
}

async fn push(client: &Client, n: usize, load: f64) -> Result<()> {
    let now = WallTime(i64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())?);
    let body = json!({
        "outcome": "ok", "metrics": {"load": load}, "observed_at": now.to_string(),
    });
    client.observe(&id(n), &body).await?.success()?;
    Ok(())
}

fn id(n: usize) -> String {
    format!("load:{n}")
}
