//! An accepted connection of an agent, as the rest of the hub sees it: a queue of messages and the requests in flight.

pub(crate) mod rate_limit;
pub(crate) mod run;

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use link::protocol::{FromNode, Hello, Request, Response, Status};
use model::{Generation, ResourceId, WallTime, outcome::sanitize};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    time::{Instant, timeout_at},
};
use tokio_util::sync::CancellationToken;

use crate::{
    directory::{Connection, Presence},
    route::RequestError,
};

const MAX_QUEUED_MESSAGES: usize = 32;
const MAX_REQUESTS_IN_FLIGHT: usize = 512;
/// The time for which a rejected clone is reported. A clone that still runs retries much sooner.
const CLONE_WARNING: Duration = Duration::from_secs(300);

/// The declarations that an agent has been sent.
pub(crate) type Generations = BTreeMap<ResourceId, Generation>;

/// The reason that a connection is rejected or ends.
#[derive(Debug, Clone)]
pub(crate) struct End {
    pub(crate) reason: String,
    pub(crate) is_permanent: bool,
    pub(crate) is_node_fault: bool,
}

impl End {
    pub(crate) fn temporary(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), is_permanent: false, is_node_fault: false }
    }

    pub(crate) fn permanent(reason: impl Into<String>) -> Self {
        Self { is_permanent: true, ..Self::temporary(reason) }
    }

    pub(crate) fn node_fault(reason: &str) -> Self {
        Self { is_node_fault: true, ..Self::temporary(reason) }
    }

    pub(crate) fn revoked(agent: &str) -> Self {
        Self::permanent(format!("agent {agent} was revoked; enrol it again with a new token"))
    }

    pub(crate) fn message(&self) -> FromNode {
        FromNode::Rejected { reason: self.reason.clone(), is_permanent: self.is_permanent }
    }
}

struct Activity {
    status: Status,
    last_heard: WallTime,
    last_request: Instant,
    clone_seen: Option<Instant>,
}

pub(crate) struct Session {
    pub(crate) hello: Hello,
    pub(crate) since: WallTime,
    /// Signals that the agent's resources may have changed.
    pub(crate) reassign: Notify,
    /// True while an older connection of the same agent is being tested.
    pub(crate) is_contested: AtomicBool,
    node: String,
    queue: mpsc::Sender<FromNode>,
    next_number: AtomicU64,
    in_flight: Mutex<HashMap<u64, oneshot::Sender<Response>>>,
    assigned: watch::Sender<Generations>,
    activity: Mutex<Activity>,
    end: OnceLock<End>,
    ended: CancellationToken,
}

/// Removes a request when its caller stops waiting.
struct InFlight<'a>(&'a Session, u64);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.in_flight.lock().remove(&self.1);
    }
}

impl Session {
    /// Returns the session, and the queue of its outgoing messages.
    pub(crate) fn new(
        hello: Hello,
        node: String,
        now: WallTime,
    ) -> (Self, mpsc::Receiver<FromNode>) {
        let (queue, outgoing) = mpsc::channel(MAX_QUEUED_MESSAGES);
        let (status, last_request) = (Status::default(), Instant::now());
        let session = Self {
            hello,
            since: now,
            reassign: Notify::new(),
            is_contested: AtomicBool::new(false),
            node,
            queue,
            next_number: AtomicU64::new(0),
            in_flight: Mutex::default(),
            assigned: watch::Sender::default(),
            activity: Mutex::new(Activity {
                status,
                last_heard: now,
                last_request,
                clone_seen: None,
            }),
            end: OnceLock::new(),
            ended: CancellationToken::new(),
        };
        (session, outgoing)
    }

    /// Queues a message. It is discarded if the connection has ended.
    pub(crate) async fn send(&self, message: FromNode) {
        let _ = self.queue.send(message).await;
    }

    pub(crate) async fn request(
        &self,
        mut request: Request,
        deadline: Instant,
    ) -> Result<Response, RequestError> {
        if let Request::Inherit(_, rows) = &mut request {
            for row in rows {
                *row = std::sync::Arc::new(row.for_rules(self.hello.rules));
            }
        }
        let (number, (respond, response)) =
            (self.next_number.fetch_add(1, Relaxed), oneshot::channel());
        let _in_flight = {
            let mut in_flight = self.in_flight.lock();
            // Pings decide if the agent is alive, so its checks must not crowd them out.
            if in_flight.len() >= MAX_REQUESTS_IN_FLIGHT && request != Request::Ping {
                return Err(RequestError::Busy);
            }
            in_flight.insert(number, respond);
            InFlight(self, number)
        };
        self.activity.lock().last_request = Instant::now();
        let exchange = self.ended.run_until_cancelled(async {
            self.send(FromNode::Request(number, request)).await;
            response.await.ok()
        });
        let response = timeout_at(deadline, exchange).await.map_err(|_| RequestError::Timeout)?;
        response.flatten().ok_or(RequestError::Offline)
    }

    /// Passes a response to its request. A late or unsolicited one is discarded.
    fn respond(&self, number: u64, response: Response) {
        if let Some(caller) = self.in_flight.lock().remove(&number) {
            let _ = caller.send(response);
        }
    }

    pub(crate) fn set_assigned(&self, generations: Generations) {
        self.assigned.send_replace(generations);
    }

    /// Waits until this declaration of a resource, or a later one, is queued for the agent.
    pub(crate) async fn wait_for_assignment(&self, (id, generation): &(ResourceId, Generation)) {
        let is_assigned = |all: &Generations| all.get(id).is_some_and(|sent| sent >= generation);
        let _ = self.assigned.subscribe().wait_for(is_assigned).await;
    }

    pub(crate) fn record_clone(&self) {
        self.activity.lock().clone_seen = Some(Instant::now());
    }

    /// Ends the connection. The first reason counts.
    pub(crate) fn end(&self, end: End) {
        let _ = self.end.set(end);
        self.ended.cancel();
    }

    pub(crate) fn presence(&self) -> Presence {
        let activity = self.activity.lock();
        if let Some(end) = self.end.get() {
            let (last_heard, is_node_fault) = (activity.last_heard, end.is_node_fault);
            return Presence::Left { last_heard, is_node_fault };
        }
        Presence::Connected(Connection {
            node: self.node.clone(),
            version: sanitize(&self.hello.version),
            since: self.since,
            can_scrape: self.hello.can_scrape,
            status: activity.status.clone(),
            has_clone: activity.clone_seen.is_some_and(|at| at.elapsed() < CLONE_WARNING),
        })
    }
}
