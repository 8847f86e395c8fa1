//! The broker scenario with a single node, which is killed in half of the rounds.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::broker::Broker;
use rand::RngExt;

use super::{BROKER, DOWNTIME_MS, begin, freeze, kill};
use crate::{
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(in super::super) const SINGLE_NODE: Scenario = Scenario {
    name: "broker-of-one",
    fault: "a single node or its broker is killed, or the broker is paused",
    nodes: 1,
    begin: |site| Ok(Box::new(EitherDown(begin(site)?))),
    ..BROKER
};

struct EitherDown(Broker);

impl Fault for EitherDown {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let away = Duration::from_millis(testbed.random().random_range(DOWNTIME_MS));
            match testbed.random().random_range(0..4) {
                0 => kill(&mut self.0, testbed, away).await,
                1 => freeze(&self.0, testbed, away).await,
                _ => {
                    testbed.record_fault("kill -9 of the node");
                    testbed.kill()?;
                    testbed.start().await
                }
            }
        }
        .boxed()
    }
}
