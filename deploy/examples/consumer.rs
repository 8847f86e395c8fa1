//! Prints each event of a Bellwether cluster once and in order, from its topic in Apache Pulsar.
//!
//! Shows how to skip redelivered events, by recording the handled offsets of each shard.
//! It runs in a package of its own, which needs `protoc` to be built:
//!
//! ```console
//! $ cargo new consumer && cd consumer
//! $ cargo add pulsar@6.9.1 --no-default-features --features tokio-rustls-runtime,compression
//! $ cargo add tokio@1 --features macros,rt-multi-thread
//! $ cargo add futures-util@0.3 serde_json@1
//! $ cargo add rangemap@1 --features serde1
//! $ cp BELLWETHER/deploy/examples/consumer.rs src/main.rs
//! $ cargo run -- [URL] [TOPIC]
//! ```

use std::{
    collections::BTreeMap,
    env,
    error::Error,
    fs,
    io::{self, ErrorKind, Write},
};

use futures_util::TryStreamExt;
use pulsar::{
    Consumer, ConsumerOptions, Pulsar, SubType, TokioExecutor, consumer::InitialPosition,
};
use rangemap::RangeInclusiveSet;
use serde_json::Value;

/// The handled offsets of each shard. Store them in the same transaction as the effect of handling an event.
type Handled = BTreeMap<String, RangeInclusiveSet<u64>>;

const PROGRESS: &str = "events-progress.json";

fn load() -> Result<Handled, Box<dyn Error>> {
    match fs::read(PROGRESS) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Handled::new()),
        Err(error) => Err(error.into()),
    }
}

fn save(handled: &Handled) -> Result<(), Box<dyn Error>> {
    let new = format!("{PROGRESS}.new");
    fs::write(&new, serde_json::to_vec(handled)?)?;
    fs::File::open(&new)?.sync_all()?;
    Ok(fs::rename(&new, PROGRESS)?)
}

fn handle(event: &BTreeMap<&str, &str>, data: &Value) -> io::Result<()> {
    let mut out = io::stdout();
    let (time, kind) = (event["time"], event["type"].rsplit('.').nth(1).unwrap_or_default());
    if kind == "gap" {
        let (from, to, source) = (&data["from"], &data["to"], event["source"]);
        return writeln!(out, "{time} events {from} to {to} of {source} are lost");
    }
    let status = |name: &str| data["infrastructure_status"][name].as_str().unwrap_or_default();
    let (id, mut health) = (event["subject"], status("health_status").to_owned());
    if kind == "updated" {
        health = format!("{} -> {health}", status("previous_status"));
    }
    writeln!(out, "{time} {id:30} {kind:8} {health}  {}", status("reason"))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let url = arguments.next().unwrap_or("pulsar://127.0.0.1:6650".to_owned());
    let topic = arguments.next();
    let topic = topic.unwrap_or("persistent://public/default/infrastructure-status".to_owned());
    let pulsar: Pulsar<_> = Pulsar::builder(url, TokioExecutor).build().await?;
    let earliest = ConsumerOptions::default().with_initial_position(InitialPosition::Earliest);
    let mut consumer: Consumer<Vec<u8>, _> = pulsar
        .consumer()
        .with_topic(topic)
        .with_subscription("status-printer")
        .with_subscription_type(SubType::Exclusive)
        .with_options(earliest)
        .build()
        .await?;
    let mut handled = load()?;
    while let Some(message) = consumer.try_next().await? {
        let properties = &message.metadata().properties;
        let event: BTreeMap<&str, &str> =
            properties.iter().map(|p| (p.key.as_str(), p.value.as_str())).collect();
        // Any producer with write access to the topic may have sent something else.
        if !event.get("type").is_some_and(|kind| kind.starts_with("io.bellwether.infrastructure."))
        {
            consumer.ack(&message).await?;
            continue;
        }
        let shard =
            format!("{}/{}/{}", event["clusterid"], event["clusterincarnation"], event["shard"]);
        let last: u64 = event["offset"].parse()?;
        let first = event.get("from").map_or(Ok(last), |from| from.parse())?;
        let known = handled.entry(shard).or_default();
        if known.gaps(&(first..=last)).next().is_some() {
            known.insert(first..=last);
            handle(&event, &serde_json::from_slice(&message.payload.data)?)?;
            save(&handled)?;
        }
        consumer.ack(&message).await?;
    }
    Err("the subscription has ended".into())
}
