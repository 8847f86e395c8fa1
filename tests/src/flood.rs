//! A client that sends requests as fast as it can, and counts the responses.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use anyhow::Result;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpStream, tcp::OwnedReadHalf},
    task::JoinSet,
};

/// The path that is requested.
pub const PATH: &str = "/api/v1/infrastructure/resources";
/// The number of connections.
pub const CONNECTIONS: u64 = 16;
/// Requests per write. They are pipelined: the client never waits for a response.
const BATCH: usize = 64;

/// A running flood. It stops when dropped.
pub struct Flood {
    counts: Arc<Counts>,
    _tasks: JoinSet<()>,
}

#[derive(Default)]
struct Counts {
    served: AtomicU64,
    limited: AtomicU64,
}

impl Flood {
    /// Floods the node at `address` with requests that carry `token`.
    ///
    /// # Errors
    /// A connection cannot be opened.
    pub async fn start(address: &str, token: &str) -> Result<Self> {
        let request = format!(
            "GET {PATH} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\r\n"
        );
        let (counts, mut tasks) = (Arc::<Counts>::default(), JoinSet::new());
        for _ in 0..CONNECTIONS {
            let (reader, mut writer) = TcpStream::connect(address).await?.into_split();
            let batch = request.repeat(BATCH);
            tasks.spawn(async move { while writer.write_all(batch.as_bytes()).await.is_ok() {} });
            tasks.spawn(count(reader, Arc::clone(&counts)));
        }
        Ok(Self { counts, _tasks: tasks })
    }

    /// The number of responses with status 200.
    #[must_use]
    pub fn served(&self) -> u64 {
        self.counts.served.load(Relaxed)
    }

    /// The number of responses with status 429.
    #[must_use]
    pub fn limited(&self) -> u64 {
        self.counts.limited.load(Relaxed)
    }
}

async fn count(reader: OwnedReadHalf, counts: Arc<Counts>) {
    let mut lines = BufReader::new(reader).lines();
    // A status line follows the previous body without a line break.
    while let Ok(Some(line)) = lines.next_line().await {
        if line.contains("HTTP/1.1 200 ") {
            counts.served.fetch_add(1, Relaxed);
        } else if line.contains("HTTP/1.1 429 ") {
            counts.limited.fetch_add(1, Relaxed);
        }
    }
}
