//! Malformed and hostile HTTP requests.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::SecuredNode;

const READ_TIMEOUT: Duration = Duration::from_secs(10);
const RESOURCES: &str = "/api/v1/infrastructure/resources";

#[tokio::test(flavor = "multi_thread")]
async fn malformed_and_hostile_requests_are_rejected() -> Result<()> {
    let secured_node = SecuredNode::start(&Config::new().extra("auth: {}")).await?;
    let (node, host) = (&secured_node.node, secured_node.node.address());
    let admin = format!("Authorization: Bearer {}", secured_node.admin);
    let get = |path: &str| format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n{admin}");
    let post = |lines: &str| {
        format!("POST {RESOURCES} HTTP/1.1\r\nHost: {host}\r\n{admin}\r\n{lines}\r\n\r\n[]")
    };
    for (tried, request, expected) in [
        ("path traversal", get("/../../../../etc/passwd"), "404"),
        ("encoded path traversal", get("/%2e%2e/%2e%2e/%2e%2e/etc/passwd"), "404"),
        (
            "path traversal in an id",
            get(&format!("{RESOURCES}/..%2F..%2F..%2Fetc%2Fpasswd")),
            "400",
        ),
        ("path traversal under /docs", get("/docs/..%2f..%2fetc/passwd"), "404"),
        (
            "a cross-origin request",
            post("Origin: https://evil.example\r\nContent-Length: 2"),
            "403",
        ),
        ("a foreign Host header", get("/docs").replace(&host, "evil.example"), "421"),
        ("two Content-Length headers", post("Content-Length: 2\r\nContent-Length: 40"), "400"),
        ("a folded header line", get("/docs\r\n Folded: a"), "400"),
        ("100 KiB of headers", get("/docs") + "\r\nA: " + &"a".repeat(100 * 1024), "431"),
    ] {
        let response = raw(node, &request).await?;
        ensure!(response.starts_with(&format!("HTTP/1.1 {expected}")), "{tried}: {response}");
        ensure!(!response.contains("root:"), "{tried}: {response}");
    }
    ensure!(
        secured_node.admin()?.get(RESOURCES).await?.status == 200,
        "valid requests are no longer served"
    );
    Ok(())
}

/// Sends a raw request, terminating its headers if needed, and reads the response head.
async fn raw(node: &Node, request: &str) -> Result<String> {
    let mut stream = TcpStream::connect(node.address()).await?;
    let end = if request.contains("\r\n\r\n") { "" } else { "\r\nConnection: close\r\n\r\n" };
    // Ignore errors: the node may reject the request and close before reading all of it.
    let _ = stream.write_all(format!("{request}{end}").as_bytes()).await;
    let mut response = Vec::new();
    let mut piece = [0; 4096];
    while !response.windows(4).any(|end| end == b"\r\n\r\n") {
        match timeout(READ_TIMEOUT, stream.read(&mut piece)).await? {
            Ok(0) | Err(_) => break,
            Ok(count) => response.extend_from_slice(&piece[..count]),
        }
    }
    Ok(String::from_utf8_lossy(&response).into_owned())
}
