//! The broker restarts with an empty disk before the consumer has read everything.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::broker::Broker;
use rand::RngExt;

use super::{BROKER, SHARDS, TOPIC, begin};
use crate::{
    scenario::{Fault, Scenario},
    scenarios::leader_kill::kill_and_restart,
    testbed::Testbed,
};

pub(in super::super) const EMPTIED: Scenario = Scenario {
    name: "broker-emptied",
    fault: "the broker loses all acknowledged messages, some of them unread; leaders are killed",
    begin: |site| Ok(Box::new(Emptied(begin(site)?))),
    ..BROKER
};

/// Duration for which the consumer is stopped, in milliseconds.
const UNREAD: std::ops::Range<u64> = 500..3_000;

struct Emptied(Broker);

impl Fault for Emptied {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let consumer = testbed.consumer.as_mut().context("the topic has no consumer")?;
            consumer.stop();
            let unread = Duration::from_millis(testbed.random().random_range(UNREAD));
            testbed.run(unread).await?;
            testbed.record_fault(format!(
                "the broker loses all messages, the last {unread:?} of them unread"
            ));
            self.0.kill()?;
            if testbed.random().random_bool(0.3) {
                let leader = testbed.nodes_by_leader_count().await?[0];
                kill_and_restart(testbed, leader).await?;
            }
            self.0.wipe()?;
            self.0.launch().await?;
            self.0.create(TOPIC, SHARDS).await?;
            testbed.consumer.as_mut().context("the topic has no consumer")?.resume()?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}
