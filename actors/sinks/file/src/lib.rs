//! The file sink: writes the events of the shards that this node leads, one CloudEvent per line.
//!
//! Invariants (SEMANTICS 11): a line is either complete or absent; an acknowledged line has been synced; no offset of a
//! shard occurs twice across the file and its rotated files.

mod archive;
mod boot;
mod connection;
mod declared;
mod journal;
mod line;
mod lock;
mod medium;
mod neighbours;
mod opening;
mod rotated;
mod scan;
mod store;
mod writer;

#[cfg(test)]
mod tests;

use std::{io, path::PathBuf, sync::Arc};

use client::file_threads::OF_SINKS;
use futures_util::future::{BoxFuture, FutureExt, ready};
use kit::sink::{Batch, Connection, EventSink, SinkError, SinkKind, Tail};
use model::{Offset, ShardId, event::ClusterIdentity};
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, oneshot, oneshot::error::RecvError, watch},
    task::spawn_blocking,
};

use self::{
    archive::tails_of,
    connection::FileConnection,
    line::encode,
    medium::{Medium, System},
    opening::in_time,
    store::{Found, Store},
    writer::{Append, Request},
};
pub use self::{declared::DeclaredFile, rotated::Rotated};

/// The `file` sink kind.
pub const KIND: SinkKind = SinkKind::of::<DeclaredFile>();

/// The path and rotation settings of a file sink.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileSettings {
    /// The sink's name.
    pub name: String,
    /// The file. Rotated files are numbered and in the same directory: `events.000001.jsonl`.
    pub path: PathBuf,
    /// Maximum file size in bytes, unless a single batch is larger.
    pub rotate_bytes: u64,
    /// Number of rotated files to keep, at least 1.
    pub keep: usize,
}

impl FileSettings {
    /// Creates the default settings: 128 MiB per file, 8 rotated files.
    #[must_use]
    pub fn new(name: impl Into<String>, path: impl Into<PathBuf>) -> Self {
        Self { name: name.into(), path: path.into(), rotate_bytes: 128 << 20, keep: 8 }
    }
}

/// A sink that appends events to a file. All shards of a node share it, and so share each fsync.
pub struct FileSink {
    name: String,
    place: String,
    cluster: ClusterIdentity,
    queue: Mutex<Option<mpsc::Sender<Request>>>,
    /// Held while scanning rotated files.
    looking: tokio::sync::Mutex<()>,
    ended: watch::Receiver<()>,
}

impl FileSink {
    /// Locks and scans the file, truncates a partial write left by a crash, and starts the writer thread.
    ///
    /// # Errors
    ///
    /// Another sink uses the file, it contains something else, it is not writable, or opening timed out.
    pub async fn open(settings: FileSettings, cluster: ClusterIdentity) -> Result<Self, SinkError> {
        let file = settings.clone();
        in_time(&file, Self::open_on(settings, cluster, Arc::new(System))).await
    }

    async fn open_on(
        settings: FileSettings,
        cluster: ClusterIdentity,
        medium: Arc<dyn Medium>,
    ) -> Result<Self, SinkError> {
        let (name, path) = (settings.name.clone(), settings.path.clone());
        let (place, identity) = (path.display().to_string(), cluster.clone());
        let opened = spawn_blocking(move || Store::open(settings, identity, medium)).await;
        let store = opened.unwrap_or_else(|_| Err(SinkError::Closed(name.clone())))?;
        let started = writer::start(store);
        let (queue, ended) = started.map_err(|error| SinkError::io(&path, &error))?;
        let (queue, looking) = (Mutex::new(Some(queue)), tokio::sync::Mutex::default());
        Ok(Self { name, place, cluster, queue, looking, ended })
    }

    /// Returns the last event of a shard in the file or its rotated files.
    async fn tail(&self, shard: ShardId) -> Result<Option<Tail>, SinkError> {
        let mut turn = None;
        loop {
            let asked = self.ask(|answer| Request::Tail { shard, answer }).await?;
            match self.answered(asked.await)? {
                Found::Tail(tail) => return Ok(tail),
                // Check again: the previous holder of the lock may have found the tail.
                Found::PerhapsIn(_) if turn.is_none() => turn = Some(self.looking.lock().await),
                Found::PerhapsIn(path) => self.look_into(path).await?,
            }
        }
    }

    async fn look_into(&self, path: PathBuf) -> Result<(), SinkError> {
        let (cluster, file, name) =
            (self.cluster.clone(), path.clone(), path.display().to_string());
        let read = OF_SINKS.run(&name, move || tails_of(&file, &cluster)).await;
        let tails = read.map_err(io::Error::other).flatten();
        let tails = tails.map_err(|error| SinkError::io(&path, &error))?;
        self.tell(Request::Learn { path, tails }).await
    }

    /// Queues a batch for the writer.
    async fn hand_over(&self, batch: &Batch) -> Result<Answered<Offset>, SinkError> {
        let (shard, lines) = (batch.shard, encode(batch, &self.cluster));
        self.ask(|answer| Request::Append(Append { shard, lines, answer })).await
    }

    async fn ask<T>(
        &self,
        request: impl FnOnce(Answer<T>) -> Request,
    ) -> Result<Answered<T>, SinkError> {
        let (answer, answered) = oneshot::channel();
        self.tell(request(answer)).await?;
        Ok(answered)
    }

    async fn tell(&self, request: Request) -> Result<(), SinkError> {
        let queue = self.queue.lock().clone().ok_or_else(|| self.closed())?;
        queue.send(request).await.map_err(|_| self.closed())
    }

    fn answered<T>(
        &self,
        answered: Result<Result<T, SinkError>, RecvError>,
    ) -> Result<T, SinkError> {
        answered.unwrap_or_else(|_| Err(self.closed()))
    }

    fn closed(&self) -> SinkError {
        SinkError::Closed(self.name.clone())
    }
}

/// The two ends of a reply channel from the writer thread.
type Answer<T> = oneshot::Sender<Result<T, SinkError>>;
type Answered<T> = oneshot::Receiver<Result<T, SinkError>>;

impl EventSink for FileSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn kind(&self) -> &'static str {
        "file"
    }

    fn place(&self) -> String {
        self.place.clone()
    }

    fn can_be_reset(&self) -> bool {
        false
    }

    fn connect(
        &self,
        shard: ShardId,
    ) -> BoxFuture<'_, Result<Box<dyn Connection + '_>, SinkError>> {
        let connection: Box<dyn Connection + '_> = Box::new(FileConnection::new(self, shard));
        ready(Ok(connection)).boxed()
    }

    /// Also releases the file lock.
    fn close(&self) -> BoxFuture<'_, ()> {
        self.queue.lock().take();
        let mut ended = self.ended.clone();
        // The thread never sends: the channel closes when it ends.
        async move { while ended.changed().await.is_ok() {} }.boxed()
    }
}
