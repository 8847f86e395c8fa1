//! Sends the latest measurements of a shard's resources.
//!
//! Invariant: measurements have a task and a connection of their own, so that a failure here delays no event. They are
//! not in the outbox: one that is replaced during an outage is never sent.

use std::collections::HashMap;

use kafka::{Error, Message};
use kit::sink::platform::{self, InfrastructureTypes, METRICS_INTERVAL};
use model::{ResourceId, ShardId, WallTime};
use tokio::time::sleep;
use tracing::warn;

use crate::{KafkaSink, message};

/// The number of documents that are encoded at a time.
const CHUNK: usize = 512;

/// The time of the last measurement that was sent, for each resource.
type Sent = HashMap<ResourceId, WallTime>;

pub(crate) async fn run(sink: KafkaSink, topic: String, shard: ShardId) {
    let mut sent = Sent::new();
    loop {
        match send(&sink, &topic, shard, &sent).await {
            Ok(now) => sent = now,
            Err(error) => warn!(%shard, sink = sink.context.name, %error, "cannot send metrics"),
        }
        sleep(METRICS_INTERVAL).await;
    }
}

async fn send(sink: &KafkaSink, topic: &str, shard: ShardId, sent: &Sent) -> Result<Sent, Error> {
    let mut partition = sink.open_shared(topic, shard).await?;
    let (resources, cluster) = (sink.context.resources.of_shard(shard), &sink.context.cluster);
    let mut types = InfrastructureTypes::new(&*sink.context.resources);
    for chunk in resources.chunks(CHUNK) {
        let messages: Vec<Message> = chunk
            .iter()
            .filter(|resource| sent.get(&resource.spec.id) != Some(&resource.state.last_updated))
            .filter_map(|resource| {
                platform::metrics(
                    resource,
                    types.of(resource),
                    cluster,
                    sink.declared.schema_version,
                )
            })
            .map(|document| message::from_document(&document, cluster))
            .collect();
        partition.produce(&messages).await?;
    }
    Ok(resources.iter().map(|one| (one.spec.id.clone(), one.state.last_updated)).collect())
}
