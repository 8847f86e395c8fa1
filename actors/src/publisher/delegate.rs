//! Publishes from this node's replica for a leader that cannot reach the sink. See [`super::delegation`].
//!
//! Invariant: a delegated session is never retried here. It ends with its first error, with its lease, or when the shard
//! has another leader.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt, Shared, join_all};
use model::{NodeId, ShardId};
use parking_lot::Mutex;
use raft::{PeerCall, Role, Shards};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{BACKOFF, DRAIN_TIMEOUT, Publisher, Sinks, progress::Progress, session::Session};

pub(super) static CALL: PeerCall<Request, Status> = PeerCall::json("sinks.delegate");
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(8);
/// Time that a call waits for the session to end.
const POLL_WAIT: Duration = DRAIN_TIMEOUT;
/// By this time after its last call, the leader has turned to another node.
const LEASE: Duration = CALL_TIMEOUT;

#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    /// The name of the sink. Each node takes its address and credentials from its own file.
    pub(super) sink: String,
    pub(super) shard: ShardId,
    pub(super) leader: NodeId,
    /// A random number per session, so that a late request cannot stop the next one.
    pub(super) id: u64,
    pub(super) operation: Operation,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Operation {
    Start,
    Renew,
    Stop,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Status {
    Connecting,
    Working,
    Ended(String),
}

/// The sessions that this node runs for other nodes: at most one per sink and shard.
#[derive(Clone)]
pub(crate) struct Delegate {
    shards: Shards,
    sinks: Sinks,
    sessions: Arc<Mutex<HashMap<(String, ShardId), Running>>>,
    stop: CancellationToken,
}

#[derive(Clone)]
struct Running {
    id: u64,
    lease: Arc<Lease>,
    /// Yields the reason for the end.
    ended: Shared<BoxFuture<'static, String>>,
}

struct Lease {
    leader: NodeId,
    renewed: Notify,
    stop: CancellationToken,
}

impl Delegate {
    pub(crate) fn start(shards: &Shards, sinks: &Sinks) -> Self {
        let delegate = Self {
            shards: shards.clone(),
            sinks: sinks.clone(),
            sessions: Arc::default(),
            stop: CancellationToken::new(),
        };
        CALL.register(shards, delegate.clone(), |delegate, request, _| async move {
            delegate.serve(&request).await
        });
        delegate
    }

    /// Ends all sessions, and waits until their cursors are committed.
    pub(crate) async fn stop(&self) {
        self.stop.cancel();
        let sessions = std::mem::take(&mut *self.sessions.lock());
        join_all(sessions.into_values().map(|running| running.ended)).await;
    }

    pub(super) async fn serve(&self, request: &Request) -> Result<Status, String> {
        let publisher = self.publisher(request).ok_or("this node does not have the sink")?;
        if request.operation != Operation::Stop {
            // A replica that lags would find the sink ahead of it, or withhold events unnoticed.
            self.shards.barrier(request.shard).await.map_err(|error| error.to_string())?;
        }
        if request.operation == Operation::Start {
            self.begin(request, publisher.clone());
        }
        let running = self.find(request).ok_or("the session is unknown")?;
        match request.operation {
            Operation::Start | Operation::Renew => running.lease.renewed.notify_one(),
            Operation::Stop => running.lease.stop.cancel(),
        }
        Ok(match timeout(POLL_WAIT, running.ended).await {
            Ok(reason) => Status::Ended(reason),
            Err(_) if publisher.monitor.is_working(request.shard) => Status::Working,
            Err(_) => Status::Connecting,
        })
    }

    fn publisher(&self, request: &Request) -> Option<Publisher> {
        let shard = self.shards.shard_ids().find(|shard| *shard == request.shard)?;
        let mut all = self.sinks.publishers(&self.shards, shard);
        all.find(|publisher| publisher.sink.name() == request.sink && !publisher.sink.is_local())
    }

    fn find(&self, request: &Request) -> Option<Running> {
        let key = (request.sink.clone(), request.shard);
        self.sessions.lock().get(&key).filter(|running| running.id == request.id).cloned()
    }

    fn begin(&self, request: &Request, publisher: Publisher) {
        let lease = Arc::new(Lease {
            leader: request.leader,
            renewed: Notify::new(),
            stop: self.stop.child_token(),
        });
        let task = tokio::spawn(run(publisher, Arc::clone(&lease)));
        // After a panic, the leader starts the next session, as after any other error.
        let ended = task.map(|reason| reason.unwrap_or_else(|panic| panic.to_string()));
        let running = Running { id: request.id, lease, ended: ended.boxed().shared() };
        let key = (request.sink.clone(), request.shard);
        if let Some(previous) = self.sessions.lock().insert(key, running) {
            previous.lease.stop.cancel();
        }
    }
}

/// Runs one session, and returns the reason for its end.
async fn run(publisher: Publisher, lease: Arc<Lease>) -> String {
    let overdue = async {
        lease.stop.run_until_cancelled(lease.expired(&publisher)).await;
        lease.stop.cancel();
        sleep(DRAIN_TIMEOUT).await;
    };
    let publishing = async {
        let mut progress = Progress::default();
        let mut backoff = BACKOFF;
        publisher.monitor.forget(publisher.shard);
        let outcome = Session::run(&publisher, &mut progress, &mut backoff, &lease.stop).await;
        publisher.finish(&mut progress).await;
        outcome.map_or_else(|error| error.to_string(), |()| "the session was stopped".to_owned())
    };
    tokio::select! {
        biased;
        () = overdue => "the sink did not acknowledge all events in time".to_owned(),
        reason = publishing => reason,
    }
}

impl Lease {
    async fn expired(&self, publisher: &Publisher) {
        let is_deposed = |role: &Role| match role {
            Role::Leader(_) => self.leader != publisher.shards.node_id(),
            Role::Follower { leader } => *leader != Some(self.leader),
        };
        let mut roles = publisher.shards.role(publisher.shard);
        let unrenewed = async { while timeout(LEASE, self.renewed.notified()).await.is_ok() {} };
        tokio::select! {
            () = roles.wait_for(is_deposed).map(drop) => {}
            () = unrenewed => {}
        }
    }
}
