//! A mock API server on loopback, and a source that watches it.

use std::{io, sync::Arc, time::Duration};

use kit::{
    Probe, ProbeResult, SourceProbe,
    source::{Listener, Source},
};
use model::{Outcome, ResourceId};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader},
    net::TcpListener,
    sync::Notify,
    task::JoinSet,
    time::{Instant, timeout},
};

use crate::{access::Access, findings::Reporter, probe::check_source, source::Cluster};

/// Timeout for waiting; long enough for a busy machine.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The mock response to one request.
pub(crate) enum MockResponse {
    /// A status and a body.
    Body(u16, String),
    /// These watch events; the connection then stays open.
    Watch(Vec<Value>),
    /// No response.
    Hang,
}

impl MockResponse {
    pub(crate) fn json(body: &Value) -> Self {
        Self::Body(200, body.to_string())
    }

    /// An error `Status` in the API server's format.
    pub(crate) fn error(code: u16, message: &str) -> Self {
        Self::Body(code, status(code, message).to_string())
    }
}

pub(crate) fn status(code: u16, message: &str) -> Value {
    json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message, "code": code})
}

/// A source that watches a mock cluster until it is dropped.
pub(crate) struct MockCluster {
    pub(crate) cluster: Arc<Cluster>,
    news: Arc<ChangeSignal>,
    _parts: JoinSet<()>,
}

#[derive(Default)]
struct ChangeSignal(Notify);

impl Listener for ChangeSignal {
    fn changed(&self, _: ResourceId) {
        self.0.notify_one();
    }

    fn feed_changed(&self) {
        self.0.notify_one();
    }
}

impl MockCluster {
    /// Watches a mock API server that responds to each path with `response`.
    pub(crate) async fn at(
        response: impl Fn(&str) -> MockResponse + Send + Sync + 'static,
    ) -> Self {
        Self::by(|url| Access::Server { url, token: None, authority: None }, response).await
    }

    /// Like [`Self::at`], with custom access to the server's URL.
    pub(crate) async fn by(
        access: impl FnOnce(String) -> Access,
        response: impl Fn(&str) -> MockResponse + Send + Sync + 'static,
    ) -> Self {
        Self::reporting(access, None, response).await
    }

    /// Like [`Self::by`], with a destination for findings.
    pub(crate) async fn reporting(
        access: impl FnOnce(String) -> Access,
        findings: Option<Reporter>,
        response: impl Fn(&str) -> MockResponse + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a loopback port is free");
        let access =
            access(format!("http://{}", listener.local_addr().expect("the listener is bound")));
        let cluster =
            Cluster { speedup: 20, findings, ..Cluster::new("prod", access, Default::default()) };
        let (cluster, change_signal) = (Arc::new(cluster), Arc::new(ChangeSignal::default()));
        let mut parts = JoinSet::new();
        parts.spawn(serve(listener, Arc::new(response)));
        let (mock_cluster, signal) = (Arc::clone(&cluster), Arc::clone(&change_signal));
        parts.spawn(async move { mock_cluster.watch(&*signal).await });
        Self { cluster, news: change_signal, _parts: parts }
    }

    /// Returns the outcome of the source's own health check.
    pub(crate) async fn outcome(&self) -> Outcome {
        let source_probe = SourceProbe::new(Arc::clone(&self.cluster), check_source);
        match source_probe.run(Instant::now()).await {
            ProbeResult::Concluded { outcome, .. } => outcome,
            missed => panic!("{missed:?}"),
        }
    }

    /// Waits until the predicate holds.
    pub(crate) async fn until(&self, what: &str, is_so: impl Fn(&Cluster) -> bool) {
        let wait = async {
            while !is_so(&self.cluster) {
                self.news.0.notified().await;
            }
        };
        timeout(WAIT_TIMEOUT, wait).await.unwrap_or_else(|_| {
            panic!("not {what}: {:?}, {:?}", self.cluster.feeds(), self.cluster.state.read())
        });
    }
}

type Handler = Arc<dyn Fn(&str) -> MockResponse + Send + Sync>;

async fn serve(listener: TcpListener, responses: Handler) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let responses = Arc::clone(&responses);
        // A client that disconnects must not fail the test.
        connections.spawn(async move { drop(serve_connection(stream, &*responses).await) });
    }
}

/// Serves all requests of one connection.
pub(crate) async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    responses: &(dyn Fn(&str) -> MockResponse + Send + Sync),
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(path) = read_request(&mut stream).await? {
        match responses(&path) {
            MockResponse::Body(status, body) => {
                let length = body.len();
                let head = format!("HTTP/1.1 {status} Played\r\ncontent-length: {length}\r\n\r\n");
                stream.write_all(format!("{head}{body}").as_bytes()).await?;
                stream.flush().await?;
            }
            MockResponse::Watch(events) => {
                stream.write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n").await?;
                for event in events {
                    let line = format!("{event}\n");
                    let chunk = format!("{:x}\r\n{line}\r\n", line.len());
                    stream.write_all(chunk.as_bytes()).await?;
                }
                stream.read_u8().await?;
            }
            MockResponse::Hang => drop(stream.read_u8().await?),
        }
    }
    Ok(())
}

/// Returns the path of the next request followed by its body; `None` at the end of the stream.
async fn read_request(
    stream: &mut BufReader<impl AsyncRead + AsyncWrite + Unpin>,
) -> io::Result<Option<String>> {
    let (mut path, mut length) = (None, 0);
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await? == 0 {
            return Ok(None);
        }
        if let Some(manifest) = line.to_ascii_lowercase().strip_prefix("content-length: ") {
            length = manifest.trim().parse().map_err(io::Error::other)?;
        }
        if line == "\r\n" {
            let mut body = vec![0; length];
            stream.read_exact(&mut body).await?;
            return Ok(path.map(|path: String| path + &String::from_utf8_lossy(&body)));
        }
        path = path.or_else(|| line.split(' ').nth(1).map(str::to_owned));
    }
}
