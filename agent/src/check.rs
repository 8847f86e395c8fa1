//! Runs one assigned check: on request, and by itself when a request is overdue.
//!
//! Invariant: a probe never runs twice at once, and each slot gets a run whether or not the agent is connected.

mod attempt;
mod schedule;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use client::secrets::Secret;
use kit::{Probe, ProbeResult, Probes, source::Listener};
use model::{Miss, ResourceSpec};
use tasks::stalls::Stalls;
use tokio::{
    sync::{
        Mutex, Semaphore,
        mpsc::{self, error::TrySendError},
        oneshot,
    },
    task::JoinSet,
    time::{Instant, sleep_until},
};

pub(crate) use self::attempt::about_agent;
use self::{attempt::Attempt, schedule::Schedule};
use crate::{
    actions::Actions,
    allow::AllowList,
    assignments::reassigned,
    diagnoses::Diagnoses,
    recorder::{Delivery, Recorder},
    source::Discovery,
};

/// Maximum number of checks that run at once.
pub(crate) const MAX_CONCURRENT_CHECKS: usize = 256;
/// Maximum number of requests that wait for a running check. Two leaders may briefly both send one.
const MAX_WAITING_REQUESTS: usize = 2;

/// The state that all checks share.
pub(crate) struct Context {
    pub(crate) actions: Arc<Actions>,
    pub(crate) probes: Probes,
    pub(crate) allow: Arc<AllowList>,
    pub(crate) secrets: Vec<(String, Secret)>,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) diagnoses: Arc<Diagnoses>,
    pub(crate) permits: Semaphore,
    pub(crate) stalls: Stalls,
}

/// The handle of a running check.
pub(crate) struct Check {
    pub(crate) spec: Arc<ResourceSpec>,
    pub(crate) probe: Arc<dyn Probe>,
    pub(crate) discovery: Option<Arc<Discovery>>,
    requests: mpsc::Sender<Requested>,
    tasks: parking_lot::Mutex<JoinSet<()>>,
}

struct Requested {
    at: Instant,
    limit: Duration,
    response: oneshot::Sender<ProbeResult>,
}

impl Check {
    /// Builds the probe and starts its tasks. Without a connection, the first run does not wait for a request.
    pub(crate) fn start(context: &Arc<Context>, spec: ResourceSpec, is_connected: bool) -> Self {
        Self::spawn(context, Attempt::new(context, Arc::new(spec)), is_connected)
    }

    fn spawn(context: &Context, attempt: Attempt, is_connected: bool) -> Self {
        let (spec, probe) = (Arc::clone(&attempt.spec), Arc::clone(&attempt.probe));
        let mut tasks = JoinSet::new();
        let discovery = probe.source().map(Discovery::new).inspect(|discovery| {
            let (access, recorder) = (context.allow.access(&spec.check), &context.recorder);
            tasks.spawn(Arc::clone(discovery).run(access, Arc::clone(recorder)));
        });
        let (requests, queue) = mpsc::channel(MAX_WAITING_REQUESTS);
        let schedule = Schedule::new(spec.interval.as_duration(), Instant::now(), is_connected);
        tasks.spawn(async move {
            let queue = Mutex::new(queue);
            tasks::supervised("agent-check", schedule, |schedule| {
                serve(&attempt, schedule, &queue)
            })
            .await;
        });
        Self { spec, probe, discovery, requests, tasks: tasks.into() }
    }

    /// Runs the check within a time limit.
    pub(crate) async fn request(&self, limit: Duration) -> ProbeResult {
        let (response, result) = oneshot::channel();
        match self.requests.try_send(Requested { at: Instant::now(), limit, response }) {
            Ok(()) => result.await.unwrap_or_else(|_| reassigned()),
            Err(TrySendError::Closed(_)) => reassigned(),
            Err(TrySendError::Full(_)) => {
                let detail = "the agent is still running the previous check".to_owned();
                ProbeResult::Missed { reason: Miss::Overload, detail }
            }
        }
    }

    /// Runs the check once with a new probe, so that its schedule, its state and the backlog stay as they are.
    pub(crate) async fn run_extra(&self, context: &Arc<Context>, limit: Duration) -> ProbeResult {
        Attempt::new(context, Arc::clone(&self.spec)).measure(limit, Delivery::Sent).await
    }

    /// Cancels the check and its source, even if requests still refer to it.
    pub(crate) fn stop(&self) {
        self.tasks.lock().abort_all();
        if let Some(discovery) = &self.discovery {
            // Ends a waiting request, so that the leader's next one reaches the source's successor.
            discovery.feed_changed();
        }
    }
}

async fn serve(
    attempt: &Attempt,
    mut schedule: Schedule,
    queue: &Mutex<mpsc::Receiver<Requested>>,
) {
    let mut queue = queue.lock().await;
    loop {
        tokio::select! {
            biased;
            Some(request) = queue.recv() => {
                let at = schedule.requested(request.at);
                let result = attempt.run(request.limit, Delivery::Sent).await;
                attempt.record(&result, at, Delivery::Sent);
                let _ = request.response.send(result);
            }
            () = sleep_until(schedule.overdue_at()) => {
                let at = schedule.overdue(Instant::now());
                let result = attempt.run(attempt.spec.timeout.as_duration(), Delivery::Unsent).await;
                attempt.record(&result, at, Delivery::Unsent);
                // A request that was only late shares this run.
                if let Ok(request) = queue.try_recv() {
                    schedule.requested(request.at);
                    let _ = request.response.send(result);
                }
            }
        }
    }
}
