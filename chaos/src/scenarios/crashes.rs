//! Row 27: the monitor's own components crash, hang and flood each other.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};

use harness::cluster::name;

use crate::{
    mechanism::fail_points::{arm, joined},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
};

pub(super) const CRASHES: Scenario = Scenario {
    row: 27,
    name: "crashes",
    fault: "probes and actors panic, probes hang, mailboxes are flooded",
    invariants: "AEPLGCMU",
    // An actor that crashes repeatedly backs off for 1 s, 2 s and 4 s.
    gap: 9_000,
    fail_points: true,
    begin,
    ..Scenario::DEFAULTS
};

pub(super) const CRASHES_OF_THREE: Scenario = Scenario {
    name: "crashes-of-three",
    fault: "probes and actors panic, hang or are flooded on one of three nodes",
    nodes: 3,
    ..CRASHES
};

const POINTS: [&str; 5] = [
    "probe-panics=5%panic",
    "probe-hangs=5%return",
    "actor-panics=2%panic",
    "mailbox-flood=return(500)",
    "probe-panics=2%panic;probe-hangs=2%return;actor-panics=1%panic;mailbox-flood=5%return(2000)",
];
const FAULT_DURATION: Duration = Duration::from_secs(5);

struct Crashes {
    base_points: String,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    Ok(Box::new(Crashes { base_points: setup.points.clone() }))
}

impl Fault for Crashes {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let points = POINTS[testbed.round() as usize % POINTS.len()];
            let seed = testbed.history.seed.wrapping_add(u64::from(testbed.round()));
            let points = format!("{points};seed={seed}");
            let n = testbed.victim().await?;
            testbed.record_fault(format!("kill -9 of {}, and a start with {points}", name(n)));
            self.restart(testbed, n, &points).await?;
            testbed.run(FAULT_DURATION).await?;
            testbed.record_fault(format!("kill -9 of {}, and a start", name(n)));
            self.restart(testbed, n, "").await
        }
        .boxed()
    }
}

impl Crashes {
    async fn restart(&self, testbed: &mut Testbed, n: usize, points: &str) -> Result<()> {
        testbed.kill_at(n)?;
        arm(testbed.node_at(n).launcher(), &joined(&self.base_points, points));
        testbed.start_at(n).await?;
        // Only leaders poll, so the fail points take full effect once the node leads again.
        testbed.wait_until_formed().await
    }
}
