//! Closes the connection of a TCP check that sent nothing.
//!
//! Invariant: only a server that greets as MySQL is sent anything.

use std::{sync::Arc, time::Duration};

use client::graceful_close::{in_background, shut_down};
use parking_lot::Mutex;
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};

use crate::mysql;

/// Time to wait for a greeting from an unknown server.
const FIRST_WAIT: Duration = Duration::from_secs(1);
/// Time to wait for a greeting from a server that sent one before.
const GREETING_TIMEOUT: Duration = Duration::from_secs(4);
/// Bytes needed to recognize a greeting.
const GREETING_START: usize = 5;

/// Remembers how long to wait for a server's greeting, so that connections to silent servers are not held open.
#[derive(Clone)]
pub(super) struct Closer(Arc<Mutex<Duration>>);

impl Closer {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(FIRST_WAIT)))
    }

    /// Closes a connection in the background. `received` holds the bytes that were already read.
    pub(super) fn close(&self, mut stream: TcpStream, mut received: Vec<u8>) {
        // A server that has closed its side needs nothing more.
        if stream.try_read_buf(&mut received).is_ok_and(|length| length == 0) {
            return;
        }
        let next_wait = Arc::clone(&self.0);
        in_background(async move {
            let wait = *next_wait.lock();
            timeout(wait, read_start(&mut stream, &mut received)).await.ok();
            let is_mysql = mysql::is_greeting(&received);
            *next_wait.lock() = if is_mysql { GREETING_TIMEOUT } else { Duration::ZERO };
            if is_mysql {
                let greeting =
                    mysql::read_packet(&mut received.as_slice().chain(&mut stream)).await;
                if greeting.is_ok() {
                    mysql::log_in(&mut stream, false).await.ok();
                }
            }
            // A greeting that arrives only now is awaited next time.
            if shut_down(&mut stream).await > 0 && received.is_empty() {
                *next_wait.lock() = GREETING_TIMEOUT;
            }
        });
    }
}

async fn read_start(stream: &mut TcpStream, received: &mut Vec<u8>) {
    while received.len() < GREETING_START
        && stream.read_buf(received).await.is_ok_and(|length| length > 0)
    {}
}
