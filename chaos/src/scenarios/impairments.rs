//! Row 6: packets between nodes are duplicated or reordered. Row 7: all packets are delayed.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use rand::RngExt;

use super::partition::PARTITION;
use crate::{
    history::Steady,
    mechanism::router::{Impairments, ROUTER, Router, RouterStats},
    scenario::{Fault, Scenario},
    testbed::{Testbed, terms},
};

pub(super) const REORDER: Scenario = Scenario {
    row: 6,
    name: "reorder",
    fault: "between three nodes, 1 to 20 % of the packets are duplicated and 1 to 30 % reordered",
    // M is omitted: a leader whose heartbeats are late may legitimately be replaced.
    invariants: "AEPLCU",
    needs: &[ROUTER],
    begin: |_| Ok(Box::new(ImpairedNetwork { router: None, choose: reorder, steady: false })),
    ..PARTITION
};

pub(super) const DELAY: Scenario = Scenario {
    row: 7,
    name: "delay",
    fault: "the round trip between three nodes takes 2 to 200 ms longer, with jitter",
    invariants: "AEPLCMU",
    begin: |_| Ok(Box::new(ImpairedNetwork { router: None, choose: delay, steady: true })),
    ..REORDER
};

/// Run time after healing, before the invariants are checked.
const RECOVERY_TIME: Duration = Duration::from_secs(2);
const BASE_DELAY_MS: u64 = 2;
/// Maximum one-way delay in ms. Nodes further apart would need longer timeouts than the defaults for one region.
const MAX_DELAY_MS: u64 = 100;

struct ImpairedNetwork {
    router: Option<Router>,
    choose: fn(&mut Testbed) -> Impairments,
    /// True if no group may hold an election.
    steady: bool,
}

fn reorder(testbed: &mut Testbed) -> Impairments {
    let random = testbed.random();
    let (twice, overtaken) = (random.random_range(1..=20), random.random_range(1..=30));
    Impairments { delay: BASE_DELAY_MS, jitter: BASE_DELAY_MS, twice, overtaken }
}

fn delay(testbed: &mut Testbed) -> Impairments {
    let random = testbed.random();
    let delay = random.random_range(1..=MAX_DELAY_MS);
    let jitter = random.random_range(0..=delay / 2);
    Impairments { delay, jitter, ..Impairments::default() }
}

impl Fault for ImpairedNetwork {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let impairments = (self.choose)(testbed);
            let span = Duration::from_millis(testbed.random().random_range(3_000..8_000));
            testbed.record_fault(format!("between nodes for {span:?}: {impairments:?}"));
            let (from, before) = (testbed.now(), terms(&testbed.cluster_status().await?));
            let router = self.router(testbed)?;
            let start = router.set(impairments)?;
            let ran = testbed.run_with_leader_changes(span).await;
            let router_stats = self.router(testbed)?.set(Impairments::default())?;
            ran?;
            testbed.record_fault(format!("all links are as before: {router_stats:?}"));
            ensure_took_effect(impairments, start, router_stats)?;
            testbed.run(RECOVERY_TIME).await?;
            if self.steady {
                let (until, after) = (testbed.now(), terms(&testbed.cluster_status().await?));
                testbed.history.steady.push(Steady { from, until, before, after });
            }
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

impl ImpairedNetwork {
    fn router(&mut self, testbed: &Testbed) -> Result<&mut Router> {
        if self.router.is_none() {
            let network = testbed.network.as_ref().context("there is no network")?;
            self.router = Some(Router::between(network, testbed.history.seed)?);
        }
        self.router.as_mut().context("the router is not running")
    }
}

fn ensure_took_effect(
    impairments: Impairments,
    before: RouterStats,
    now: RouterStats,
) -> Result<()> {
    ensure!(now.packets > before.packets, "no packet was routed");
    ensure!(impairments.twice == 0 || now.twice > before.twice, "no packet was duplicated");
    let overtaken = now.overtaken > before.overtaken;
    ensure!(impairments.overtaken == 0 || overtaken, "no packet was reordered");
    Ok(())
}
