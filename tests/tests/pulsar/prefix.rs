//! Subscription prefixes, for namespaces that only let a role use subscription names that start with the role.

use std::ops::ControlFlow;

use anyhow::{Result, ensure};
use bellwether_tests::broker::Broker;
use raft::{Options, Shards};
use sink_pulsar::TopicReader;

use crate::support::{Publishing, SHARDS, caught_up, declare, reset, settings, shared};

const PREFIX: &str = "monitor-";
const TOPIC: &str = "public/default/prefixed";

/// Checks that there are more subscriptions than `before` and that all have the prefix. Returns their number.
fn ensure_all_prefixed(broker: &Broker, before: usize, when: &str) -> Result<usize> {
    let names = broker.subscribed(TOPIC)?;
    ensure!(names.len() > before, "{when}: no subscription was created after {names:?}");
    for name in &names {
        ensure!(name.starts_with(PREFIX) && name.len() > PREFIX.len(), "{when}: {name:?}");
    }
    Ok(names.len())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_every_subscription_of_a_sink_begins_with_the_prefix_also_after_a_reset_and_a_deletion()
-> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    let mut settings = settings(broker, "prefixed");
    settings.target.subscription_prefix = PREFIX.to_owned();

    let publishing = Publishing::start(&shards, settings.clone())?;
    declare(&shards, 0..20).await?;
    caught_up(&shards).await?;
    let made = ensure_all_prefixed(broker, 0, "at the start")?;

    reset(&shards, "oldest").await?;
    caught_up(&shards).await?;
    publishing.stop().await?;
    let made = ensure_all_prefixed(broker, made, "after a reset")?;

    broker.delete(TOPIC).await?;
    let publishing = Publishing::start(&shards, settings.clone())?;
    declare(&shards, 20..30).await?;
    caught_up(&shards).await?;
    publishing.stop().await?;
    let made = ensure_all_prefixed(broker, made, "after the topic was deleted")?;

    let reader = TopicReader::new(&settings.target)?;
    let mut events = 0;
    for partition in reader.partitions().await? {
        reader
            .read(&partition, &mut |_| {
                events += 1;
                ControlFlow::Continue(())
            })
            .await?;
    }
    ensure!(events == 30, "{events} of 30 events are in the new topic");
    ensure_all_prefixed(broker, made, "after reading the events")?;
    Ok(())
}
