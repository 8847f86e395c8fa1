//! Tests of the sink against mock brokers. The admin API refuses connections unless a test provides one.

mod connecting;
mod mock;
mod resuming;

use std::sync::Arc;

use kit::{
    sink::{EventSink, SinkCursor, SinkError},
    testing::{batch, cluster},
};
use model::ShardId;
use parking_lot::Mutex;
use serde_json::json;

use self::mock::{ClosedPort, Partition, Role};
use crate::{PulsarSettings, PulsarSink, PulsarTarget, message};

struct Fixture {
    partition: Arc<Mutex<Partition>>,
    closed: ClosedPort,
    /// The address of the partition's broker.
    owner: String,
    target: PulsarTarget,
}

impl Fixture {
    async fn new() -> Self {
        let partition = Arc::default();
        let closed = ClosedPort::new();
        let owner = mock::serve(Role::Owner, &partition).await;
        let target = json!({
            "url": format!("pulsar://{owner}"),
            "admin_url": format!("http://{}", closed.address()),
            "topic": "persistent://shop/monitor/events",
        });
        Self { partition, closed, owner, target: serde_json::from_value(target).unwrap() }
    }

    async fn serve(&self, role: Role) -> String {
        mock::serve(role, &self.partition).await
    }

    fn sink(&self) -> PulsarSink {
        let settings =
            PulsarSettings { name: "pulsar".to_owned(), target: self.target.clone(), shards: 1 };
        PulsarSink::new(settings, cluster(1, 1)).unwrap()
    }

    /// Runs the session of a new leader, whose shard ends at `head`. Returns its last cursor.
    async fn resume(&self, cursor: &SinkCursor, head: u64) -> Result<SinkCursor, SinkError> {
        let sink = self.sink();
        let mut connection = sink.connect(ShardId(0)).await?;
        let mut held = connection.read(cursor).await?.held;
        connection.send(&batch(0, held.offset.0 + 1..=head)).await?;
        while held.offset.0 < head {
            held = connection.receipt().await?;
        }
        Ok(SinkCursor { offset: held.offset, position: held.position, ..*cursor })
    }

    /// Runs the first session.
    async fn publish(&self, head: u64) -> Result<SinkCursor, SinkError> {
        self.resume(&SinkCursor::default(), head).await
    }

    /// Returns the offsets of all events that the partition has received, including trimmed ones.
    fn offsets(&self) -> Vec<u64> {
        let partition = self.partition.lock();
        let messages = partition.entries.iter().flatten();
        messages
            .filter_map(|payload| message::read(payload, ShardId(0), &cluster(1, 1)))
            .flat_map(|sent| sent.span.first.0..=sent.span.last.0)
            .collect()
    }
}
