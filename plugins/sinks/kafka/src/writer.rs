//! Writes a shard's messages to its partitions.
//!
//! Invariant: lifecycle messages are stored before their events. The next session resumes after the last event, so it
//! may repeat a lifecycle message, but never skips one.

use std::time::Duration;

use kafka::{Error, ErrorKind, Message, Partition};
use kit::sink::SinkPosition;
use model::Offset;
use tokio::time::Instant;
use tracing::info;

use crate::tail::Position;

/// A write after a longer pause first verifies the topics, so that a recreated one does not begin with later events.
const VERIFIED_FOR: Duration = Duration::from_secs(1);
/// The interval at which a session reads the cleanup policy again, because it can be changed at any time.
const POLICY_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The messages of consecutive events.
#[derive(Default)]
pub(crate) struct Pending {
    pub(crate) events: Vec<Message>,
    pub(crate) lifecycle: Vec<Message>,
    /// The offset of the last event.
    pub(crate) last: Offset,
}

pub(crate) struct Writer {
    pub(crate) events: Partition,
    lifecycle: Option<Partition>,
    verified: Instant,
    /// `None` if the policy cannot be read. Each denied request would add a line to the broker's audit log.
    next_policy_check: Option<Instant>,
}

impl Writer {
    pub(crate) async fn new(
        events: Partition,
        lifecycle: Option<Partition>,
    ) -> Result<Self, Error> {
        let mut writer =
            Self { events, lifecycle, verified: Instant::now(), next_policy_check: None };
        writer.reject_compaction().await?;
        Ok(writer)
    }

    /// Stores the messages. Without any, it only verifies that the topics still exist, and returns `None`.
    pub(crate) async fn write(&mut self, pending: Pending) -> Result<Option<SinkPosition>, Error> {
        if self.verified.elapsed() > VERIFIED_FOR {
            self.verify().await?;
        }
        if pending.events.is_empty() {
            return Ok(None);
        }
        if let Some(partition) = &mut self.lifecycle {
            partition.produce(&pending.lifecycle).await?;
        }
        let record = self.events.produce(&pending.events).await?;
        let position = Position { record, event: pending.last }.encode(&self.events);
        Ok(Some(SinkPosition { offset: pending.last, position: Some(position) }))
    }

    async fn verify(&mut self) -> Result<(), Error> {
        self.verified = Instant::now();
        if let Some(partition) = &mut self.lifecycle {
            partition.verify_topic().await?;
        }
        if self.next_policy_check.is_some_and(|due| due <= self.verified) {
            self.reject_compaction().await?;
        }
        self.events.verify_topic().await
    }

    /// Fails if Kafka would retain only the last event of each resource. The events then wait in the outbox.
    async fn reject_compaction(&mut self) -> Result<(), Error> {
        let policy = self.events.topic_setting("cleanup.policy").await?;
        self.next_policy_check = policy.is_some().then(|| Instant::now() + POLICY_CHECK_INTERVAL);
        let location = self.events.location();
        match policy {
            Some(policy) if policy.contains("compact") => Err(Error {
                kind: ErrorKind::Misconfigured,
                location: location.to_owned(),
                problem:
                    "the topic is compacted, which deletes all but the last event of each resource"
                        .to_owned(),
                remedy: "set its cleanup.policy to delete",
                attempt: None,
            }),
            Some(_) => Ok(()),
            None => {
                info!(
                    location,
                    "cannot check that the topic is not compacted; allow the user DescribeConfigs"
                );
                Ok(())
            }
        }
    }
}
