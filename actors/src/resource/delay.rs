//! Decides how long a report may wait for others, with which it then shares a log entry and an fsync.
//!
//! Invariant: a report that can change the health does not wait. Any other is committed before the next check is due
//! and before the resource becomes stale, so after a failover the new leader can repeat the check within its slot.

use std::time::Duration;

use model::{Resource, ShardTime};
use raft::ReportBody;

use crate::report::BRIEF_DELAY;

/// The longest wait, which also bounds the age of the displayed metrics.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// Returns the longest wait for a report made at `now`, with `left` until the next check.
pub(super) fn of(row: &Resource, body: &ReportBody, now: ShardTime, left: Duration) -> Duration {
    let (state, policy) = (&row.state, &row.spec.policy);
    match body {
        ReportBody::Result { outcome, metrics, .. }
        | ReportBody::Diagnosed { outcome, metrics, .. }
            if state.health.is_steady_with(policy, outcome, metrics) =>
        {
            within(left.min(state.heard.plus(policy.stale_after).since(now).as_duration()))
        }
        ReportBody::Missed { .. } | ReportBody::CaughtUp { .. } => BRIEF_DELAY,
        _ => Duration::ZERO,
    }
}

/// Leaves nine tenths of the time for the commit, or for a failover.
fn within(available: Duration) -> Duration {
    (available / 10).min(MAX_DELAY)
}
