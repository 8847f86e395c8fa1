//! Test fixtures for sinks and publishers: events, batches and clusters.

use futures_util::future::{BoxFuture, FutureExt, pending, ready};
use model::{
    HealthStatus, Incarnation, Metrics, Offset, ResourceType, Revision, Sequence, ShardId, Term,
    WallTime,
    event::{ClusterIdentity, Event, EventKind},
};
use tokio::sync::Notify;
use uuid::Uuid;

use crate::sink::{
    Batch, Connection, EventSink, SinkCursor, SinkError, SinkPosition, SinkProgress,
};

/// Builds a cluster identity. All of them have the same name.
pub fn cluster(number: u128, incarnation: u64) -> ClusterIdentity {
    ClusterIdentity { id: Uuid::from_u128(number), incarnation, name: "home".to_owned() }
}

/// Builds the event at an offset of a shard.
pub fn event(shard: u32, offset: u64) -> Event {
    Event {
        kind: EventKind::StatusUpdated,
        resource_id: format!("host:n{}", offset % 7).parse().expect("a valid id"),
        resource_type: ResourceType::Host,
        incarnation: Incarnation { index: 7, position: 0 },
        sequence: Sequence(offset),
        shard: ShardId(shard),
        offset: Offset(offset),
        term: Term(2),
        revision: Revision(offset + 40),
        time: WallTime(0),
        status: HealthStatus::Warning,
        previous: Some(HealthStatus::Healthy),
        reason: "cpu_usage_percent 91.2 above 85".to_owned(),
        metrics: Metrics { cpu_usage_percent: Some(91.2), ..Metrics::default() },
        suppressed_by: None,
        decided_from: None,
        action: None,
        change: None,
        faults: Vec::new(),
        ended_faults: Vec::new(),
        reason_code: None,
        lifecycle: model::lifecycle::LifecycleOrigin::Derived,
        description: None,
    }
}

/// Builds a batch of the events at these offsets.
pub fn batch(shard: u32, offsets: impl IntoIterator<Item = u64>) -> Batch {
    let events = offsets.into_iter().map(|offset| event(shard, offset)).collect();
    Batch { shard: ShardId(shard), gap: None, events }
}

/// Sends a batch over a new connection and waits for the acknowledgement.
pub async fn append(sink: &dyn EventSink, batch: &Batch) -> Result<SinkPosition, SinkError> {
    let mut connection = sink.connect(batch.shard).await?;
    connection.send(batch).await?;
    connection.receipt().await
}

/// A sink that accepts all events, acknowledges none, and never finishes closing.
#[derive(Default)]
pub struct StalledSink {
    /// Notified whenever the sink accepts a batch.
    pub taken: Notify,
}

struct StalledConnection<'a>(&'a StalledSink);

impl EventSink for StalledSink {
    fn name(&self) -> &str {
        "silent"
    }

    fn kind(&self) -> &'static str {
        "silent"
    }

    fn connect(&self, _: ShardId) -> BoxFuture<'_, Result<Box<dyn Connection + '_>, SinkError>> {
        let connection: Box<dyn Connection + '_> = Box::new(StalledConnection(self));
        ready(Ok(connection)).boxed()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        pending().boxed()
    }
}

impl Connection for StalledConnection<'_> {
    fn read<'a>(
        &'a mut self,
        cursor: &'a SinkCursor,
    ) -> BoxFuture<'a, Result<SinkProgress, SinkError>> {
        let sink_position = SinkPosition { offset: cursor.offset, position: None };
        ready(Ok(SinkProgress { held: sink_position, lost: false, tail: None })).boxed()
    }

    fn send<'a>(&'a mut self, _: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        self.0.taken.notify_one();
        ready(Ok(())).boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<SinkPosition, SinkError>> {
        pending().boxed()
    }
}
