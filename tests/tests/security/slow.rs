//! Slowloris: clients that hold connections open by sending headers very slowly.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bellwether_tests::Config;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
    time::timeout,
};

use crate::SecuredNode;

const RESOURCES: &str = "/api/v1/infrastructure/resources";
const CLIENTS: usize = 500;
/// Normal requests that must be served before the first slow client is disconnected.
const REQUESTS: usize = 20;
/// Delay between two bytes of a request head that never ends.
const PAUSE: Duration = Duration::from_millis(500);
/// Time limit for the disconnect; the node's header timeout is 30 s.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn slow_header_clients_are_disconnected_and_others_are_served() -> Result<()> {
    let secured_node = SecuredNode::start(&Config::new().extra("auth: {}")).await?;
    let address = secured_node.node.address();
    let client = secured_node.admin()?;
    let mut slow = JoinSet::new();
    for _ in 0..CLIENTS {
        slow.spawn(drip(TcpStream::connect(&address).await?));
    }
    for _ in 0..REQUESTS {
        client.get(RESOURCES).await?.success()?;
    }
    ensure!(slow.try_join_next().is_none(), "normal requests waited for a slow client to end");
    while let Some(ended) = slow.join_next().await {
        ensure!(ended??, "a slow client is still connected after {DISCONNECT_TIMEOUT:?}");
    }
    secured_node.admin()?.get(RESOURCES).await?.success()?;
    Ok(())
}

/// Sends a request head byte by byte. Returns true if the node closed the connection.
async fn drip(mut stream: TcpStream) -> Result<bool> {
    stream.write_all(b"GET / HTTP/1.1\r\nHost: a\r\nX: ").await?;
    let (began, mut piece) = (Instant::now(), [0; 512]);
    while began.elapsed() < DISCONNECT_TIMEOUT {
        if stream.write_all(b"a").await.is_err() {
            return Ok(true);
        }
        if let Ok(Ok(0) | Err(_)) = timeout(PAUSE, stream.read(&mut piece)).await {
            return Ok(true);
        }
    }
    Ok(false)
}
