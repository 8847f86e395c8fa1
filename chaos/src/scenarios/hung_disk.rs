//! Row 12: a disk hangs without returning errors. The node's groups could still commit on the other nodes' disks, but
//! the node itself can make nothing durable, so the others must take over.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::{Injection, STRACE, Tracer},
    scenario::{Fault, Scenario},
    testbed::{Testbed, member},
};

pub(super) const HUNG: Scenario = Scenario {
    row: 12,
    name: "hung-disk",
    fault: "the disk of the busiest leader of three nodes hangs on every sync for 8 to 15 s",
    invariants: "AEPLGCMU",
    nodes: 3,
    gap: 5_000,
    needs: &[STRACE],
    begin: |_| Ok(Box::new(Hung)),
    ..Scenario::DEFAULTS
};

/// The node's threads that sync the log and the event file.
const THREADS: [&str; 2] = ["sync", "event-file"];
/// Deadline for the other nodes to take over its leaderships.
const TAKEOVER_DEADLINE: Duration = Duration::from_secs(5);

struct Hung;

impl Fault for Hung {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..1_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let victim = testbed.nodes_by_leader_count().await?[0];
            let span = Duration::from_millis(testbed.random().random_range(8_000..15_000));
            testbed.record_fault(format!("the disk of {} hangs for {span:?}", name(victim)));
            let injection = Injection {
                calls: "fdatasync,fsync",
                effect: format!("delay_enter={}ms", span.as_millis()),
                paths: Vec::new(),
            };
            let pid = testbed.nodes()[victim].pid().context("the node is not running")?;
            let tracer =
                tokio::task::block_in_place(|| Tracer::of_threads(pid, &THREADS, &injection))?;
            let ran = expect_takeover(testbed, victim, span).await;
            tokio::task::block_in_place(|| drop(tracer));
            ran?;
            testbed.record_fault("the disk responds again");
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

async fn expect_takeover(testbed: &mut Testbed, victim: usize, span: Duration) -> Result<()> {
    testbed.run_with_leader_changes(TAKEOVER_DEADLINE).await?;
    let mut others = testbed.running();
    others.retain(|n| *n != victim);
    let cluster_status = testbed.cluster_status_from(&others).await?;
    let leads = member(&cluster_status, &name(victim)).and_then(|node| node["leads"].as_u64());
    ensure!(leads == Some(0), "{} still leads {leads:?} after {TAKEOVER_DEADLINE:?}", name(victim));
    testbed.run_with_leader_changes(span - TAKEOVER_DEADLINE).await
}
