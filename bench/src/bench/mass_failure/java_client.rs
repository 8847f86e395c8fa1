//! The peer: Pulsar's official Java client sends the same message, and the same consumer reads it.

use std::{path::Path, sync::mpsc, time::Duration};

use anyhow::{Result, ensure};
use harness::broker::Broker;

use super::{CHECKS, DELIVERY, INTERVAL};
use crate::{
    bench::topic::{self, Clock, Topic},
    load::Histogram,
    peer::pulsar::{self, ProducerLoad, Sample},
};

/// Warm-up for the JIT compiler of the client's JVM.
const WARM_UP: Duration = Duration::from_secs(5);

/// Sends as many messages in one interval as a mass failure does. Returns their latencies from the scheduled time to
/// the consumer. `program` is the broker's executable.
pub(super) async fn measure(
    program: &Path,
    broker: &Broker,
    pair: usize,
    sample: &Sample,
) -> Result<Histogram> {
    let name = format!("java-client-{pair}");
    topic::create(broker, &name).await?;
    let clock = Clock::now()?;
    let (sender, receiver) = mpsc::channel::<(u64, u64)>();
    let consumer = Topic::follow(broker, &name, move |arrival| {
        Ok(sender.send((arrival.due_us()?, clock.micros(arrival.at)))?)
    })
    .await?;
    let rate = CHECKS as f64 / INTERVAL.as_secs_f64();
    let load = ProducerLoad { rate, warm_up: WARM_UP, span: INTERVAL };
    let (url, full_name) = (broker.url(), topic::full_name(&name));
    let produced = pulsar::produce(program, (&url, &full_name), sample, load).await?;

    let mut latencies = Histogram::new();
    let mut count = 0_u64;
    let mut drain = || -> Result<()> {
        for (due, read) in receiver.try_iter() {
            count += 1;
            if (produced.begin..produced.end).contains(&due) {
                latencies.record(Duration::from_micros(read.saturating_sub(due)));
            }
        }
        ensure!(count >= produced.sent, "only {count} of {} have arrived", produced.sent);
        Ok(())
    };
    let drained = DELIVERY.until("every message has arrived", || std::future::ready(drain())).await;
    consumer.check()?;
    drained?;
    Ok(latencies)
}
