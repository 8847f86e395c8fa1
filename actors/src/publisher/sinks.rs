//! The sinks of a node, shared by the publishers of all its shards.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use kit::sink::EventSink;
use model::ShardId;
use raft::{Shards, SinkHealth};
use tokio::time::timeout;
use tracing::warn;

use super::{PublishMetrics, Publisher, SinkMonitor};

/// Time that the sinks get to flush when the node stops.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A sink and its health monitor.
struct SinkHandle {
    sink: Arc<dyn EventSink>,
    monitor: Arc<SinkMonitor>,
}

impl SinkHandle {
    fn new(sink: Arc<dyn EventSink>) -> Self {
        let monitor = Arc::new(SinkMonitor::new(sink.as_ref()));
        Self { sink, monitor }
    }
}

/// All sinks of a node.
#[derive(Clone)]
pub(crate) struct Sinks {
    handles: Arc<Vec<SinkHandle>>,
    metrics: PublishMetrics,
}

impl Sinks {
    pub(crate) fn new(sinks: Vec<Arc<dyn EventSink>>, metrics: PublishMetrics) -> Self {
        sinks.iter().for_each(|sink| metrics.initialize(sink.name()));
        let handles = sinks.into_iter().map(SinkHandle::new).collect();
        Self { handles: Arc::new(handles), metrics }
    }

    /// Returns a publisher of the shard for each sink.
    pub(crate) fn publishers(
        &self,
        shards: &Shards,
        shard: ShardId,
    ) -> impl Iterator<Item = Publisher> {
        self.handles.iter().map(move |handle| Publisher {
            shards: shards.clone(),
            shard,
            sink: Arc::clone(&handle.sink),
            monitor: Arc::clone(&handle.monitor),
            metrics: self.metrics.clone(),
            from_start: false,
        })
    }

    pub(crate) fn named(&self, name: &str) -> Option<Arc<dyn EventSink>> {
        let mut handles = self.handles.iter();
        handles.find(|handle| handle.sink.name() == name).map(|handle| Arc::clone(&handle.sink))
    }

    pub(crate) fn health(&self) -> Vec<SinkHealth> {
        self.handles.iter().map(|handle| handle.monitor.health()).collect()
    }

    /// Flushes and closes all sinks concurrently. A hanging sink is abandoned: the node has more to persist, and
    /// unacknowledged events are sent again later.
    pub(crate) async fn close(&self) {
        let closing = self.handles.iter().map(|handle| async move {
            if timeout(CLOSE_TIMEOUT, handle.sink.close()).await.is_err() {
                let sink = handle.sink.name();
                warn!(sink, "the sink did not close in time; check its destination");
            }
        });
        join_all(closing).await;
    }
}

#[cfg(test)]
mod tests {
    use kit::testing::StalledSink;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn hanging_sinks_delay_shutdown_by_two_seconds_in_total() {
        let stalled_sink = || Arc::new(StalledSink::default()) as Arc<dyn EventSink>;
        let sinks = Sinks::new(vec![stalled_sink(), stalled_sink()], PublishMetrics::default());
        let began = Instant::now();
        timeout(10 * CLOSE_TIMEOUT, sinks.close()).await.expect("hanging sinks are abandoned");
        assert!(began.elapsed() < 2 * CLOSE_TIMEOUT, "it took {:?}", began.elapsed());
    }
}
