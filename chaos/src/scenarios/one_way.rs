//! Row 5: an asymmetric partition. One of three nodes receives nothing from another, while the reverse direction works.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use super::partition::{PARTITION, drop_packets_for};
use crate::{
    mechanism::Dropped,
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const ONE_WAY: Scenario = Scenario {
    row: 5,
    name: "one-way",
    fault: "one of three nodes receives nothing from another for 1 to 8 s",
    invariants: "AEPLGCMU",
    gap: 5_000,
    begin: |_| Ok(Box::new(OneWay)),
    ..PARTITION
};

pub(super) struct OneWay;

impl Fault for OneWay {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let receiver = testbed.any_but(&[])?;
            let sender = testbed.any_but(&[receiver])?;
            let span = Duration::from_millis(testbed.random().random_range(1_000..8_000));
            let (who, whom) = (name(receiver), name(sender));
            testbed.record_fault(format!("{who} receives nothing from {whom} for {span:?}"));
            drop_packets_for(testbed, span, |network| {
                network.drop_at(receiver, sender, Dropped::All)
            })
            .await
        }
        .boxed()
    }
}
