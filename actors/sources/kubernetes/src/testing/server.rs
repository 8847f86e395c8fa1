//! A mock API server on loopback, and a source that watches it.

use std::{io, sync::Arc, time::Duration};

use kit::{
    Finding, Probe,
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

use crate::{access::Access, probe::Overview, source::Cluster};

/// Timeout for waiting; long enough for a busy machine.
const LIMIT: Duration = Duration::from_secs(30);

/// The mock response to one request.
pub(crate) enum Answer {
    /// A status and a body.
    Whole(u16, String),
    /// These watch events; the connection then stays open.
    Watch(Vec<Value>),
    /// No response.
    Silence,
}

impl Answer {
    pub(crate) fn json(body: &Value) -> Self {
        Self::Whole(200, body.to_string())
    }

    /// An error `Status` in the API server's format.
    pub(crate) fn refusal(code: u16, message: &str) -> Self {
        Self::Whole(code, status(code, message).to_string())
    }
}

pub(crate) fn status(code: u16, message: &str) -> Value {
    json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": message, "code": code})
}

/// A source that watches a mock cluster until it is dropped.
pub(crate) struct Watched {
    pub(crate) cluster: Arc<Cluster>,
    news: Arc<News>,
    _parts: JoinSet<()>,
}

#[derive(Default)]
struct News(Notify);

impl Listener for News {
    fn changed(&self, _: ResourceId) {
        self.0.notify_one();
    }

    fn turned(&self) {
        self.0.notify_one();
    }
}

impl Watched {
    /// Watches a mock API server that responds to each path with `answer`.
    pub(crate) async fn at(answer: impl Fn(&str) -> Answer + Send + Sync + 'static) -> Self {
        Self::by(|url| Access::Server { url, token: None, authority: None }, answer).await
    }

    /// Like [`Self::at`], with custom access to the server's URL.
    pub(crate) async fn by(
        access: impl FnOnce(String) -> Access,
        answer: impl Fn(&str) -> Answer + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a loopback port is free");
        let access = access(format!("http://{}", listener.local_addr().expect("the listener is bound")));
        let cluster = Cluster { haste: 20, ..Cluster::new("prod", access, Default::default()) };
        let (cluster, news) = (Arc::new(cluster), Arc::new(News::default()));
        let mut parts = JoinSet::new();
        parts.spawn(serve(listener, Arc::new(answer)));
        let (watched, told) = (Arc::clone(&cluster), Arc::clone(&news));
        parts.spawn(async move { watched.watch(&*told).await });
        Self { cluster, news, _parts: parts }
    }

    /// Returns the outcome of the source's own health check.
    pub(crate) async fn outcome(&self) -> Outcome {
        let overview = Overview(Arc::clone(&self.cluster));
        match overview.run(Instant::now()).await {
            Finding::Concluded { outcome, .. } => outcome,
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
        timeout(LIMIT, wait).await.unwrap_or_else(|_| {
            panic!("not {what}: {:?}, {:?}", self.cluster.feeds(), self.cluster.world.read())
        });
    }
}

type Answers = Arc<dyn Fn(&str) -> Answer + Send + Sync>;

async fn serve(listener: TcpListener, answers: Answers) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let answers = Arc::clone(&answers);
        // A client that disconnects must not fail the test.
        connections.spawn(async move { drop(converse(stream, &*answers).await) });
    }
}

/// Serves all requests of one connection.
pub(crate) async fn converse(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    answers: &(dyn Fn(&str) -> Answer + Send + Sync),
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(path) = question(&mut stream).await? {
        match answers(&path) {
            Answer::Whole(status, body) => {
                let length = body.len();
                let head = format!("HTTP/1.1 {status} Played\r\ncontent-length: {length}\r\n\r\n");
                stream.write_all(format!("{head}{body}").as_bytes()).await?;
                stream.flush().await?;
            }
            Answer::Watch(events) => {
                stream.write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n").await?;
                for event in events {
                    let line = format!("{event}\n");
                    let chunk = format!("{:x}\r\n{line}\r\n", line.len());
                    stream.write_all(chunk.as_bytes()).await?;
                }
                stream.read_u8().await?;
            }
            Answer::Silence => drop(stream.read_u8().await?),
        }
    }
    Ok(())
}

/// Returns the path of the next request followed by its body; `None` at the end of the stream.
async fn question(
    stream: &mut BufReader<impl AsyncRead + AsyncWrite + Unpin>,
) -> io::Result<Option<String>> {
    let (mut path, mut length) = (None, 0);
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await? == 0 {
            return Ok(None);
        }
        if let Some(sent) = line.to_ascii_lowercase().strip_prefix("content-length: ") {
            length = sent.trim().parse().map_err(io::Error::other)?;
        }
        if line == "\r\n" {
            let mut body = vec![0; length];
            stream.read_exact(&mut body).await?;
            return Ok(path.map(|path: String| path + &String::from_utf8_lossy(&body)));
        }
        path = path.or_else(|| line.split(' ').nth(1).map(str::to_owned));
    }
}
