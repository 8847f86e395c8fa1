//! A receiver of notifications that keeps all that it is sent, and answers as it is told to.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Result;
use axum::{
    Router,
    body::Bytes,
    extract::DefaultBodyLimit,
    http::{HeaderMap, Method, StatusCode, Uri},
    response::AppendHeaders,
};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

/// A request that has come.
#[derive(Debug, Clone)]
pub struct Call {
    /// When.
    pub at: Instant,
    /// Its method.
    pub method: Method,
    /// With its query.
    pub path: String,
    /// Its headers.
    pub headers: HeaderMap,
    /// Null if it is no JSON.
    pub body: Value,
}

/// An answer.
#[derive(Debug, Clone, Default)]
pub struct Reply {
    /// Its status.
    pub status: u16,
    /// Its body.
    pub body: String,
    /// In seconds.
    pub retry_after: Option<u64>,
    /// How long it takes.
    pub delay: Duration,
}

impl Reply {
    /// One that comes at once.
    #[must_use]
    pub fn of(status: u16, body: &str) -> Self {
        Self { status, body: body.to_owned(), ..Self::default() }
    }
}

/// See the module. It ends when it is dropped.
#[derive(Debug)]
pub struct Receiver {
    /// Without a slash at its end.
    pub url: String,
    calls: Arc<Mutex<Vec<Call>>>,
    _server: AbortOnDropHandle<std::io::Result<()>>,
}

impl Receiver {
    /// Starts one on a port that the system chooses.
    ///
    /// # Errors
    /// It cannot listen.
    pub fn listen(
        ip: IpAddr,
        answer: impl Fn(&Call) -> Reply + Send + Sync + 'static,
    ) -> Result<Self> {
        let listener = std::net::TcpListener::bind((ip, 0))?;
        listener.set_nonblocking(true)?;
        let (listener, calls, answer) =
            (TcpListener::from_std(listener)?, Arc::new(Mutex::new(Vec::new())), Arc::new(answer));
        let (url, kept) = (format!("http://{}", listener.local_addr()?), Arc::clone(&calls));
        let handle = move |method, uri: Uri, headers, body: Bytes| {
            let call = Call {
                at: Instant::now(),
                method,
                path: uri.to_string(),
                headers,
                body: serde_json::from_slice(&body).unwrap_or_default(),
            };
            let Reply { status, body, retry_after, delay } = answer(&call);
            kept.lock().push(call);
            async move {
                tokio::time::sleep(delay).await;
                (
                    StatusCode::from_u16(status).unwrap_or_default(),
                    AppendHeaders(retry_after.map(|seconds| ("retry-after", seconds))),
                    body,
                )
            }
        };
        let server = axum::serve(
            listener,
            Router::new().fallback(handle).layer(DefaultBodyLimit::disable()),
        );
        Ok(Self { url, calls, _server: AbortOnDropHandle::new(tokio::spawn(server.into_future())) })
    }

    /// The requests whose paths begin so, in the order in which they came.
    #[must_use]
    pub fn calls(&self, path: &str) -> Vec<Call> {
        self.calls.lock().iter().filter(|call| call.path.starts_with(path)).cloned().collect()
    }
}
