//! A majority or a follower is killed, or a leader is paused and resumes as if it still published, with the broker up
//! or down.

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::broker::Broker;
use rand::RngExt;

use super::{BROKER, begin, with_or_without};
use crate::{
    scenario::{Fault, Scenario},
    scenarios::{
        follower_kill::FollowerKill, leader_pause::LeaderPause, majority_kill::MajorityKill,
    },
    testbed::Testbed,
};

pub(in super::super) const WITH_NODE_FAULTS: Scenario = Scenario {
    name: "broker-and-nodes",
    fault: "one or two nodes are killed, or the leader is paused; in half of the rounds the broker is down",
    begin: |site| Ok(Box::new(WithNodeFaults(begin(site)?))),
    ..BROKER
};

struct WithNodeFaults(Broker);

impl Fault for WithNodeFaults {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let without = testbed.random().random_bool(0.5);
            let kind = testbed.random().random_range(0..3);
            with_or_without(&mut self.0, testbed, without, async |testbed| match kind {
                0 => MajorityKill.round(testbed).await,
                1 => LeaderPause.round(testbed).await,
                _ => FollowerKill.round(testbed).await,
            })
            .await
        }
        .boxed()
    }
}
