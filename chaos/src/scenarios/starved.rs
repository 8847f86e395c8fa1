//! Row 22: a single node, or one of three, is throttled to 0.1 CPU for a while.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::cgroup::{CPU, Controller, Group},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
};

pub(super) const STARVED: Scenario = Scenario {
    row: 22,
    name: "cpu",
    fault: "the node is throttled to 0.1 CPU for a few seconds",
    invariants: "AEPLCMU",
    needs: &[CPU],
    begin,
    ..Scenario::DEFAULTS
};

pub(super) const STARVED_OF_THREE: Scenario = Scenario {
    name: "starved-cluster",
    fault: "one of three nodes is throttled to 0.1 CPU for a few seconds",
    nodes: 3,
    ..STARVED
};

const PERIOD: u32 = 100_000;
const QUOTA: u32 = PERIOD / 10;
const BEFORE: Duration = Duration::from_secs(1);

struct Starved {
    groups: Vec<Group>,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let groups = setup.confined(Controller::Cpu)?;
    groups.iter().try_for_each(|group| group.set("cpu.cfs_period_us", &PERIOD))?;
    Ok(Box::new(Starved { groups }))
}

impl Fault for Starved {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            testbed.run(BEFORE).await?;
            let n = testbed.victim().await?;
            let span = Duration::from_millis(testbed.random().random_range(3_000..7_000));
            testbed.record_fault(format!("{} is throttled to 0.1 CPU for {span:?}", name(n)));
            let group = &self.groups[n];
            group.set("cpu.cfs_quota_us", &QUOTA)?;
            let ran = testbed.run_with_leader_changes(span).await;
            group.set("cpu.cfs_quota_us", &-1)?;
            ran?;
            testbed.record_fault("the CPU limit is removed");
            let throttled = group.count("cpu.stat", "nr_throttled")? > 0;
            ensure!(throttled, "the node was never throttled");
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}
