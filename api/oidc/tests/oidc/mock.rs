//! A mock provider that returns configured responses and records requests.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpListener,
    sync::Notify,
    task::JoinHandle,
};
use tokio_rustls::TlsAcceptor;

pub(crate) const DISCOVERY: &str = "/.well-known/openid-configuration";
pub(crate) const KEYS: &str = "/keys";
pub(crate) const TOKEN: &str = "/token";

#[derive(Clone)]
pub(crate) enum MockResponse {
    Json(u16, Value),
    Redirect(String),
    Endless,
    Never,
}

/// The mock provider. It stops when dropped.
pub(crate) struct Mock {
    pub(crate) url: String,
    record: Arc<MockState>,
    server: JoinHandle<()>,
}

#[derive(Default)]
struct MockState {
    responses: Mutex<HashMap<String, MockResponse>>,
    requests: Mutex<Vec<String>>,
    arrived: Notify,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

impl Mock {
    /// Starts a mock that publishes `keys`.
    pub(crate) async fn start(keys: &[Value]) -> Self {
        Self::start_with_tls(None, keys).await
    }

    pub(crate) async fn start_with_tls(tls: Option<TlsAcceptor>, keys: &[Value]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let mock_state = Arc::new(MockState::default());
        let server = tokio::spawn(serve(listener, tls, Arc::clone(&mock_state)));
        let mock = Self { url, record: mock_state, server };
        mock.set_response(DISCOVERY, MockResponse::Json(200, mock.metadata()));
        mock.publish_keys(keys);
        mock
    }

    pub(crate) fn metadata(&self) -> Value {
        let url = &self.url;
        json!({
            "issuer": url,
            "jwks_uri": format!("{url}{KEYS}"),
            "authorization_endpoint": format!("{url}/authorize?tenant=a"),
            "token_endpoint": format!("{url}{TOKEN}"),
        })
    }

    pub(crate) fn publish_keys(&self, keys: &[Value]) {
        self.set_response(KEYS, MockResponse::Json(200, json!({"keys": keys})));
    }

    pub(crate) fn set_response(&self, path: &str, response: MockResponse) {
        self.record.responses.lock().unwrap().insert(path.to_owned(), response);
    }

    /// Returns all requests to `path`, with headers and body.
    pub(crate) fn requests(&self, path: &str) -> Vec<String> {
        let requests = self.record.requests.lock().unwrap();
        requests.iter().filter(|request| path_of(request) == path).cloned().collect()
    }

    /// Waits until `path` has been requested `times` times.
    pub(crate) async fn wait_for_requests(&self, path: &str, times: usize) {
        while self.requests(path).len() < times {
            self.record.arrived.notified().await;
        }
    }

    /// Stops the server.
    pub(crate) async fn stop(&mut self) {
        self.server.abort();
        assert!((&mut self.server).await.unwrap_err().is_cancelled());
    }
}

impl Drop for Mock {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn serve(listener: TcpListener, tls: Option<TlsAcceptor>, mock_state: Arc<MockState>) {
    while let Ok((stream, _)) = listener.accept().await {
        let (tls, mock_state) = (tls.clone(), Arc::clone(&mock_state));
        tokio::spawn(async move {
            let stream: Box<dyn Stream> = match tls {
                None => Box::new(stream),
                Some(tls) => match tls.accept(stream).await {
                    Ok(stream) => Box::new(stream),
                    Err(_) => return,
                },
            };
            // A write error only means that the client disconnected.
            let _ = mock_state.respond(stream).await;
        });
    }
}

impl MockState {
    async fn respond(&self, mut stream: Box<dyn Stream>) -> std::io::Result<()> {
        let request = read(&mut *stream).await?;
        let response = self.responses.lock().unwrap().get(path_of(&request)).cloned();
        self.requests.lock().unwrap().push(request);
        self.arrived.notify_one();
        let head = "connection: close\r\ncontent-type: application/json";
        match response.unwrap_or(MockResponse::Json(404, json!({}))) {
            MockResponse::Json(status, body) => {
                let body = body.to_string();
                let length = body.len();
                let text = format!(
                    "HTTP/1.1 {status} -\r\n{head}\r\ncontent-length: {length}\r\n\r\n{body}"
                );
                stream.write_all(text.as_bytes()).await?;
            }
            MockResponse::Redirect(to) => {
                let text = format!(
                    "HTTP/1.1 302 -\r\n{head}\r\ncontent-length: 0\r\nlocation: {to}\r\n\r\n"
                );
                stream.write_all(text.as_bytes()).await?;
            }
            MockResponse::Endless => {
                stream.write_all(format!("HTTP/1.1 200 -\r\n{head}\r\n\r\n[").as_bytes()).await?;
                loop {
                    stream.write_all(&[b' '; 4096]).await?;
                }
            }
            MockResponse::Never => std::future::pending().await,
        }
        stream.shutdown().await
    }
}

fn path_of(request: &str) -> &str {
    request.split(' ').nth(1).unwrap_or_default()
}

/// Reads one request, including its body.
async fn read(stream: &mut dyn Stream) -> std::io::Result<String> {
    let mut text = String::new();
    loop {
        let mut piece = [0; 4096];
        let length = stream.read(&mut piece).await?;
        text.push_str(&String::from_utf8_lossy(&piece[..length]));
        let Some((head, body)) = text.split_once("\r\n\r\n") else {
            if length == 0 {
                return Err(std::io::ErrorKind::UnexpectedEof.into());
            }
            continue;
        };
        let wanted = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        if length == 0 || wanted.is_none_or(|wanted| wanted.parse() == Ok(body.len())) {
            return Ok(text);
        }
    }
}
