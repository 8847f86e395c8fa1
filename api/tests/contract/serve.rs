//! Tests of the API on a real socket: keep-alive, timeouts and graceful shutdown.

use std::{net::SocketAddr, time::Duration};

use axum::{
    body::Bytes,
    http::{Request, Response},
};
use bellwether_api::{Hooks, Limits, serve};
use http_body_util::{BodyExt, Empty};
use hyper::{body::Incoming, client::conn::http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;

use crate::support::{App, RESOURCES, WATCH};

struct Server {
    app: App,
    address: SocketAddr,
    shutdown: CancellationToken,
    task: JoinHandle<std::io::Result<()>>,
}

async fn server(limits: Limits) -> Server {
    let app = App::with(Hooks { limits, ..Hooks::default() }).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let shutdown = CancellationToken::new();
    let task = tokio::spawn(serve(listener, app.state(), shutdown.clone()));
    Server { app, address, shutdown, task }
}

async fn send_get(stream: &mut TcpStream, path: &str) {
    let request = format!("GET {path} HTTP/1.1\r\nHost: test\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
}

async fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let (mut text, mut buffer) = (String::new(), [0; 4096]);
    while !text.contains(end) {
        let read = stream.read(&mut buffer);
        let count = tokio::time::timeout(Duration::from_secs(20), read).await.unwrap().unwrap();
        assert!(count > 0, "the connection ended after {text}");
        text.push_str(std::str::from_utf8(&buffer[..count]).unwrap());
    }
    text
}

#[tokio::test]
async fn a_connection_takes_one_request_after_another() {
    let server = server(Limits::default()).await;
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    for _ in 0..3 {
        send_get(&mut stream, "/livez").await;
        let response = read_until(&mut stream, "ok\n").await;
        assert!(response.starts_with("HTTP/1.1 200 OK"), "{response}");
        assert!(response.contains("x-request-id: "), "{response}");
    }
    server.shutdown.cancel();
    server.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_node_that_stops_closes_idle_connections_and_ends_watches() {
    // The idle connection must be closed by the shutdown, not by its own timeout.
    let limits = Limits { stall: Duration::from_secs(3_600), ..Limits::default() };
    let server = server(limits).await;
    let _idle = TcpStream::connect(server.address).await.unwrap();
    let mut watch = TcpStream::connect(server.address).await.unwrap();
    send_get(&mut watch, WATCH).await;
    read_until(&mut watch, "event: synced").await;
    server.shutdown.cancel();
    read_until(&mut watch, "event: bookmark").await;
    let stopped = tokio::time::timeout(Duration::from_secs(60), server.task).await;
    stopped.expect("the server stops").unwrap().unwrap();
    assert!(TcpStream::connect(server.address).await.is_err(), "the listener is closed");
}

#[tokio::test]
async fn silent_client_is_disconnected() {
    let server = server(Limits { stall: Duration::from_millis(200), ..Limits::default() }).await;
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    let mut buffer = [0; 16];
    let read = tokio::time::timeout(Duration::from_secs(10), stream.read(&mut buffer)).await;
    assert!(matches!(read.unwrap(), Ok(0) | Err(_)), "the connection is closed");
    server.shutdown.cancel();
    server.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn oversized_request_head_is_rejected() {
    let server = server(Limits::default()).await;
    for (size, status) in [(50 * 1024, "200 OK"), (70 * 1024, "431 ")] {
        let mut stream = TcpStream::connect(server.address).await.unwrap();
        let lines = (0..size / 1024).map(|n| format!("X-{n:02}: {}\r\n", "a".repeat(1024 - 8)));
        let head =
            format!("GET /livez HTTP/1.1\r\nHost: test\r\n{}\r\n", lines.collect::<String>());
        // The server may close the connection before it has read everything.
        let _ = stream.write_all(head.as_bytes()).await;
        let response = read_until(&mut stream, "\r\n").await;
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{size}: {response}");
    }
    server.shutdown.cancel();
    server.task.await.unwrap().unwrap();
}

/// Sends a request over HTTP/2 with the given stream window.
async fn get_with_window(address: SocketAddr, window: u32, path: &str) -> Response<Incoming> {
    let stream = TcpStream::connect(address).await.unwrap();
    let mut narrow = http2::Builder::new(TokioExecutor::new());
    narrow.initial_stream_window_size(window);
    let (mut send, connection) = narrow.handshake(TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    let request = Request::get(format!("http://{address}{path}")).body(Empty::<Bytes>::new());
    send.send_request(request.unwrap()).await.unwrap()
}

#[tokio::test]
async fn unread_http_2_watch_releases_its_permit() {
    let [stall, heartbeat] = [200, 50].map(Duration::from_millis);
    let server = server(Limits { stall, heartbeat, ..Limits::default() }).await;
    // The window is smaller than a heartbeat.
    let unread = get_with_window(server.address, 16, WATCH).await;
    assert_eq!(unread.status(), 200);
    let free = async {
        while !server.app.get("/metrics").await.text().contains("\nbellwether_watches 0\n") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), free).await.expect("the permit is released");
    assert!(unread.into_body().collect().await.is_err(), "the stream is reset, not completed");
    server.shutdown.cancel();
    server.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn long_http_2_response_is_complete_through_a_small_window() {
    let server = server(Limits::default()).await;
    for n in 0..150 {
        server.app.declare(&format!("svc:{n}"), json!({"labels": {"n": "x".repeat(60)}})).await;
    }
    let all = server.app.get(RESOURCES).await.body;
    assert!(all.len() > 64 * 1024, "it is long: {}", all.len());
    let response = get_with_window(server.address, 1_024, RESOURCES).await;
    assert_eq!(response.into_body().collect().await.unwrap().to_bytes(), all);
    server.shutdown.cancel();
    server.task.await.unwrap().unwrap();
}
