//! Row 2: the node that leads the fewest shards, of three, is killed and restarted.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use rand::RngExt;

use super::leader_kill::{LEADER, kill_and_restart};
use crate::{
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const FOLLOWER: Scenario = Scenario {
    row: 2,
    name: "follower-kill",
    fault: "the node that leads the fewest shards, of three, is killed and restarted 0 to 3 s later",
    begin: |_| Ok(Box::new(FollowerKill)),
    ..LEADER
};

pub(super) struct FollowerKill;

impl Fault for FollowerKill {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let follower =
                *testbed.nodes_by_leader_count().await?.last().context("no node is running")?;
            kill_and_restart(testbed, follower).await
        }
        .boxed()
    }
}
