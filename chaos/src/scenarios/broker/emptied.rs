//! The broker restarts with an empty disk before the consumer has read everything.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::broker::Broker;
use rand::RngExt;

use super::{BROKER, SHARDS, TOPIC, begin};
use crate::{
    arena::Arena,
    scenario::{Fault, Scenario},
    scenarios::leader_kill::kill_for_a_while,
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
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            let consumer = arena.consumer.as_mut().context("the topic has no consumer")?;
            consumer.stop();
            let unread = Duration::from_millis(arena.random().random_range(UNREAD));
            arena.run(unread).await?;
            arena.fault(format!("the broker loses all messages, the last {unread:?} of them unread"));
            self.0.kill()?;
            if arena.random().random_bool(0.3) {
                let leader = arena.by_leads().await?[0];
                kill_for_a_while(arena, leader).await?;
            }
            self.0.wipe()?;
            self.0.launch().await?;
            self.0.create(TOPIC, SHARDS).await?;
            arena.consumer.as_mut().context("the topic has no consumer")?.resume()?;
            arena.whole().await
        }
        .boxed()
    }
}
