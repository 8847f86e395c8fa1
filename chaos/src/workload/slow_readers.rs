//! Clients that request large responses and read them slowly. A node must not buffer all of those in memory, however
//! many clients there are.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinHandle,
};

/// Time for which a client leaves a response unread.
const STALL_DURATION: Duration = Duration::from_millis(2_500);
const PAUSE: Duration = Duration::from_millis(20);

/// Running slow readers. They stop when this is dropped.
#[derive(Debug)]
pub(crate) struct SlowReaders {
    counts: Arc<ResponseCounts>,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct ResponseCounts {
    answered: AtomicU64,
    refused: AtomicU64,
}

impl SlowReaders {
    /// Starts `clients` readers that repeatedly request `path` at `address`.
    pub(crate) fn start(address: &str, path: &str, clients: usize) -> Self {
        let response_counts = Arc::<ResponseCounts>::default();
        let one = |_| {
            let (address, response_counts) = (address.to_owned(), Arc::clone(&response_counts));
            let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\n\r\n");
            tokio::spawn(async move {
                loop {
                    // Ignore a refused or broken connection and try the next.
                    let _ = read_slowly(&address, &request, &response_counts).await;
                    tokio::time::sleep(PAUSE).await;
                }
            })
        };
        let tasks = (0..clients).map(one).collect();
        Self { counts: response_counts, tasks }
    }

    /// Returns the number of responses with status 200 and with status 503.
    pub(crate) fn counts(&self) -> (u64, u64) {
        let ResponseCounts { answered: responded, refused: rejected } = &*self.counts;
        (responded.load(Ordering::SeqCst), rejected.load(Ordering::SeqCst))
    }
}

impl Drop for SlowReaders {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Reads only the status line, and leaves the body unread.
async fn read_slowly(
    address: &str,
    request: &str,
    response_counts: &ResponseCounts,
) -> std::io::Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut head = [0; 12];
    stream.read_exact(&mut head).await?;
    match &head[9..] {
        b"200" => response_counts.answered.fetch_add(1, Ordering::SeqCst),
        b"503" => response_counts.refused.fetch_add(1, Ordering::SeqCst),
        _ => 0,
    };
    tokio::time::sleep(STALL_DURATION).await;
    Ok(())
}
