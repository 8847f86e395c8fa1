//! Row 5: a single link fails for several check intervals. Retransmissions cannot bridge that, so checks, events and
//! notifications must go through other nodes.

use std::{net::IpAddr, ops::Range, time::Duration};

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use super::partition::{PARTITION, drop_packets_for, network};
use crate::{
    history::LinkFault,
    mechanism::Rule,
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const PEER_LINK: Scenario = Scenario {
    row: 5,
    name: "peer-link",
    fault: "the link between two of three nodes fails for 25 to 45 s",
    begin: |_| Ok(Box::new(PeerLink)),
    ..PARTITION
};

pub(super) const UPLINK: Scenario = Scenario {
    name: "uplink",
    fault: "one of three nodes reaches its peers, but no target, sink or receiver, for 25 to 45 s",
    begin: |_| Ok(Box::new(Uplink)),
    ..PEER_LINK
};

/// More than two of the soak's check intervals, with time to recover before its next fault.
const DURATION_MS: Range<u64> = 25_000..45_000;
/// `DropInbound` is omitted: a receiver whose response is lost rightly gets the notification twice.
const FAULTS: [LinkFault; 4] =
    [LinkFault::DropBoth, LinkFault::DropOutbound, LinkFault::Refuse, LinkFault::NoRoute];

struct PeerLink;

impl Fault for PeerLink {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let node = testbed.victim().await?;
            let peer = testbed.any_but(&[node])?;
            let address = network(testbed)?.node_address(peer);
            break_link(testbed, node, address, &name(peer)).await
        }
        .boxed()
    }
}

struct Uplink;

impl Fault for Uplink {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let node = testbed.victim().await?;
            let address = network(testbed)?.host();
            let from = testbed.now();
            break_link(testbed, node, address, "anything but its peers").await?;
            let until = testbed.now();
            testbed.history.uplink_failures.push(from..until);
            Ok(())
        }
        .boxed()
    }
}

async fn break_link(
    testbed: &mut Testbed,
    node: usize,
    address: IpAddr,
    remote: &str,
) -> Result<()> {
    let fault = FAULTS[testbed.random().random_range(0..FAULTS.len())];
    let span = Duration::from_millis(testbed.random().random_range(DURATION_MS));
    testbed.record_fault(format!("{} cannot reach {remote} for {span:?} ({fault:?})", name(node)));
    let rules = [Rule { address, port: None, fault }];
    drop_packets_for(testbed, span, |network| network.set_rules(node, &rules)).await
}
