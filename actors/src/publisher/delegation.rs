//! Has another node publish a shard while its leader cannot reach the sink. [`super::delegate`] is the other side.
//!
//! Invariant: the leader runs or delegates one session at a time. A session that it has lost contact with is fenced by
//! the next one, like that of a deposed leader (SEMANTICS 10). Leadership never moves.

use std::time::Duration;

use model::NodeId;
use raft::{PeerCallError, SinkState};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::{
    Publisher,
    delegate::{CALL, CALL_TIMEOUT, Operation, Request, Status},
    error::PublishError,
    takeover::CONNECT_TIMEOUT,
};

/// Interval at which the leader tests its own connection to the sink.
const RETURN_INTERVAL: Duration = Duration::from_secs(30);

impl Publisher {
    /// Delegates to each other node in turn, until all have failed, this node reaches the sink again, or `stop` is
    /// cancelled. Returns true if any of them has published.
    pub(super) async fn delegate(&self, cause: &PublishError, stop: &CancellationToken) -> bool {
        let is_sink_error = matches!(cause, PublishError::Sink(_) | PublishError::TimedOut { .. });
        if self.sink.is_local() || !is_sink_error || stop.is_cancelled() {
            return false;
        }
        let mut has_worked = false;
        for (node, facts) in self.shards.peers() {
            let mut delegation = Delegation {
                publisher: self,
                node,
                name: facts.name,
                id: rand::random(),
                has_worked: false,
            };
            let outcome = delegation.run(cause, stop).await;
            has_worked |= delegation.has_worked;
            match outcome {
                Ok(()) => break,
                Err(error) => delegation.report_failure(&error),
            }
        }
        has_worked
    }

    /// Returns once this node can connect. That disturbs no session, because it does not take the cursor.
    async fn sink_reachable(&self) {
        loop {
            sleep(RETURN_INTERVAL).await;
            if let Ok(Ok(_)) = timeout(CONNECT_TIMEOUT, self.sink.connect(self.shard)).await {
                return;
            }
        }
    }
}

/// One session on another node.
struct Delegation<'a> {
    publisher: &'a Publisher,
    node: NodeId,
    name: String,
    id: u64,
    has_worked: bool,
}

impl Delegation<'_> {
    async fn run(&mut self, cause: &PublishError, stop: &CancellationToken) -> Result<(), String> {
        let publisher = self.publisher;
        tokio::select! {
            failed = self.keep_running(cause) => return failed,
            () = publisher.sink_reachable() => {}
            () = stop.cancelled() => {}
        }
        // The response follows the commit of the cursor, so that the next session sends no duplicates.
        let outcome = self.call(Operation::Stop).await;
        debug!(shard = %publisher.shard, node = self.name, ?outcome, "ended a delegated session");
        Ok(())
    }

    /// Starts the session, and renews its lease until it fails.
    async fn keep_running(&mut self, cause: &PublishError) -> Result<(), String> {
        let mut operation = Operation::Start;
        loop {
            match self.call(operation).await.map_err(|error| error.to_string())? {
                Status::Ended(reason) => return Err(reason),
                Status::Working if !self.has_worked => self.report_working(cause),
                Status::Working | Status::Connecting => {}
            }
            operation = Operation::Renew;
        }
    }

    async fn call(&self, operation: Operation) -> Result<Status, PeerCallError> {
        let Publisher { shards, shard, sink, .. } = self.publisher;
        let request = Request {
            sink: sink.name().to_owned(),
            shard: *shard,
            leader: shards.node_id(),
            id: self.id,
            operation,
        };
        CALL.call(shards, self.node, &request, CALL_TIMEOUT).await
    }

    fn report_working(&mut self, cause: &PublishError) {
        let Publisher { shard, sink, monitor, .. } = self.publisher;
        self.has_worked = true;
        info!(%shard, sink = sink.name(), node = self.name, "another node publishes in place of this one");
        let text = format!("node {} took over publishing shard {shard}: {cause}", self.name);
        monitor.report(*shard, SinkState::Ok, &text);
    }

    fn report_failure(&self, error: &str) {
        let Publisher { shard, sink, monitor, .. } = self.publisher;
        let node = &self.name;
        if self.has_worked {
            warn!(%shard, sink = sink.name(), node, error, "publishing is interrupted");
            monitor.report(*shard, SinkState::Retrying, &format!("node {node}: {error}"));
        } else {
            debug!(%shard, sink = sink.name(), node, error, "another node cannot publish either");
        }
    }
}
