//! Brokers, shards and publishers for these tests.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

use actors::publisher::{PublishMetrics, Publisher, SinkMonitor};
use anyhow::{Context, Result, ensure};
use bellwether_tests::{broker::Broker, control::skip, eventually};
use futures_util::future::try_join_all;
use kit::sink::EventSink;
use model::{
    Kinds, Offset, Owner, ShardId,
    decode::Problems,
    delivery::ResetTo,
    kind::Kind,
    spec::{Defaults, Origin, SpecDecoder},
};
use raft::{Command, Precondition, Registration, Reply, Shards, SinkChange};
use serde_json::json;
use sink_pulsar::{
    PulsarAuth, PulsarCompression, PulsarSettings, PulsarSink, PulsarTarget, PulsarTls,
};
use tokio::{
    sync::{MappedMutexGuard, Mutex, MutexGuard, OnceCell},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;

pub(crate) const SHARDS: u32 = 2;
/// Wait timeout, long enough for a broker restart on a busy machine.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Locates Pulsar. Reports a skip and returns `None` if it is not available.
pub(crate) async fn program() -> Result<Option<PathBuf>> {
    match Broker::available().await {
        Ok(program) => Ok(Some(program)),
        Err(reason) => {
            skip("pulsar", &reason.to_string());
            Ok(None)
        }
    }
}

/// The broker shared by all tests that only need their own topic.
pub(crate) async fn shared() -> Result<Option<&'static Broker>> {
    static SHARED: OnceCell<Option<Broker>> = OnceCell::const_new();
    let start = async || match program().await? {
        Some(program) => Broker::start(program).await.map(Some),
        None => Ok(None),
    };
    Ok(SHARED.get_or_try_init(start).await?.as_ref())
}

/// Exclusive access to the broker for tests that kill or wipe it. Each test must leave it running.
pub(crate) async fn exclusive() -> Result<Option<MappedMutexGuard<'static, Broker>>> {
    static EXCLUSIVE: Mutex<Option<Broker>> = Mutex::const_new(None);
    let mut broker = EXCLUSIVE.lock().await;
    if broker.as_ref().is_none_or(|broker| broker.pid().is_none()) {
        let Some(program) = program().await? else { return Ok(None) };
        *broker = Some(Broker::start(program).await?);
    }
    Ok(MutexGuard::try_map(broker, Option::as_mut).ok())
}

/// Starts a broker that requires authentication.
pub(crate) async fn secured() -> Result<Option<Broker>> {
    let Some(program) = program().await? else { return Ok(None) };
    Broker::secured(program).await.map(Some)
}

pub(crate) fn settings(broker: &Broker, topic: &str) -> PulsarSettings {
    let target = PulsarTarget {
        url: broker.url(),
        listener_name: None,
        admin_url: Some(broker.admin_url()),
        topic: format!("persistent://public/default/{topic}"),
        tls: PulsarTls::default(),
        auth: PulsarAuth::None,
        compression: PulsarCompression::Zstd,
        batching: false,
        subscription_prefix: String::new(),
    };
    PulsarSettings { name: "pulsar".to_owned(), target, shards: SHARDS }
}

const KINDS: Kinds = Kinds::new(&[Kind::of::<checks::push::PushCheck>()]);

pub(crate) fn registration(number: u64) -> Registration {
    let declaration = json!({
        "type": "ENDPOINT", "name": format!("r{number}"), "check": {"push": {"ttl": "1h"}},
    });
    let decoder = SpecDecoder {
        kinds: KINDS,
        defaults: &Defaults::default(),
        origin: Origin::Config,
        node: "n1",
        region: None,
        secrets: &BTreeSet::new(),
    };
    let spec = decoder.decode(&declaration, "", None, &Problems::default());
    let spec = spec.expect("the declaration is valid");
    Registration { spec, owner: Owner::Config, precondition: Precondition::None }
}

/// Declares resources, which produces one event each.
pub(crate) async fn declare(shards: &Shards, numbers: std::ops::Range<u64>) -> Result<()> {
    let all = numbers.map(|n| shards.declare(registration(n), None));
    try_join_all(all).await?;
    Ok(())
}

pub(crate) async fn head(shards: &Shards, shard: u32) -> Result<u64> {
    Ok(shards.outbox(ShardId(shard), Offset(0), 0).await?.head.0)
}

/// The publishers of all shards.
pub(crate) struct Publishing {
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
    pub(crate) monitor: Arc<SinkMonitor>,
}

impl Publishing {
    pub(crate) fn start(shards: &Shards, settings: PulsarSettings) -> Result<Self> {
        let sink = Arc::new(PulsarSink::new(settings, shards.cluster().clone())?);
        let monitor = Arc::new(SinkMonitor::new(sink.as_ref()));
        let stop = CancellationToken::new();
        let publisher = |shard| Publisher {
            shards: shards.clone(),
            shard,
            sink: Arc::clone(&sink) as Arc<dyn EventSink>,
            monitor: Arc::clone(&monitor),
            metrics: PublishMetrics::default(),
            from_start: true,
        };
        let run = |shard| tokio::spawn(publisher(shard).run(stop.clone()));
        let tasks = (0..SHARDS).map(ShardId).map(run).collect();
        Ok(Self { stop, tasks, monitor })
    }

    pub(crate) async fn stop(self) -> Result<()> {
        self.stop.cancel();
        for task in self.tasks {
            task.await?;
        }
        Ok(())
    }

    /// Aborts the publishers, as if the process had been killed.
    pub(crate) async fn kill(self) {
        for task in self.tasks {
            task.abort();
            let _ = task.await;
        }
    }
}

/// Waits until every shard's cursor has reached the head of its outbox.
pub(crate) async fn caught_up(shards: &Shards) -> Result<()> {
    let is_caught_up = async || {
        for shard in 0..SHARDS {
            let cursor = shards.sink_cursor(ShardId(shard), "pulsar").context("no cursor")?;
            let head = head(shards, shard).await?;
            ensure!(cursor.offset.0 == head, "shard {shard}: {} of {head}", cursor.offset);
        }
        anyhow::Ok(())
    };
    eventually("the sink has caught up", WAIT_TIMEOUT, is_caught_up).await
}

pub(crate) async fn offsets(broker: &Broker, topic: &str, shard: u32) -> Result<Vec<u64>> {
    offsets_of(broker, &format!("public/default/{topic}"), shard).await
}

/// Returns the offsets of a partition's messages, in delivery order.
pub(crate) async fn offsets_of(broker: &Broker, topic: &str, shard: u32) -> Result<Vec<u64>> {
    let partition = format!("{topic}-partition-{shard}");
    let mut found = Vec::new();
    for n in 1..=broker.messages(&partition).await? {
        found.push(broker.property(&partition, n, "offset").await?.parse()?);
    }
    Ok(found)
}

/// Removes duplicate offsets, as a deduplicating consumer would.
pub(crate) fn first_seen(offsets: &[u64]) -> Vec<u64> {
    let mut seen = BTreeSet::new();
    offsets.iter().copied().filter(|offset| seen.insert(*offset)).collect()
}

/// Resets the sink's cursors, as `bellwether sinks reset` does.
pub(crate) async fn reset(shards: &Shards, to: &str) -> Result<()> {
    let to: ResetTo = to.parse()?;
    for shard in shards.shard_ids() {
        let change = to.change(shard).context("the reset applies to every shard")?;
        let change = SinkChange { sink: "pulsar".to_owned(), from: Offset(0), change };
        let response = shards.propose(shard, Command::ChangeSink(change)).await?;
        ensure!(matches!(response.reply, Reply::Sink(_)), "{:?}", response.reply);
    }
    Ok(())
}
