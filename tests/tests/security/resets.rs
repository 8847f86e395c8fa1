//! HTTP/2 Rapid Reset (CVE-2023-44487): requests that are cancelled immediately cost their sender nothing.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bellwether_tests::Config;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::SecuredNode;

const REQUESTS: u32 = 100_000;
const GOAWAY_TIMEOUT: Duration = Duration::from_secs(20);
/// Frame types, and the error code for excessive load (RFC 9113, sections 6 and 7).
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const ENHANCE_YOUR_CALM: u32 = 11;

#[tokio::test(flavor = "multi_thread")]
async fn a_rapid_reset_flood_gets_goaway() -> Result<()> {
    let secured_node = SecuredNode::start(&Config::new().extra("auth: {}")).await?;
    let stream = TcpStream::connect(secured_node.node.address()).await?;
    let (mut responses, mut requests) = stream.into_split();
    let flood = tokio::spawn(async move {
        let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
        frame(&mut bytes, SETTINGS, 0, &[]);
        for stream in (1..=2 * REQUESTS).step_by(2) {
            // GET, http and / by their static table indexes, and `:authority: a` (RFC 7541).
            frame(&mut bytes, HEADERS, stream, &[0x82, 0x86, 0x84, 0x01, 1, b'a']);
            frame(&mut bytes, RST_STREAM, stream, &8_u32.to_be_bytes());
        }
        // Ignore errors: the node closes the connection before reading everything.
        let _ = requests.write_all(&bytes).await;
        requests
    });
    let reason = timeout(GOAWAY_TIMEOUT, goaway_code(&mut responses)).await??;
    ensure!(reason == ENHANCE_YOUR_CALM, "the node sent GOAWAY with error code {reason}");
    drop(flood.await?);
    secured_node.admin()?.get("/api/v1/infrastructure/resources").await?.success()?;
    Ok(())
}

fn frame(bytes: &mut Vec<u8>, kind: u8, stream: u32, payload: &[u8]) {
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX).to_be_bytes();
    bytes.extend_from_slice(&length[1..]);
    // Flags END_HEADERS and END_STREAM: a complete request without a body.
    bytes.extend([kind, if kind == HEADERS { 5 } else { 0 }]);
    bytes.extend(stream.to_be_bytes());
    bytes.extend_from_slice(payload);
}

/// Reads frames until GOAWAY, and returns its error code.
async fn goaway_code(responses: &mut (impl AsyncReadExt + Unpin)) -> Result<u32> {
    loop {
        let mut head = [0; 9];
        responses.read_exact(&mut head).await.context("the connection closed without GOAWAY")?;
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        let mut payload = vec![0; usize::try_from(length)?];
        responses.read_exact(&mut payload).await?;
        if head[3] == GOAWAY {
            return Ok(u32::from_be_bytes(payload[4..8].try_into()?));
        }
    }
}
