//! Closes connections gracefully. A server that still talks when a connection is closed is answered by a reset, of
//! which many servers log an error: a few seconds apart, for as long as they are watched.
//!
//! Invariant: no verdict waits for this.

use std::{sync::Arc, time::Duration};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::Semaphore,
    time::timeout,
};

/// Connections that end at the same time; one beyond them is closed at once.
const MAX_CLOSING: usize = 128;
/// A server that has not closed its side by then is left. Some look up who comes before they greet.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How much a server may still say.
const MAX_DRAINED_BYTES: u64 = 64 * 1024;

/// The connections that are about to end.
pub(crate) struct Closer(Arc<Semaphore>);

impl Closer {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(MAX_CLOSING)))
    }

    /// Says that nothing more will be sent, and listens until the server has closed its side, too.
    pub(crate) fn close(&self, mut stream: TcpStream) {
        let Ok(place) = Arc::clone(&self.0).try_acquire_owned() else { return };
        tokio::spawn(async move {
            let ending = async {
                stream.shutdown().await.ok();
                let mut rest = stream.take(MAX_DRAINED_BYTES);
                tokio::io::copy(&mut rest, &mut tokio::io::sink()).await.ok();
            };
            timeout(CLOSE_TIMEOUT, ending).await.ok();
            drop(place);
        });
    }
}
