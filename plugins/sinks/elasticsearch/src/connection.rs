//! The connection of one shard: one write of events at a time, and periodic work next to it.
//!
//! Both make progress while the publisher waits for a receipt. They are stored here, which makes that wait cancel-safe.

use std::{collections::VecDeque, future::pending, sync::Arc, time::Duration};

use client::clock::now;
use futures_util::future::{BoxFuture, FutureExt, ready};
use kit::sink::{
    Batch, Connection, SinkCursor, SinkError, SinkPosition, SinkProgress,
    platform::InfrastructureTypes,
};
use model::{Offset, Revision, ShardId};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};
use tracing::warn;

use crate::{
    ElasticsearchSink, bulk,
    checkpoints::Checkpoints,
    documents::{self, Document},
    indices,
    server::Server,
};

/// The shard whose leader deletes expired indices for the whole cluster.
const EXPIRING_SHARD: ShardId = ShardId(0);
/// An index that is created without the template keeps a guessed mapping, so writes look for the template this often.
const TEMPLATE_INTERVAL: Duration = Duration::from_secs(1);

/// The documents of the events up to an offset.
type Write = (Offset, Vec<Document>);
type Task<'a, T> = Option<BoxFuture<'a, Result<T, SinkError>>>;

pub(crate) struct ShardConnection<'a> {
    sink: &'a ElasticsearchSink,
    shard: ShardId,
    server: Arc<Server>,
    checkpoints: Checkpoints,
    /// Bounded by the publisher's limit of unacknowledged events.
    queue: VecDeque<Write>,
    writing: Task<'a, Write>,
    periodic: Task<'a, ()>,
    ticks: Interval,
    template_checked: Option<Instant>,
    /// The revision up to which metrics were sent.
    measured: Revision,
}

impl<'a> ShardConnection<'a> {
    pub(crate) async fn open(
        sink: &'a ElasticsearchSink,
        shard: ShardId,
    ) -> Result<Self, SinkError> {
        let server = Arc::new(Server::new(sink).await?);
        indices::ensure_template(&server).await?;
        // While the server is full, no connection lasts until its first tick.
        if shard == EXPIRING_SHARD
            && let Err(error) = indices::expire(&server, sink.settings.metrics_retention).await
        {
            warn!(sink = sink.context.name, %error, "cannot delete expired metrics");
        }
        let period = sink.settings.metrics_interval.as_duration();
        let mut ticks = interval_at(Instant::now() + period, period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Ok(Self {
            sink,
            shard,
            server,
            checkpoints: Checkpoints::default(),
            queue: VecDeque::new(),
            writing: None,
            periodic: None,
            ticks,
            template_checked: None,
            measured: Revision(0),
        })
    }

    async fn next_receipt(&mut self) -> Result<SinkPosition, SinkError> {
        loop {
            if self.writing.is_none() {
                self.writing = self.start_write();
            }
            let is_idle = self.periodic.is_none();
            tokio::select! {
                written = finish(&mut self.writing) => {
                    let (offset, documents) = written?;
                    self.checkpoints.record(&documents);
                    return Ok(self.checkpoints.advance(offset));
                }
                done = finish(&mut self.periodic) => done?,
                _ = self.ticks.tick(), if is_idle => self.periodic = Some(self.start_periodic()),
            }
        }
    }

    fn start_write(&mut self) -> Task<'a, Write> {
        let ((offset, mut documents), server) = (self.queue.pop_front()?, Arc::clone(&self.server));
        let is_due = self.template_checked.is_none_or(|at| at.elapsed() > TEMPLATE_INTERVAL);
        if is_due {
            self.template_checked = Some(Instant::now());
        }
        let written = async move {
            if is_due {
                indices::ensure_template(&server).await?;
            }
            let diverted = bulk::write(&server, &documents).await?;
            // As checkpoints, they would look lost and be resent for ever.
            documents.retain(|one| !diverted.contains(&(one.index, one.id)));
            Ok((offset, documents))
        };
        Some(written.boxed())
    }

    /// An error ends the connection. That reports it, and the next connection resends lost events.
    fn start_periodic(&mut self) -> BoxFuture<'a, Result<(), SinkError>> {
        self.checkpoints.prune();
        let (checkpoints, metrics) = (self.checkpoints.clone(), self.new_metrics());
        let (server, shard) = (Arc::clone(&self.server), self.shard);
        let retention = self.sink.settings.metrics_retention;
        async move {
            if let Some(index) = checkpoints.damaged(&server).await?.first() {
                let index = index.name(&server.prefix);
                let problem = format!("the index {index} was deleted or has lost events");
                return Err(server.unavailable(problem, "sending them again"));
            }
            indices::ensure_template(&server).await?;
            let written = bulk::write(&server, &metrics).await;
            if shard == EXPIRING_SHARD {
                indices::expire(&server, retention).await?;
            }
            written.map(drop)
        }
        .boxed()
    }

    /// Returns the metrics of the resources that changed since the last call, unless their index has expired.
    fn new_metrics(&mut self) -> Vec<Document> {
        let oldest = now().minus(self.sink.settings.metrics_retention);
        let mut resources = self.sink.context.resources.of_shard(self.shard);
        resources.retain(|one| one.revision() > self.measured && one.state.last_updated >= oldest);
        self.measured = resources.iter().map(|one| one.revision()).max().unwrap_or(self.measured);
        let version = self.sink.settings.schema_version;
        let mut types = InfrastructureTypes::new(&*self.sink.context.resources);
        resources
            .iter()
            .filter_map(|one| {
                documents::of_metrics(one, types.of(one), &self.sink.context.cluster, version)
            })
            .collect()
    }
}

impl Connection for ShardConnection<'_> {
    fn read<'a>(
        &'a mut self,
        cursor: &'a SinkCursor,
    ) -> BoxFuture<'a, Result<SinkProgress, SinkError>> {
        async move {
            let (checkpoints, offset) = Checkpoints::resume(&self.server, cursor).await?;
            self.checkpoints = checkpoints;
            let held = self.checkpoints.advance(offset);
            Ok(SinkProgress { held, lost: offset < cursor.offset, tail: None })
        }
        .boxed()
    }

    fn send<'a>(&'a mut self, batch: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        let version = self.sink.settings.schema_version;
        let documents = documents::of_batch(batch, &self.sink.context.cluster, version);
        match (batch.last(), self.queue.back_mut()) {
            (None, _) => {}
            // Batches that arrive during a write share the next request.
            (Some(last), Some(next)) if next.1.len() + documents.len() <= bulk::MAX_DOCUMENTS => {
                next.0 = last;
                next.1.extend(documents);
            }
            (Some(last), _) => self.queue.push_back((last, documents)),
        }
        ready(Ok(())).boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<SinkPosition, SinkError>> {
        self.next_receipt().boxed()
    }
}

/// Waits for a task and removes it. Never returns if there is none.
async fn finish<T>(task: &mut Task<'_, T>) -> Result<T, SinkError> {
    let Some(running) = task else { return pending().await };
    let outcome = running.await;
    *task = None;
    outcome
}
