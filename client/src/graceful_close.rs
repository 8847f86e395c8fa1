//! Closes connections gracefully. A server that is still sending when a connection is closed gets a reset, and many
//! servers would log an error for it on every check.
//!
//! Invariant: no probe result waits for this.

use std::{sync::Arc, time::Duration};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::Semaphore,
    time::timeout,
};

/// Maximum number of connections closing concurrently. Any further one is closed immediately.
const MAX_CLOSING: usize = 128;
/// Time for the server to close its side. Some servers do a reverse lookup of the client before their greeting.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum bytes to drain from the server.
const MAX_DRAINED_BYTES: u64 = 64 * 1024;

/// Closes connections in the background.
pub(crate) struct Closer(Arc<Semaphore>);

impl Closer {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(MAX_CLOSING)))
    }

    /// Shuts down the write side and drains the connection until the server closes it.
    pub(crate) fn close(&self, mut stream: TcpStream) {
        let Ok(permit) = Arc::clone(&self.0).try_acquire_owned() else { return };
        tokio::spawn(async move {
            let ending = async {
                stream.shutdown().await.ok();
                let mut rest = stream.take(MAX_DRAINED_BYTES);
                tokio::io::copy(&mut rest, &mut tokio::io::sink()).await.ok();
            };
            timeout(CLOSE_TIMEOUT, ending).await.ok();
            drop(permit);
        });
    }
}
