//! Follows a watch across nodes, and checks that each resource's events are numbered 1, 2, 3 and so on.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use api_types::v1::{self, WatchKind, resource_service_client::ResourceServiceClient};
use bellwether_tests::{Client, eventually, watch::Watch};
use futures_util::{FutureExt, future::BoxFuture};
use parking_lot::Mutex;
use prost::Message;
use tokio::{task::JoinHandle, time::sleep};
use tonic::{Streaming, transport::Channel};

/// A watch that is silent for this long is abandoned. Idle watches get bookmarks far more often.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before trying the next node.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// One message received from a watch.
pub(crate) struct WatchUpdate {
    cursor: String,
    /// True for a transition. Other messages only report the current sequence number.
    is_transition: bool,
    row: Option<(String, u64)>,
}

/// A transport for watching nodes.
pub(crate) trait WatchTransport: Send + 'static {
    fn nodes(&self) -> usize;
    fn open<'a>(&'a mut self, node: usize, cursor: &'a str) -> BoxFuture<'a, Result<()>>;
    fn next(&mut self) -> BoxFuture<'_, Result<WatchUpdate>>;
}

/// A summary of the messages received.
#[derive(Debug, Default, Clone)]
pub(crate) struct WatchSummary {
    /// The last sequence number of each resource.
    sequences: BTreeMap<String, u64>,
    /// The number of transitions.
    pub(crate) transitions: u64,
    /// The number of times the watch was resumed.
    pub(crate) resumed: u64,
    /// True once the watch has a cursor to resume from.
    has_cursor: bool,
    /// The first sequence violation.
    violation: Option<String>,
}

impl WatchSummary {
    fn record(&mut self, update: &WatchUpdate) {
        let Some((id, sequence)) = &update.row else { return };
        let last = self.sequences.entry(id.clone()).or_default();
        if update.is_transition {
            self.transitions += 1;
            if *sequence != *last + 1 && self.violation.is_none() {
                self.violation = Some(format!("{id}: event {sequence} after {last}"));
            }
        }
        *last = *sequence.max(last);
    }
}

/// A background task that follows a watch and fails over between nodes.
pub(crate) struct Follower {
    seen: Arc<Mutex<WatchSummary>>,
    node: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

impl Follower {
    pub(crate) fn start(transport: impl WatchTransport) -> Self {
        let (watch_summary, node) = (Arc::new(Mutex::default()), Arc::new(AtomicUsize::new(0)));
        let task = tokio::spawn(follow(transport, Arc::clone(&watch_summary), Arc::clone(&node)));
        Self { seen: watch_summary, node, task }
    }

    /// The index of the node that the watch is connected to.
    pub(crate) fn node(&self) -> usize {
        self.node.load(Ordering::Relaxed)
    }

    /// Waits until the snapshot is complete. Earlier changes may be delivered twice.
    pub(crate) async fn wait_for_snapshot(&self, timeout: Duration) -> Result<()> {
        eventually("the watch has delivered its snapshot", timeout, async || {
            ensure!(self.seen.lock().has_cursor, "not yet");
            Ok(())
        })
        .await
    }

    /// Waits until every resource has reached its sequence number in `wanted`, and returns the summary.
    pub(crate) async fn until(
        &self,
        wanted: &BTreeMap<String, u64>,
        timeout: Duration,
    ) -> Result<WatchSummary> {
        eventually("the watch has delivered all events", timeout, async || {
            let watch_summary = self.seen.lock().clone();
            if let Some(invalid) = &watch_summary.violation {
                bail!("{invalid}");
            }
            ensure!(
                watch_summary.sequences == *wanted,
                "{:?}, expected {wanted:?}",
                watch_summary.sequences
            );
            Ok(())
        })
        .await?;
        Ok(self.seen.lock().clone())
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn follow(
    mut transport: impl WatchTransport,
    watch_summary: Arc<Mutex<WatchSummary>>,
    node: Arc<AtomicUsize>,
) {
    let (mut cursor, mut on) = (String::new(), 0);
    loop {
        node.store(on, Ordering::Relaxed);
        let opened = transport.open(on, &cursor).await.is_ok();
        if opened && !cursor.is_empty() {
            watch_summary.lock().resumed += 1;
        }
        if opened {
            while let Ok(update) = transport.next().await {
                if !update.cursor.is_empty() {
                    cursor.clone_from(&update.cursor);
                }
                let mut watch_summary = watch_summary.lock();
                watch_summary.has_cursor |= !cursor.is_empty();
                watch_summary.record(&update);
            }
        }
        on = (on + 1) % transport.nodes();
        sleep(RETRY_DELAY).await;
    }
}

/// The server-sent events transport.
pub(crate) struct Sse {
    clients: Vec<Client>,
    watch: Option<Watch>,
}

impl Sse {
    pub(crate) fn new(clients: Vec<Client>) -> Self {
        Self { clients, watch: None }
    }
}

impl WatchTransport for Sse {
    fn nodes(&self) -> usize {
        self.clients.len()
    }

    fn open<'a>(&'a mut self, node: usize, cursor: &'a str) -> BoxFuture<'a, Result<()>> {
        async move {
            let cursor = Some(cursor).filter(|cursor| !cursor.is_empty());
            self.watch = Some(self.clients[node].watch(cursor, "").await?);
            Ok(())
        }
        .boxed()
    }

    fn next(&mut self) -> BoxFuture<'_, Result<WatchUpdate>> {
        async move {
            let change = self.watch.as_mut().context("no watch")?.next(IDLE_TIMEOUT).await?;
            let row = change.resource_id().map(str::to_owned).zip(change.sequence());
            let is_transition = change.kind == "transition";
            Ok(WatchUpdate { cursor: change.cursor.unwrap_or_default(), is_transition, row })
        }
        .boxed()
    }
}

/// The gRPC transport.
pub(crate) struct Grpc {
    urls: Vec<String>,
    watch: Option<Streaming<v1::WatchMessage>>,
}

impl Grpc {
    pub(crate) fn new(urls: Vec<String>) -> Self {
        Self { urls, watch: None }
    }
}

impl WatchTransport for Grpc {
    fn nodes(&self) -> usize {
        self.urls.len()
    }

    fn open<'a>(&'a mut self, node: usize, cursor: &'a str) -> BoxFuture<'a, Result<()>> {
        async move {
            let channel = Channel::from_shared(self.urls[node].clone())?.connect().await?;
            let request = v1::WatchResourcesRequest { cursor: cursor.to_owned(), filter: None };
            let watch = ResourceServiceClient::new(channel).watch_resources(request).await?;
            self.watch = Some(watch.into_inner());
            Ok(())
        }
        .boxed()
    }

    fn next(&mut self) -> BoxFuture<'_, Result<WatchUpdate>> {
        async move {
            let watch = self.watch.as_mut().context("no watch")?;
            let message = tokio::time::timeout(IDLE_TIMEOUT, watch.message()).await??;
            let message = message.context("the watch has ended")?;
            let row = match &message.resource {
                None => None,
                Some(bytes) => {
                    let resource = v1::Resource::decode(bytes.clone())?;
                    Some((resource.resource_id, resource.sequence))
                }
            };
            let is_transition = message.kind() == WatchKind::Transition;
            Ok(WatchUpdate { cursor: message.cursor, is_transition, row })
        }
        .boxed()
    }
}
