//! Slowloris: clients that hold connections open by sending headers very slowly.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bellwether_tests::Config;
use futures_util::future::join_all;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::SecuredNode;

const CLIENTS: usize = 500;
/// Delay between two bytes of a request head that never ends.
const PAUSE: Duration = Duration::from_millis(500);
/// Time limit for the disconnect; the node's header timeout is 30 s.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn slow_header_clients_are_disconnected_and_others_are_served() -> Result<()> {
    let secured_node = SecuredNode::start(&Config::new().extra("auth: {}")).await?;
    let address = secured_node.node.address();
    let slow = (0..CLIENTS).map(|_| tokio::spawn(drip(address.clone())));
    let slow = tokio::spawn(join_all(slow));
    let (client, mut longest) = (secured_node.admin()?, Duration::ZERO);
    while !slow.is_finished() {
        let started = Instant::now();
        client.get("/api/v1/infrastructure/resources").await?.success()?;
        longest = longest.max(started.elapsed());
        tokio::time::sleep(PAUSE / 10).await;
    }
    for ended in slow.await? {
        ensure!(ended??, "a slow client is still connected after {DISCONNECT_TIMEOUT:?}");
    }
    ensure!(longest < Duration::from_secs(2), "a normal request took {longest:?}");
    Ok(())
}

/// Sends a request head byte by byte. Returns true if the node closed the connection.
async fn drip(address: String) -> Result<bool> {
    let mut stream = TcpStream::connect(address).await?;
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
