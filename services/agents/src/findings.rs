//! Collects the security assessments of an agent.
//!
//! Invariant: an agent reports only on the resources that it checks.

use std::time::Duration;

use kit::findings::Assessment;
use link::protocol::{KEEPALIVE, Request, Response};
use model::ResourceId;
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::{Hub, session::Session};

/// These requests then take the place of an idle connection's pings.
const COLLECT_INTERVAL: Duration = KEEPALIVE.saturating_sub(Duration::from_secs(1));

pub(crate) async fn collect(hub: &Hub, session: &Session) {
    if !session.hello.can_assess {
        return;
    }
    let agent = &session.hello.name;
    let mut was_enabled = false;
    loop {
        let is_enabled = hub.findings.is_enabled();
        if is_enabled || was_enabled {
            let request = Request::Assessments { is_enabled };
            let response = session.request(request, Instant::now() + KEEPALIVE).await;
            was_enabled = is_enabled || response.is_err();
            if let Ok(Response::Assessments(all)) = response {
                let count = all.len();
                let own: Vec<_> =
                    all.into_iter().filter(|(id, one)| is_own(hub, agent, id, one)).collect();
                if own.len() < count {
                    warn!(agent, "discarded findings for resources that the agent does not check");
                }
                own.into_iter().for_each(|(id, one)| hub.findings.report(&id, one));
            }
        }
        sleep(COLLECT_INTERVAL).await;
    }
}

fn is_own(hub: &Hub, agent: &str, reporter: &ResourceId, assessment: &Assessment) -> bool {
    let row = hub.shards.local_resource(reporter);
    row.is_some_and(|row| row.spec.probe_agent.as_deref() == Some(agent))
        && assessment.results.iter().all(|result| result.resource_id == *reporter)
}
