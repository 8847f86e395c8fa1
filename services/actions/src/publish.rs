//! Copies the updates of a run to the audit log, the incident's timeline and the event stream.
//!
//! Invariant: each update arrives at least once, and in order. Only events are deduplicated after a failover.

use std::time::Duration;

use alerts::{LeaderRequest, Quote, TimelineEvent};
use model::{Sequence, event::ActionUpdate, fault::FAULT_RULES};
use raft::AuditRecord;
use serde_json::json;
use tokio::time::sleep;
use tracing::{debug, info};

use crate::{Actions, Run, State};

const RETRY_DELAY: Duration = Duration::from_secs(1);

impl Actions {
    /// Retries until all of the run's unpublished updates are published.
    pub(crate) async fn publish(&self, run: &Run) {
        for (sequence, update) in (run.published + 1..).zip(&run.unpublished) {
            info!(resource = run.resource().map(model::ResourceId::as_str), "{update}");
            retry(|| self.shards.with_audit(Some(audit_record(update))).record_external_action())
                .await;
            let is_routine = update.state == State::Queued.as_str() && run.approved_by.is_none();
            if let Some(incident) = run.incident.filter(|_| !is_routine) {
                let is_upgraded = self.shards.rules_version() >= FAULT_RULES;
                let entry = match timeline_event(run, update).filter(|_| is_upgraded) {
                    Some(event) => LeaderRequest::Record(incident, Box::new(event)),
                    None => LeaderRequest::Annotate(incident, update.to_string()),
                };
                retry(|| self.pager.submit(&entry)).await;
            }
            retry(|| self.shards.publish_action(Sequence(sequence), update.clone())).await;
        }
    }
}

/// Returns `None` if version 0.4.0 has ended the run, and stored the obstacle only as text.
fn timeline_event(run: &Run, update: &ActionUpdate) -> Option<TimelineEvent> {
    let is_last = update.state == run.state.as_str();
    if !(run.is_deferred && is_last) {
        return Some(TimelineEvent::Action {
            text: Quote::new(&update.to_string()),
            obstacle: None,
        });
    }
    let obstacle = run.obstacle.clone()?;
    let heading = ActionUpdate { detail: String::new(), ..update.clone() };
    Some(TimelineEvent::Action { text: Quote::new(&heading.to_string()), obstacle: Some(obstacle) })
}

fn audit_record(update: &ActionUpdate) -> AuditRecord {
    let entry = json!({
        "who": "bellwether",
        "name": update.by,
        "call": "UpdateActionRun",
        "object": update.subject(),
        "before": null,
        "after": update,
    });
    AuditRecord { text: entry.to_string(), ..AuditRecord::default() }
}

async fn retry<T, E: std::fmt::Display, F: Future<Output = Result<T, E>>>(attempt: impl Fn() -> F) {
    while let Err(error) = attempt().await {
        debug!(%error, "cannot publish the update of an action; retrying");
        sleep(RETRY_DELAY).await;
    }
}
