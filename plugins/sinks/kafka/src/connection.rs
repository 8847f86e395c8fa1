//! A shard's connection. Events that arrive during a write are combined into the next one.

use std::{mem, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt, ready};
use kafka::Error;
use kit::sink::{Batch, Connection, SinkCursor, SinkError, SinkPosition, SinkProgress, platform};
use model::ShardId;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    KafkaSink, message, metrics, sink_error, tail,
    writer::{Pending, Writer},
};

/// An idle connection verifies its topics at this interval, which also keeps the broker from closing it.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct KafkaConnection<'a> {
    sink: &'a KafkaSink,
    shard: ShardId,
    epoch: u64,
    writer: Arc<Mutex<Writer>>,
    /// Bounded by the publisher's limit for events in flight.
    pending: Pending,
    /// Stored here, so that waiting for a receipt is cancel-safe.
    write: Option<BoxFuture<'static, Result<Option<SinkPosition>, Error>>>,
    last_write: Instant,
    failure: Option<SinkError>,
    _metrics: Option<AbortOnDropHandle<()>>,
}

impl<'a> KafkaConnection<'a> {
    pub(crate) fn new(sink: &'a KafkaSink, shard: ShardId, writer: Writer) -> Self {
        let send_metrics = |topic: String| {
            let run = move |sink| metrics::run(sink, topic.clone(), shard);
            tokio::spawn(tasks::supervised("sink-kafka-metrics", sink.clone(), run))
        };
        Self {
            sink,
            shard,
            epoch: 0,
            writer: Arc::new(Mutex::new(writer)),
            pending: Pending::default(),
            write: None,
            last_write: Instant::now(),
            failure: None,
            _metrics: sink
                .declared
                .metrics_topic
                .clone()
                .map(send_metrics)
                .map(AbortOnDropHandle::new),
        }
    }

    fn enqueue(&mut self, batch: &Batch) {
        let (cluster, pending) = (&self.sink.context.cluster, &mut self.pending);
        let gap = batch.gap.map(|gap| gap.to_cloudevent(batch.shard, cluster));
        let events = gap.into_iter().chain(batch.events.iter().map(|e| e.to_cloudevent(cluster)));
        pending.events.extend(events.map(|event| message::from_event(&event, self.epoch)));
        if let Some(topic) = &self.sink.declared.lifecycle_topic {
            let version = self.sink.declared.schema_version;
            for event in batch.events.iter().filter(|event| !platform::is_from_topic(event, topic))
            {
                if let Some(lifecycle) = platform::lifecycle(event, cluster, version) {
                    pending
                        .lifecycle
                        .push(message::from_document(&serde_json::json!(lifecycle), cluster));
                }
            }
        }
        pending.last = batch.last().unwrap_or(pending.last);
    }

    async fn next_receipt(&mut self) -> Result<SinkPosition, SinkError> {
        loop {
            self.failure.clone().map_or(Ok(()), Err)?;
            if self.write.is_none() && self.pending.events.is_empty() {
                sleep_until(self.last_write + IDLE_CHECK_INTERVAL).await;
            }
            let write = self.write.get_or_insert_with(|| {
                let (writer, pending) = (Arc::clone(&self.writer), mem::take(&mut self.pending));
                async move { writer.lock().await.write(pending).await }.boxed()
            });
            let written = write.await;
            (self.write, self.last_write) = (None, Instant::now());
            match written {
                Ok(Some(position)) => return Ok(position),
                Ok(None) => {}
                Err(error) => self.failure = Some(sink_error(error)),
            }
        }
    }
}

impl Connection for KafkaConnection<'_> {
    fn read<'a>(
        &'a mut self,
        cursor: &'a SinkCursor,
    ) -> BoxFuture<'a, Result<SinkProgress, SinkError>> {
        self.epoch = cursor.epoch;
        let (writer, origin) = (&self.writer, (self.shard, &self.sink.context.cluster));
        async move {
            tail::read(&mut writer.lock().await.events, origin, cursor).await.map_err(sink_error)
        }
        .boxed()
    }

    fn send<'a>(&'a mut self, batch: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        self.enqueue(batch);
        ready(self.failure.clone().map_or(Ok(()), Err)).boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<SinkPosition, SinkError>> {
        self.next_receipt().boxed()
    }
}
