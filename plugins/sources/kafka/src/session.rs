//! Reads the topic in rounds, until an error occurs or its partitions change.
//!
//! Invariant: a round's offsets are saved after its effects, and before the next round. A crash therefore repeats at
//! most one round, which changes nothing that it had already done.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    time::Duration,
};

use futures_util::future::try_join_all;
use kafka::{ErrorKind, Fetched, ORIGIN_HEADER, Partition};
use kit::source::{Listener, ReportedChange, ResourceLookup, SourceStore};
use model::ResourceId;
use serde_json::json;
use tokio::{
    task::coop::consume_budget,
    time::{Instant, sleep},
};
use tracing::warn;

use crate::{
    changes::Changes,
    checkpoint::Checkpoint,
    source::{Consumer, Progress},
    stalls::Stalls,
};

/// Each partition has a connection.
const MAX_PARTITIONS: u32 = 256;
/// The fetches of about 1 MiB from one partition in a round.
const MAX_FETCHES: usize = 64;
/// A round holds each message and its change in memory, about 1 KiB. Beyond this, each partition gets one fetch.
const MAX_ROUND_MESSAGES: usize = 50_000;
/// The number of resources whose messages are published at a time. Each message waits for a commit.
const CONCURRENT_RESOURCES: usize = 64;
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const METADATA_INTERVAL: Duration = Duration::from_secs(10);

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

struct Session<'a> {
    consumer: &'a Consumer,
    listener: &'a dyn Listener,
    checkpoint: Checkpoint,
    /// The checkpoint that the store has.
    saved: Checkpoint,
    existing: BTreeSet<ResourceId>,
    changes: Changes,
    stalls: Stalls,
}

/// Returns `Ok` when the topic's partitions or their leaders have changed.
pub(crate) async fn run(consumer: &Consumer, listener: &dyn Listener) -> Result<()> {
    let topic = consumer.kafka.topic(&consumer.topic).await?;
    if topic.partitions > MAX_PARTITIONS {
        return Err(format!("it has more than {MAX_PARTITIONS} partitions").into());
    }
    let mut partitions = Vec::new();
    for index in 0..topic.partitions {
        partitions.push(consumer.kafka.open(&topic, index).await?);
    }
    let mut session = Session::load(consumer, listener).await?;
    session.checkpoint.adopt(&topic.name, topic.id);
    loop {
        let refresh = Instant::now() + METADATA_INTERVAL;
        while Instant::now() < refresh {
            session.round(&mut partitions).await?;
            sleep(POLL_INTERVAL).await;
        }
        if consumer.kafka.topic(&topic.name).await? != topic {
            return Ok(());
        }
    }
}

impl<'a> Session<'a> {
    async fn load(consumer: &'a Consumer, listener: &'a dyn Listener) -> Result<Self> {
        let (stored, existing) = match listener.store() {
            Some(store) => store.load().await?,
            None => Default::default(),
        };
        let saved = serde_json::from_value::<Option<Checkpoint>>(stored)?.unwrap_or_default();
        let (checkpoint, changes) = (saved.clone(), Changes::default());
        Ok(Self {
            consumer,
            listener,
            checkpoint,
            saved,
            existing,
            changes,
            stalls: Stalls::default(),
        })
    }

    async fn round(&mut self, partitions: &mut [Partition]) -> Result<()> {
        let began = Instant::now();
        let mut lag = 0_u64;
        for (partition, index) in partitions.iter_mut().zip(0..) {
            lag = lag.saturating_add(self.read(partition, index, began).await?);
        }
        if let Some(any) = partitions.first_mut().filter(|_| self.checkpoint != self.saved) {
            // The offsets mean nothing in a successor of the topic.
            any.verify_topic().await?;
            self.apply().await?;
            self.log();
            self.saved = self.checkpoint.clone();
        }
        let (checkpoint, resources) = (self.saved.clone(), self.existing.len());
        let stalled = self.stalls.stalled().filter(|_| !self.consumer.ignores_stalls);
        self.consumer.report(Ok(Progress {
            checkpoint,
            resources,
            lag,
            stalled,
            at: Instant::now(),
        }));
        Ok(())
    }

    /// Reads a partition, and returns the number of messages that are left.
    async fn read(
        &mut self,
        partition: &mut Partition,
        index: u32,
        round_began: Instant,
    ) -> Result<u64> {
        let mut lag = 0;
        for _ in 0..MAX_FETCHES {
            let wait = self.stalls.next_wait(index, round_began);
            let fetched = self.fetch(partition, index, wait).await?;
            self.add(&fetched, index).await;
            let previous = self.checkpoint.offsets.insert(index, fetched.next);
            self.stalls.record(index, previous.unwrap_or(fetched.next), &fetched);
            lag = u64::try_from(fetched.end.saturating_sub(fetched.next)).unwrap_or(0);
            let is_full = self.changes.reported.len() >= MAX_ROUND_MESSAGES;
            if is_full || lag == 0 || previous == Some(fetched.next) {
                break;
            }
        }
        Ok(lag)
    }

    async fn fetch(
        &mut self,
        partition: &mut Partition,
        index: u32,
        wait: Duration,
    ) -> Result<Fetched> {
        if let Some(offset) = self.checkpoint.offsets.get(&index) {
            match partition.fetch(*offset, wait).await {
                Err(error) if error.kind == ErrorKind::OutOfRange => {}
                other => return Ok(other?),
            }
        }
        let oldest = partition.bounds().await?.start;
        self.checkpoint.reset(index, oldest);
        Ok(partition.fetch(oldest, wait).await?)
    }

    async fn add(&mut self, fetched: &Fetched, index: u32) {
        if fetched.unreadable > 0 {
            let place = (index, fetched.next.saturating_sub(1));
            self.checkpoint.skip(fetched.unreadable, place, "a batch up to it cannot be decoded");
        }
        for record in &fetched.records {
            // A tombstone follows `deleted` in a compacted topic. A sink only describes what is already monitored.
            let value = record.value.as_ref().filter(|_| record.header(ORIGIN_HEADER).is_none());
            let Some(value) = value else { continue };
            let position = self.checkpoint.position(index, record.offset);
            let Consumer { topic, templates, .. } = self.consumer;
            if let Err(reason) =
                self.changes.add(value, topic, &position, templates, &mut self.existing)
            {
                self.checkpoint.skip(1, (index, record.offset), &reason);
            }
            consume_budget().await;
        }
    }

    async fn apply(&mut self) -> Result<()> {
        let Changes { resources, pauses, reported, .. } = std::mem::take(&mut self.changes);
        if let Some(store) = self.listener.store() {
            store.record(&reported).await?;
        }
        // A resource that is about to be removed can have events only now, and a new one only afterwards.
        let (late, early): (Vec<_>, Vec<_>) = reported.into_iter().partition(|one| {
            matches!(resources.get(&one.resource_id), Some(ResourceLookup::Checked(_)))
        });
        self.publish(&early).await?;
        let ids: Vec<_> = resources.keys().cloned().collect();
        self.consumer.unwritten.lock().extend(resources);
        ids.into_iter().for_each(|id| self.listener.changed(id));
        let Some(store) = self.listener.store() else { return Ok(()) };
        store.flush().await;
        self.consumer.unwritten.lock().clear();
        self.publish(&late).await?;
        let reason = format!("Stopped, according to {}", self.consumer.id);
        for (id, is_paused) in &pauses {
            store.set_pause(id, is_paused.then_some(reason.as_str())).await?;
        }
        Ok(store.save(json!(self.checkpoint)).await?)
    }

    async fn publish(&self, changes: &[ReportedChange]) -> Result<()> {
        let Some(store) = self.listener.store() else { return Ok(()) };
        let mut by_resource: BTreeMap<&ResourceId, Vec<&ReportedChange>> = BTreeMap::new();
        for change in changes {
            by_resource.entry(&change.resource_id).or_default().push(change);
        }
        let queues: Vec<_> = by_resource.into_values().collect();
        for chunk in queues.chunks(CONCURRENT_RESOURCES) {
            let mut running = Vec::new();
            for queue in chunk {
                running.push(publish_in_order(store, queue));
            }
            try_join_all(running).await?;
        }
        Ok(())
    }

    fn log(&self) {
        let (source, now, before) = (&self.consumer.id, &self.checkpoint, &self.saved);
        if now.invalid > before.invalid {
            let (count, last) = (now.invalid - before.invalid, &now.last_invalid);
            warn!(%source, count, %last, "skipped invalid messages");
        }
        if let Some(problem) = now.recent_loss().filter(|new| before.recent_loss() != Some(*new)) {
            warn!(%source, %problem, "messages may have been lost");
        }
    }
}

async fn publish_in_order(
    store: &dyn SourceStore,
    changes: &[&ReportedChange],
) -> std::result::Result<(), String> {
    for change in changes {
        store.publish(change).await?;
    }
    Ok(())
}
