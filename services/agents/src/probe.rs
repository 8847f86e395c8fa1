//! The probe that has an agent run a check.
//!
//! Invariant: a request without a result is missed, never failed. The `agent` check alone reports a silent agent.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::BoxFuture;
use kit::{Probe, ProbeResult, source::Source};
use link::protocol::{Request, Response};
use model::{
    Metrics, Millis, Miss, Outcome, ResourceId, ResourceSpec, ShardTime, details::Details,
    schedule::Epoch,
};
use raft::Role;
use tokio::time::Instant;

use crate::{
    Hub,
    mirror::Mirror,
    registry::is_host_of,
    route::{self, RequestError},
    sanitize,
};

/// The time allowed for messages in transit. It is less than the pool's grace period after a probe's deadline.
const TRANSIT_ALLOWANCE: Duration = Duration::from_millis(900);
/// Shorter than the deadline of an API request.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(5);
/// An agent dates a result up to 2 s after its request, and the backlog allows 2 s more for an inexact clock. The rest
/// is for the request's transit. For short intervals, both shrink to a quarter of the interval.
const MAX_LATE_PERIOD: Millis = Millis::from_secs(5);

/// Skips a request near the end of its slot. The agent would date the result in the next slot, so after an outage the
/// backlog would count it again there. The agent's own run fills the skipped slot.
#[derive(Default)]
struct LateRequests {
    has_skipped: AtomicBool,
}

impl LateRequests {
    /// Never skips twice in a row, so that a node that is always late still pages.
    fn skips(&self, epoch: &Epoch, now: ShardTime) -> bool {
        let left = epoch.due(epoch.first_at_or_after(now.plus(Millis(1)))).since(now);
        let is_late = left <= Millis(epoch.interval.0 / 2).min(MAX_LATE_PERIOD);
        let skips = is_late && !self.has_skipped.load(Relaxed);
        self.has_skipped.store(skips, Relaxed);
        skips
    }
}

pub(crate) struct RemoteProbe {
    hub: Hub,
    agent: String,
    id: ResourceId,
    mirror: Option<Arc<Mirror>>,
    late: LateRequests,
}

impl RemoteProbe {
    pub(crate) fn new(hub: &Hub, agent: &str, spec: &ResourceSpec) -> Self {
        let is_source = hub.kinds.of(&spec.check).is_some_and(|kind| kind.is_source);
        let mirror = is_source.then(|| Arc::new(Mirror::new(hub, agent, spec)));
        let late = LateRequests::default();
        Self { hub: hub.clone(), agent: agent.to_owned(), id: spec.id.clone(), mirror, late }
    }

    fn is_too_late(&self) -> bool {
        let shards = &self.hub.shards;
        let role = *shards.role(shards.shard_of(&self.id)).borrow();
        let (Role::Leader(leadership), Some(row)) = (role, shards.local_resource(&self.id)) else {
            return false;
        };
        let now = leadership.shard_time(shards.clock().boot_millis());
        self.late.skips(row.state.ledger.epoch(), now)
    }

    async fn request(&self, deadline: Instant) -> ProbeResult {
        let Self { hub, agent, id, .. } = self;
        if self.is_too_late() {
            let detail = "the next scheduled check is almost due".to_owned();
            return ProbeResult::Missed { reason: Miss::Overload, detail };
        }
        let run = Request::Run(id.clone(), Millis::of(deadline - Instant::now()));
        let response = route::request(hub, (agent, id), run, deadline + TRANSIT_ALLOWANCE).await;
        let reason = match response {
            Ok(Response::Result(result)) => return result,
            Err(RequestError::NotAssigned) => Miss::Changed,
            Err(RequestError::Busy) => Miss::Overload,
            _ => Miss::NoProber,
        };
        ProbeResult::Missed { reason, detail: explain(agent, response) }
    }
}

impl Probe for RemoteProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let mut result = self.request(deadline).await;
            if let (Some(mirror), ProbeResult::Concluded { outcome, .. }) =
                (&self.mirror, &mut result)
                && outcome.is_passed()
                && let Some(warning) = mirror.warning()
            {
                *outcome = warning;
            }
            sanitize::result(result)
        })
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        self.mirror.clone().map(|mirror| mirror as _)
    }
}

/// Runs an extra check of the agent itself, or of a resource that is assigned to it.
pub(crate) async fn extra_check(
    hub: &Hub,
    agent: &str,
    spec: &ResourceSpec,
    timeout: Duration,
) -> Result<ProbeResult, String> {
    // A response shows that the agent and its machine are running, and agents of every version give one.
    let is_ping = spec.probe_agent.is_none() || is_host_of(spec, agent);
    let request = if is_ping {
        Request::Ping
    } else {
        Request::RunExtra(spec.id.clone(), Millis::of(timeout))
    };
    let deadline = Instant::now() + timeout + TRANSIT_ALLOWANCE;
    match route::request(hub, (agent, &spec.id), request, deadline).await {
        Ok(Response::Status(_)) if is_ping => {
            Ok(kit::conclude(Ok(Outcome::passed()), Metrics::default()))
        }
        Ok(Response::Result(result)) => Ok(sanitize::result(result)),
        other => Err(explain(agent, other)),
    }
}

pub(crate) async fn details(
    hub: &Hub,
    agent: &str,
    id: &ResourceId,
) -> Result<Option<Arc<Details>>, String> {
    let (request, deadline) = (Request::Details(id.clone()), Instant::now() + DETAILS_TIMEOUT);
    match route::request(hub, (agent, id), request, deadline).await {
        Ok(Response::Details(details)) => {
            Ok(details.map(|details| Arc::new(sanitize::details(&details))))
        }
        other => Err(explain(agent, other)),
    }
}

/// Returns the reason, for users, that a request did not get the expected response.
pub(crate) fn explain(agent: &str, response: Result<Response, RequestError>) -> String {
    model::outcome::sanitize(&match response {
        Ok(Response::Error(reason)) => format!("agent {agent}: {reason}"),
        Ok(_) => format!("agent {agent} sent an unexpected response"),
        Err(error) => format!("agent {agent} {error}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semantics_6_a_request_near_the_end_of_its_slot_is_skipped_but_not_twice_in_a_row() {
        for (seconds, first_late) in [(1, 500), (8, 4_000), (60, 55_000)] {
            let id = ResourceId::from_natural("service:a");
            let epoch = Epoch::new(0, ShardTime(0), Millis::from_secs(seconds), &id);
            let (late, last) = (LateRequests::default(), seconds * 1_000 - 1);
            let delays = [0, first_late - 1, first_late, 0, last, last, last];
            let skipped = (1..)
                .zip(delays)
                .map(|(slot, delay)| late.skips(&epoch, epoch.due(slot).plus(Millis(delay))));
            assert_eq!(skipped.collect::<Vec<_>>(), [false, false, true, false, true, false, true]);
        }
    }
}
