//! Row 3: the busiest leader of three nodes is paused, and then resumes unaware of the pause.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;
use rustix::process::Signal;

use crate::{
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const PAUSE: Scenario = Scenario {
    row: 3,
    name: "leader-pause",
    fault: "the busiest leader of three nodes is paused for 0.2 to 8 s (SIGSTOP)",
    invariants: "AEPLGCMU",
    nodes: 3,
    gap: 3_000,
    begin: |_| Ok(Box::new(LeaderPause)),
    ..Scenario::DEFAULTS
};

/// Run time after healing, before the invariants are checked.
const RECOVERY_TIME: Duration = Duration::from_secs(2);

pub(super) struct LeaderPause;

impl Fault for LeaderPause {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let leader = testbed.nodes_by_leader_count().await?[0];
            let span = Duration::from_millis(testbed.random().random_range(200..8_000));
            testbed.record_fault(format!("{} is paused for {span:?}", name(leader)));
            testbed.record_leader_change();
            testbed.nodes()[leader].signal(Signal::STOP)?;
            let ran = testbed.run(span).await;
            testbed.nodes()[leader].signal(Signal::CONT)?;
            ran?;
            testbed.record_leader_change();
            testbed.record_fault(format!("{} resumes", name(leader)));
            testbed.run(RECOVERY_TIME).await?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}
