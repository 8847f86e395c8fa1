//! Leadership moves gracefully while the broker is healthy. No message may be duplicated.

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::broker::Broker;

use super::{BROKER, begin};
use crate::{
    scenario::{Fault, Scenario},
    scenarios::planned::restart_gracefully,
    testbed::Testbed,
};

pub(in super::super) const GRACEFUL: Scenario = Scenario {
    name: "broker-planned",
    fault: "the busiest leader is restarted gracefully, and no message is duplicated",
    planned: true,
    begin: |site| Ok(Box::new(GracefulRestart { _broker: begin(site)? })),
    ..BROKER
};

struct GracefulRestart {
    _broker: Broker,
}

impl Fault for GracefulRestart {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        restart_gracefully(testbed).boxed()
    }
}
