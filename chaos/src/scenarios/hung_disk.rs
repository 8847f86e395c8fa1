//! Row 12: a disk hangs without returning errors. The node's groups could still commit on the other nodes' disks, but
//! the node itself can make nothing durable, so the others must take over.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    arena::{Arena, member},
    mechanism::{Injection, STRACE, Tracer},
    scenario::{Fault, Scenario},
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
    ..Scenario::USUAL
};

/// The node's threads that sync the log and the event file.
const THREADS: [&str; 2] = ["sync", "event-file"];
/// Deadline for the other nodes to take over its leaderships.
const YIELDS: Duration = Duration::from_secs(5);

struct Hung;

impl Fault for Hung {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = arena.random().random_range(100..1_000);
            arena.run(Duration::from_millis(moment)).await?;
            let victim = arena.by_leads().await?[0];
            let span = Duration::from_millis(arena.random().random_range(8_000..15_000));
            arena.fault(format!("the disk of {} hangs for {span:?}", name(victim)));
            let injection = Injection {
                calls: "fdatasync,fsync",
                effect: format!("delay_enter={}ms", span.as_millis()),
                paths: Vec::new(),
            };
            let pid = arena.nodes()[victim].pid().context("the node is not running")?;
            let tracer =
                tokio::task::block_in_place(|| Tracer::of_threads(pid, &THREADS, &injection))?;
            let ran = hurt(arena, victim, span).await;
            tokio::task::block_in_place(|| drop(tracer));
            ran?;
            arena.fault("the disk responds again");
            arena.whole().await
        }
        .boxed()
    }
}

async fn hurt(arena: &mut Arena, victim: usize, span: Duration) -> Result<()> {
    arena.run_in_turns(YIELDS).await?;
    let mut others = arena.running();
    others.retain(|n| *n != victim);
    let shown = arena.cluster_shown_by(&others).await?;
    let leads = member(&shown, &name(victim)).and_then(|node| node["leads"].as_u64());
    ensure!(leads == Some(0), "{} still leads {leads:?} after {YIELDS:?}", name(victim));
    arena.run_in_turns(span - YIELDS).await
}
