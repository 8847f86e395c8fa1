//! Row 6: packet loss between nodes.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use rand::RngExt;

use super::partition::{PARTITION, drop_packets_for};
use crate::{
    mechanism::{Dropped, Network},
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const LOSS: Scenario = Scenario {
    row: 6,
    name: "loss",
    fault: "1 to 30 % packet loss between three nodes for 3 to 8 s",
    // M is omitted: a leader whose heartbeats are lost may legitimately be replaced.
    invariants: "AELCU",
    begin: |_| Ok(Box::new(Loss)),
    ..PARTITION
};

struct Loss;

impl Fault for Loss {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let percent = testbed.random().random_range(1..=30);
            let span = Duration::from_millis(testbed.random().random_range(3_000..8_000));
            testbed.record_fault(format!("{percent} % packet loss for {span:?}"));
            drop_packets_for(testbed, span, |network| drop_on_all_links(network, percent)).await
        }
        .boxed()
    }
}

fn drop_on_all_links(network: &Network, percent: u32) -> Result<()> {
    let pairs = (0..3).flat_map(|to| (0..3).filter(move |from| *from != to).map(move |f| (to, f)));
    let what = Dropped::Percent(percent);
    pairs.into_iter().try_for_each(|(to, from)| network.drop_at(to, from, what))
}
