//! The broker rejects corrupted messages and accepts those sent after them.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::broker::Broker;
use rand::RngExt;

use super::{BROKER, DOWNTIME_MS, begin, kill};
use crate::{
    mechanism::fail_points::{arm, joined},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
};

pub(in super::super) const REJECTING: Scenario = Scenario {
    name: "broker-refusing",
    fault: "one message in ten reaches the broker corrupted and is rejected, leaving a gap; node and broker are killed",
    nodes: 1,
    fail_points: true,
    refusals: true,
    begin: |site| Ok(Box::new(Rejecting(prepare(site)?))),
    ..BROKER
};

const POINT: &str = "pulsar-damages=10%return";

struct Rejecting(Broker);

fn prepare(setup: &mut Setup<'_>) -> Result<Broker> {
    let points = joined(&setup.points, POINT);
    arm(setup.node().launcher(), &points);
    begin(setup)
}

impl Fault for Rejecting {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            // After an outage, the backlog of events is sent back to back.
            let away = Duration::from_millis(testbed.random().random_range(DOWNTIME_MS));
            kill(&mut self.0, testbed, away).await?;
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            testbed.record_fault("kill -9 of the node");
            testbed.kill()?;
            testbed.start().await
        }
        .boxed()
    }
}
