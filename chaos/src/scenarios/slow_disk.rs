//! Row 12: every sync of a node is slow for a while. Slots may be missed, but nothing wrong may be reported. In a
//! cluster, the other nodes take over what it cannot do in time.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::{RngExt, seq::IndexedRandom};

use crate::{
    mechanism::{Injection, STRACE, Tracer},
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const SLOW: Scenario = Scenario {
    row: 12,
    name: "slow-disk",
    fault: "every fsync takes 50 ms to 3 s longer for a while",
    needs: &[STRACE],
    begin: |_| Ok(Box::new(Slow)),
    ..Scenario::DEFAULTS
};

pub(super) const SLOW_OF_THREE: Scenario = Scenario {
    name: "slow-disk-of-three",
    fault: "every fsync of one of three nodes takes 50 ms to 3 s longer for a while",
    invariants: "AEPLGCMU",
    nodes: 3,
    gap: 5_000,
    ..SLOW
};

const DELAYS: [u64; 5] = [50, 200, 500, 1_000, 3_000];
/// The node's threads that sync the log and the event file.
const THREADS: [&str; 2] = ["sync", "event-file"];

struct Slow;

impl Fault for Slow {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..1_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let delay = *DELAYS.choose(testbed.random()).context("the list of delays is empty")?;
            let threads = match testbed.random().random_range(0..4) {
                0 => &THREADS[..1],
                1 => &THREADS[1..],
                _ => &THREADS[..],
            };
            let victim = testbed.victim().await?;
            let (who, what) = (name(victim), threads.join(" and "));
            testbed.record_fault(format!("fsync of {what} of {who} takes {delay} ms longer"));
            let injection = Injection {
                calls: "fdatasync,fsync",
                effect: format!("delay_enter={delay}ms"),
                paths: Vec::new(),
            };
            let pid = testbed.nodes()[victim].pid().context("the node is not running")?;
            let tracer =
                tokio::task::block_in_place(|| Tracer::of_threads(pid, threads, &injection))?;
            let ran =
                testbed.run_with_leader_changes(Duration::from_millis(2_000 + 2 * delay)).await;
            tokio::task::block_in_place(|| drop(tracer));
            ran?;
            testbed.record_fault("the disk is as fast as before");
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}
