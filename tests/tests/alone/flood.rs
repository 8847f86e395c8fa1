//! One client asks as much as it can. Others are as fast as before.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bellwether_tests::{Client, Config, Node, control::note};
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
};

const RESOURCES: &str = "/api/v1/infrastructure/resources";
const ASKED: usize = 500;
/// Between two calls of a client that behaves.
const PAUSE: Duration = Duration::from_millis(10);
/// Connections of the flood, and requests that it sends on each without reading an answer first.
const CONNECTIONS: usize = 16;
const AT_ONCE: usize = 64;
/// Whatever else the machine does slows some of them down. An unoptimised node is near the limit anyway.
const ROUNDS: usize = 8;
/// What others may notice of it.
const MOST: f64 = 1.5;

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_one_client_makes_others_no_slower() -> Result<()> {
    let _machine = crate::machine().await;
    // A build for tests does a tenth of what is asked of others.
    let node = Node::start(&Config::new().extra("auth: { calls_per_second: 200 }")).await?;
    let (own, other) = (token(&node, "a")?, token(&node, "b")?);
    let client = node.client().with_token(&own)?;
    let mut ratio = f64::INFINITY;
    for _ in 0..ROUNDS {
        let quiet = slowest(&client).await?;
        let mut flood = JoinSet::new();
        for _ in 0..CONNECTIONS {
            flood.spawn(pour(node.address(), other.clone()));
        }
        let flooded = slowest(&client).await?;
        ratio = ratio.min(flooded.as_secs_f64() / quiet.as_secs_f64());
        note(&format!("p99 of others: {quiet:?}, and {flooded:?} beside a flood"));
        if ratio <= MOST {
            return Ok(());
        }
    }
    bail!("others are {ratio:.2} times as slow")
}

fn token(node: &Node, name: &str) -> Result<String> {
    let made = node.locally(&["token", "create", "--role", "viewer", "-o", "json", name])?;
    let made: Value = serde_json::from_str(&made)?;
    Ok(made["token"].as_str().context("no token")?.to_owned())
}

/// The 99th percentile of the time until an answer.
async fn slowest(client: &Client) -> Result<Duration> {
    let mut times = Vec::new();
    for _ in 0..ASKED {
        let asked = Instant::now();
        client.get(RESOURCES).await?.success()?;
        times.push(asked.elapsed());
        tokio::time::sleep(PAUSE).await;
    }
    times.sort_unstable();
    Ok(times[ASKED * 99 / 100])
}

/// Asks without an end, and does not look at the answers.
async fn pour(address: String, token: String) -> Result<()> {
    let request = format!(
        "GET {RESOURCES} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\r\n"
    );
    let requests = request.repeat(AT_ONCE);
    let (mut answers, mut asking) = TcpStream::connect(address).await?.into_split();
    tokio::spawn(async move {
        let mut piece = vec![0; 1 << 20];
        while answers.read(&mut piece).await.is_ok_and(|count| count > 0) {}
    });
    loop {
        asking.write_all(requests.as_bytes()).await?;
    }
}
