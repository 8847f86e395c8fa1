//! A node's handle to actions: it serves queries from its replica, and forwards requests to the leader.

use std::{sync::Arc, time::Duration};

use analyzer::Analyzer;
use hub::Hub;
use kit::action::ActionContext;
use model::event::ACTION_RULES;
use pager::Pager;
use raft::{PeerCall, Shards};
use tokio::{
    sync::{Mutex, mpsc, oneshot, watch},
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Action, Request, RequestError, Run, Stop, leader,
    ledger::{HEAD, RUNS, run_name},
    perform,
};

static CALL: PeerCall<Request, Response> = PeerCall::json("actions.request");
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
pub(crate) const MAX_QUEUED_REQUESTS: usize = 256;

pub(crate) type Response = Result<Vec<Run>, RequestError>;
pub(crate) type Queued = (Request, oneshot::Sender<Response>);

/// Handle to this node's action service. Cheap to clone.
#[derive(Clone)]
pub struct Actions {
    pub(crate) shards: Shards,
    pub(crate) pager: Pager,
    pub(crate) hub: Hub,
    pub(crate) analyzer: Analyzer,
    pub(crate) context: ActionContext,
    pub(crate) configured: watch::Receiver<Arc<[Action]>>,
    /// Calls outlive the leadership that started them. Once this is closed, no new one starts.
    pub(crate) calls: TaskTracker,
    /// The calls that are being made, also for another leader. Unlike `calls`, it excludes storing intents and results.
    pub(crate) executions: TaskTracker,
    pub(crate) queued: Arc<Mutex<mpsc::Receiver<Queued>>>,
    queue: mpsc::Sender<Queued>,
    pub(crate) stop: CancellationToken,
}

impl Actions {
    /// Starts the service. It follows changes of `configured`.
    #[must_use]
    pub fn start(
        shards: &Shards,
        pager: &Pager,
        hub: &Hub,
        analyzer: &Analyzer,
        context: ActionContext,
        configured: watch::Receiver<Arc<[Action]>>,
    ) -> Self {
        let (queue, queued) = mpsc::channel(MAX_QUEUED_REQUESTS);
        let service = Self {
            shards: shards.clone(),
            pager: pager.clone(),
            hub: hub.clone(),
            analyzer: analyzer.clone(),
            context,
            configured,
            calls: TaskTracker::new(),
            executions: TaskTracker::new(),
            queued: Arc::new(Mutex::new(queued)),
            queue,
            stop: CancellationToken::new(),
        };
        CALL.register(shards, service.clone(), |service, request, _| service.serve(request));
        perform::register_call(&service);
        tokio::spawn(shards.while_leader(
            "actions-leader",
            &service.stop,
            service.clone(),
            leader::run,
        ));
        service
    }

    /// Returns the actions in this node's configuration.
    #[must_use]
    pub fn configured(&self) -> Arc<[Action]> {
        Arc::clone(&self.configured.borrow())
    }

    /// Returns the stop that is in effect, from the local replica.
    #[must_use]
    pub fn stopped(&self) -> Option<Stop> {
        HEAD.get(&self.shards, "")?.stop
    }

    /// Returns a run from the local replica.
    #[must_use]
    pub fn run(&self, id: u64) -> Option<Run> {
        RUNS.get(&self.shards, &run_name(id))
    }

    /// Returns the runs in the local replica, newest first.
    pub fn runs(&self) -> impl Iterator<Item = Run> + use<> {
        let records = RUNS.records(&self.shards, "").into_iter().rev();
        records.filter_map(|record| record.decode().ok())
    }

    /// Has the leader decide and store a request, and returns the runs that it concerns.
    ///
    /// # Errors
    /// See [`RequestError`].
    pub async fn submit(&self, request: Request) -> Result<Vec<Run>, RequestError> {
        self.shards.meta_barrier().await.map_err(unavailable)?;
        if self.shards.rules_version() < ACTION_RULES {
            return Err(unavailable("actions are supported once every node runs this version"));
        }
        let local = |request| self.clone().serve(request);
        CALL.call_leader(&self.shards, request, REQUEST_TIMEOUT, local)
            .await
            .map_err(unavailable)?
    }

    async fn serve(self, request: Request) -> Result<Response, String> {
        if self.stop.is_cancelled() {
            return Err("the leader is stopping".to_owned());
        }
        let response = self.enqueue(request).await;
        if self.shards.rules_version() < model::fault::FAULT_RULES {
            return Ok(response.map_err(RequestError::without_obstacle));
        }
        Ok(response)
    }

    async fn enqueue(&self, request: Request) -> Response {
        let (reply, response) = oneshot::channel();
        self.queue.try_send((request, reply)).map_err(|_| unavailable("the leader is busy"))?;
        let response = timeout(REQUEST_TIMEOUT, response).await.ok().and_then(Result::ok);
        response.unwrap_or_else(|| Err(unavailable("the leader did not confirm the request")))
    }
}

fn unavailable(reason: impl std::fmt::Display) -> RequestError {
    RequestError::Unavailable(format!(
        "{reason}; check `bellwether action history` before you retry"
    ))
}
