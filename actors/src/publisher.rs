//! Publishes a shard's outbox to one sink, in order.
//!
//! Invariants: the cursor passes an event only after the sink has acknowledged it, and a publisher reads its resume
//! position from the sink (SEMANTICS 10). Each shard and sink pair has its own publisher, so a dead sink does not slow
//! down others.

mod delegate;
mod delegation;
mod error;
mod metrics;
mod minute;
mod monitor;
mod progress;
mod session;
mod sinks;
mod step;
mod takeover;

#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use kit::sink::EventSink;
use model::{Backoff, Offset, ShardId};
use raft::{Shards, SinkState};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use self::{
    error::PublishError,
    progress::{CursorRef, Progress},
    session::Session,
};

pub(crate) use delegate::Delegate;
pub use metrics::PublishMetrics;
pub use monitor::SinkMonitor;
pub(crate) use sinks::Sinks;

/// How long a stopping publisher waits for receipts and for its cursor (SEMANTICS 23).
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));

/// Publishes one shard to one sink while this node leads the shard, or for the node that does.
#[derive(Clone)]
pub struct Publisher {
    /// The replicated state.
    pub shards: Shards,
    /// The shard.
    pub shard: ShardId,
    /// The destination of the events.
    pub sink: Arc<dyn EventSink>,
    /// Receives the sink's health; shared by all shards of the node.
    pub monitor: Arc<SinkMonitor>,
    /// Publishing metrics.
    pub metrics: PublishMetrics,
    /// True if a new sink, which has no cursor and no events, starts at the oldest retained event; otherwise it starts
    /// with the next event (SEMANTICS 9).
    pub from_start: bool,
}

impl Publisher {
    /// Publishes until `stop` is cancelled. It then waits up to 2 seconds for outstanding receipts and commits the
    /// cursor, so that the next leader sends no duplicates.
    pub async fn run(self, stop: CancellationToken) {
        let overdue = async {
            stop.cancelled().await;
            sleep(DRAIN_TIMEOUT).await;
        };
        tokio::select! {
            () = self.publish(&stop) => {}
            () = overdue => {
                let (shard, sink) = (self.shard, self.sink.name());
                warn!(%shard, sink, "the sink did not acknowledge all events in time; the next leader may send duplicates");
            }
        }
        self.monitor.forget(self.shard);
    }

    async fn publish(&self, stop: &CancellationToken) {
        let mut backoff = BACKOFF;
        let mut progress = Progress::default();
        if self.from_start {
            // Create the cursor before contacting the sink, which may be slow. Otherwise the next leader could find
            // that the shard is no longer new, and skip its first events.
            self.create_initial_cursor().await;
        }
        loop {
            let session = Session::run(self, &mut progress, &mut backoff, stop);
            let Err(error) = session.await else { break };
            // A connection that has worked gets a second attempt from here, because the sink may only have restarted.
            let was_working = self.monitor.is_working(self.shard);
            self.report(&error, progress.acknowledged()).await;
            if !was_working && self.delegate(&error, stop).await {
                backoff.reset();
            }
            let pause = backoff.next_jittered(rand::random());
            if stop.run_until_cancelled(sleep(pause)).await.is_none() {
                break;
            }
        }
        self.finish(&mut progress).await;
    }

    async fn create_initial_cursor(&self) {
        let begun = match self.default_start().await {
            Ok(Offset(0)) => self.ensure_cursor(Offset(0)).await,
            Ok(_) => Ok(()),
            Err(error) => Err(error),
        };
        if let Err(error) = begun {
            let (shard, sink) = (self.shard, self.sink.name());
            debug!(%shard, sink, %error, "cannot create the cursor of a new shard yet");
        }
    }

    async fn report(&self, error: &PublishError, acknowledged: Option<Offset>) {
        let behind = self.is_behind_retention(acknowledged).await;
        let broken =
            behind || matches!(error, PublishError::Ahead { .. } | PublishError::Diverged { .. });
        let state = if broken { SinkState::Broken } else { SinkState::Retrying };
        let (shard, sink) = (self.shard, self.sink.name());
        warn!(%shard, sink, ?state, %error, "publishing is interrupted");
        self.monitor.report(self.shard, state, &error.to_string());
    }

    /// Returns true if retention has deleted events that the sink has not received (SEMANTICS 9).
    async fn is_behind_retention(&self, acknowledged: Option<Offset>) -> bool {
        // A reset may have moved the cursor beyond the last session's position.
        let cursor = self.target().cursor().map(|cursor| cursor.offset);
        let Some(after) = acknowledged.max(cursor) else { return false };
        let page = self.shards.outbox(self.shard, after, 0).await;
        page.is_ok_and(|page| page.floor > after.next())
    }

    fn target(&self) -> CursorRef {
        let (shards, sink) = (self.shards.clone(), self.sink.name().to_owned());
        CursorRef { shards, shard: self.shard, sink }
    }

    async fn finish(&self, progress: &mut Progress) {
        let (shard, sink) = (self.shard, self.sink.name());
        if progress.is_superseded(self.target().cursor().as_ref()) {
            return;
        }
        match progress.commit(&self.target()).await {
            Ok(()) => debug!(%shard, sink, "stopped publishing"),
            Err(error) => {
                warn!(%shard, sink, %error, "cannot store the sink's cursor; the next leader may send duplicates");
            }
        }
    }
}
